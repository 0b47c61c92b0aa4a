package opsrequest

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Refusal is why a request is not carried out.
type Refusal = handler.Refusal

// unclear says what of a request cannot be meant: the API server may have accepted it by the rules of an earlier release. Nothing of it counts as left out.
func unclear(r *opsv1alpha1.EtcdOpsRequest) *Refusal {
	problem := readable.Problem(r)
	if t := r.Spec.Timeout; problem == "" && t != nil && t.Duration <= 0 {
		problem = fmt.Sprintf("spec.timeout %s is no time to wait: write one such as 10m", t.Duration)
	}
	if problem == "" {
		return nil
	}
	return &Refusal{Reason: opsv1alpha1.ReasonSpecUnclear, Message: problem + ", in another request"}
}

// invalidClusterRef refuses a name that the CRD of an earlier release accepted, and that no EtcdCluster can have.
func invalidClusterRef(r *opsv1alpha1.EtcdOpsRequest) *Refusal {
	if name := r.Spec.ClusterRef.Name; len(validation.IsDNS1123Subdomain(name)) > 0 {
		return handler.Refuse(opsv1alpha1.ReasonClusterNotFound, "spec.clusterRef.name: %q is not a valid name. Create another request "+
			"with the name of an EtcdCluster in this namespace, such as etcd, without a namespace or kind", name)
	}
	return nil
}

// refusal says why a request is not carried out; nil where nothing speaks against it.
func (p *reconcileContext) refusal() (*Refusal, error) {
	for _, check := range []func() (*Refusal, error){p.layoutRefusal, p.gitRefusal, p.healthRefusal, p.disruptionRefusal} {
		if refusal, err := check(); refusal != nil || err != nil {
			return refusal, err
		}
	}
	if p.operation.Admit == nil {
		return nil, nil
	}
	return p.operation.Admit(p.ctx, &p.Context)
}

func (p *reconcileContext) scales() bool { return p.Request.Spec.HorizontalScaling != nil }

func (p *reconcileContext) layoutRefusal() (*Refusal, error) {
	switch {
	case p.seen.Wanted == 0 && (p.scales() || p.seen.HalfDone != "" || p.operation.Sleeps):
		return &Refusal{Reason: opsv1alpha1.ReasonClusterParked, Message: "the cluster is parked (spec.replicas is 0): wake it first, with replicas 1 in the release"}, nil
	case p.seen.Wanted == 0:
		return &Refusal{Reason: opsv1alpha1.ReasonClusterParked, Message: "the cluster is parked (spec.replicas is 0): new members get the new values anyway"}, nil
	case p.Cluster.Spec.Storage.Medium != "" && !p.seen.InPlace && !p.scales():
		return &Refusal{Reason: opsv1alpha1.ReasonStorageInMemory, Message: "spec.storage.medium is Memory: a member that restarts would lose its data"}, nil
	}
	return nil, nil
}

// gitRefusal denies a manual request that would succeed without effect, because the value in Git is not on the EtcdCluster.
func (p *reconcileContext) gitRefusal() (*Refusal, error) {
	if p.operation.Wish == nil || p.seen.next() != nil || p.Request.Labels[opsv1alpha1.LabelEdited] != "" {
		return nil, nil
	}
	desired, err := p.InGit(p.ctx)
	if desired == nil {
		return nil, err
	}
	var running []specdiff.Member
	for _, m := range p.Members {
		running = append(running, m.Member)
	}
	if !slices.ContainsFunc(specdiff.Edits(*desired, running), func(e specdiff.Edit) bool { return e.Type == p.Request.Spec.Type }) {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonFollowsGit, "Etcd %q has a change that is not on the EtcdCluster, so this request would change "+
		"nothing. The Ready condition of the Etcd has the cause. For a single member, commit the annotation %s: \"true\" on the Etcd",
		p.Cluster.Name, opsv1alpha1.AnnotationAllowDowntime), nil
}

// healthRefusal denies a request that cannot succeed until a user has repaired the cluster.
func (p *reconcileContext) healthRefusal() (*Refusal, error) {
	rejected := slices.IndexFunc(p.Members, func(m *handler.Member) bool { return m.Answer.Unauthorized })
	if rejected >= 0 && p.seen.healthy() == 0 && (!p.seen.Harmless || p.operation.Sleeps) {
		return handler.Refuse(opsv1alpha1.ReasonPasswordUnknown, "etcd rejects the controller's credentials: %s. "+
			"Write root's current password to the Secret that spec.auth.rootCredentialsSecretRef names", p.Members[rejected].Answer.Error), nil
	}
	if corrupt := p.Corruption(); corrupt != nil && !p.seen.Replaces && (!p.seen.Harmless || p.operation.Sleeps) {
		return corrupt, nil
	}
	if p.seen.Harmless || p.operation.RunsWhileFull {
		return nil, nil
	}
	return p.DatabaseFull(), nil
}

func (p *reconcileContext) disruptionRefusal() (*Refusal, error) {
	if p.seen.Harmless {
		return nil, nil
	}
	return p.restartRefusal()
}

// restartRefusal explains why no member may be started again.
func (p *reconcileContext) restartRefusal() (*Refusal, error) {
	onlyMember := p.seen.Replaces && len(p.Members) == 1 // has a refusal of its own, which allowing downtime would not lift
	if p.seen.tooFew() && !p.seen.Downtime && !p.scales() && !onlyMember {
		owner := "EtcdCluster"
		if _, inGit := p.Cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]; inGit {
			owner = "Etcd"
		}
		return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed, "an etcd of %s is unavailable while a member restarts or defragments. "+
			"To accept that, set the chart value allowDowntime: true, the annotation %s: \"true\" on the %s, or spec.allowDowntime in a "+
			"manual request. Or scale to 3 members first", text.Count(p.seen.total(), "member"), opsv1alpha1.AnnotationAllowDowntime, owner), nil
	}
	// A member that runs has long read its Secrets; one that starts again reads them anew.
	if err := etcd.CheckMemberSecrets(p.ctx, p.Reader, p.Cluster, p.Now); err != nil {
		if fault.ClassOf(err) == fault.Terminal {
			return &Refusal{Reason: fault.ReasonOf(err, opsv1alpha1.ReasonMemberNotBack), Message: err.Error()}, nil
		}
		return nil, err
	}
	return p.AuthorityRefused(p.ctx)
}
