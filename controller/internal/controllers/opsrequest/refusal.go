package opsrequest

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Refusal explains why a request cannot proceed.
type Refusal = handler.Refusal

// invalidSpec refuses values that the CRD of an earlier release accepted. They must not be treated as unset.
func invalidSpec(r *opsv1alpha1.EtcdOpsRequest) *Refusal {
	problem := readable.Problem(r)
	if t := r.Spec.Timeout; problem == "" && t != nil && t.Duration <= 0 {
		problem = fmt.Sprintf("spec.timeout %s is not positive: use a duration such as 10m", t.Duration)
	}
	if problem == "" {
		return nil
	}
	return &Refusal{Reason: opsv1alpha1.ReasonSpecUnclear, Message: problem + ", and create another request"}
}

// invalidClusterRef refuses a name that the CRD of an earlier release accepted, and that no EtcdCluster can have.
func invalidClusterRef(r *opsv1alpha1.EtcdOpsRequest) *Refusal {
	if name := r.Spec.ClusterRef.Name; len(validation.IsDNS1123Subdomain(name)) > 0 {
		return handler.Refuse(opsv1alpha1.ReasonClusterNotFound, "spec.clusterRef.name: %q is not a valid name. Create another request "+
			"with the name of an EtcdCluster in this namespace, such as etcd, without a namespace or kind", name)
	}
	return nil
}

// refusal explains why a request must not start, or returns nil.
func (rc *reconcileContext) refusal() (*Refusal, error) {
	return firstRefusal(rc.layoutRefusal, rc.gitRefusal, rc.healthRefusal, rc.disruptionRefusal, rc.handlerRefusal)
}

func firstRefusal(checks ...func() (*Refusal, error)) (*Refusal, error) {
	for _, check := range checks {
		if refusal, err := check(); refusal != nil || err != nil {
			return refusal, err
		}
	}
	return nil, nil
}

func (rc *reconcileContext) handlerRefusal() (*Refusal, error) {
	if rc.handler.Admit == nil {
		return nil, nil
	}
	return rc.handler.Admit(rc.ctx, &rc.Context)
}

func (rc *reconcileContext) scales() bool { return rc.Request.Spec.HorizontalScaling != nil }

func (rc *reconcileContext) layoutRefusal() (*Refusal, error) {
	switch {
	case rc.state.Replicas == 0 && (rc.scales() || rc.state.IfInterrupted != "" || rc.handler.ScalesDown):
		return handler.Refuse(opsv1alpha1.ReasonClusterParked,
			"the cluster is scaled to zero (spec.replicas is 0): scale it up first, by setting replicas to 1 in the release"), nil
	case rc.state.Replicas == 0:
		return handler.Refuse(opsv1alpha1.ReasonClusterParked,
			"the cluster is scaled to zero (spec.replicas is 0): new members get the new values anyway"), nil
	case rc.Cluster.Spec.Storage.Medium != "" && !rc.state.InPlace && !rc.scales():
		return handler.Refuse(opsv1alpha1.ReasonStorageInMemory, "spec.storage.medium is Memory: a member that restarts would lose its data"), nil
	}
	return nil, nil
}

// gitRefusal denies a manual request that would succeed without effect, because the value in Git is not on the EtcdCluster.
func (rc *reconcileContext) gitRefusal() (*Refusal, error) {
	if rc.handler.Desired == nil || rc.state.next() != nil || rc.Request.Labels[opsv1alpha1.LabelEdited] != "" {
		return nil, nil
	}
	desired, err := rc.GitSpec(rc.ctx)
	if desired == nil {
		return nil, err
	}
	edits := specdiff.Edits(*desired, rc.SpecMembers())
	if !slices.ContainsFunc(edits, func(e specdiff.Edit) bool { return e.Type == rc.Request.Spec.Type }) {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonFollowsGit, "Etcd %q has a change that is not on the EtcdCluster, so this request would change "+
		"nothing. The Ready condition of the Etcd has the cause. For a single member, commit the annotation %s: \"true\" on the Etcd",
		rc.Cluster.Name, opsv1alpha1.AnnotationAllowDowntime), nil
}

// healthRefusal denies a request that cannot succeed until a user has repaired the cluster.
func (rc *reconcileContext) healthRefusal() (*Refusal, error) {
	rejected := slices.IndexFunc(rc.Members, func(m *handler.Member) bool { return m.Answer.Unauthorized })
	if rejected >= 0 && rc.state.healthy() == 0 && (!rc.state.Online || rc.handler.ScalesDown) {
		return handler.Refuse(opsv1alpha1.ReasonPasswordUnknown, "etcd rejects the controller's credentials: %s. "+
			"Write root's current password to the Secret that spec.auth.rootCredentialsSecretRef names", rc.Members[rejected].Answer.Error), nil
	}
	if corrupt := rc.Corruption(); corrupt != nil && !rc.state.Replaces && (!rc.state.Online || rc.handler.ScalesDown) {
		return corrupt, nil
	}
	if rc.state.Online || rc.handler.WhenFull != handler.DeniedWhenFull {
		return nil, nil
	}
	return rc.DatabaseFull(), nil
}

func (rc *reconcileContext) disruptionRefusal() (*Refusal, error) {
	if rc.state.Online {
		return nil, nil
	}
	return rc.restartRefusal()
}

// restartRefusal explains why no member may be restarted.
func (rc *reconcileContext) restartRefusal() (*Refusal, error) {
	onlyMember := rc.state.Replaces && len(rc.Members) == 1 // has a refusal of its own, which allowing downtime would not lift
	if rc.state.needsDowntime() && !rc.state.DowntimeAllowed && !rc.scales() && !onlyMember {
		owner := "EtcdCluster"
		if _, inGit := rc.Cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]; inGit {
			owner = "Etcd"
		}
		return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed, "an etcd of %s is unavailable while a member restarts or defragments. "+
			"To accept that, set the chart value allowDowntime: true, the annotation %s: \"true\" on the %s, or spec.allowDowntime in a "+
			"manual request. Or scale to 3 members first", text.Count(rc.state.total(), "member"), opsv1alpha1.AnnotationAllowDowntime, owner), nil
	}
	// A running member has its Secrets in memory, but a restarted one reads them again.
	if err := etcd.CheckMemberSecrets(rc.ctx, rc.Reader, rc.Cluster, rc.Now); err != nil {
		return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonMemberNotBack, "")
	}
	return rc.CheckCA(rc.ctx)
}
