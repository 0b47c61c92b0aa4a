package opsrequest

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Refusal explains why a request cannot proceed.
type Refusal = handler.Refusal

// invalidSpec refuses an invalid value that an outdated CRD has accepted. Such a value must not be treated as unset.
func invalidSpec(request *opsv1alpha1.EtcdOpsRequest) *Refusal {
	problem := specProblem(request)
	if problem == "" {
		return nil
	}
	return &Refusal{Reason: opsv1alpha1.ReasonSpecUnclear, Message: problem + ", and create another request"}
}

func specProblem(request *opsv1alpha1.EtcdOpsRequest) string {
	if undecodableField := readable.Problem(request); undecodableField != "" {
		return undecodableField
	}
	if timeout := request.Spec.Timeout; timeout != nil && timeout.Duration <= 0 {
		return fmt.Sprintf("spec.timeout %s is not positive: use a duration such as 10m", timeout.Duration)
	}
	return ""
}

// invalidClusterRef refuses a name that no EtcdCluster can have. The CRD accepts some, such as "a..b".
func invalidClusterRef(request *opsv1alpha1.EtcdOpsRequest) *Refusal {
	name := request.Spec.ClusterRef.Name
	if violations := validation.IsDNS1123Subdomain(name); len(violations) == 0 {
		return nil
	}
	return handler.Refuse(opsv1alpha1.ReasonClusterNotFound,
		"spec.clusterRef.name: %q is not a valid name. Create another request "+
			"with the name of an EtcdCluster in this namespace, such as etcd, without a namespace or kind", name)
}

// refusal explains why a request must not start, or returns nil.
func (rc *reconcileContext) refusal() (*Refusal, error) {
	return handler.FirstRefusal(
		rc.layoutRefusal,
		rc.gitRefusal,
		rc.healthRefusal,
		rc.disruptionRefusal,
		rc.handlerRefusal,
	)
}

// handlerRefusal runs the checks that are specific to the type of the request.
func (rc *reconcileContext) handlerRefusal() (*Refusal, error) {
	if rc.handler.Admit == nil {
		return nil, nil
	}
	return rc.handler.Admit(rc.ctx, &rc.Context)
}

func (rc *reconcileContext) isHorizontalScaling() bool {
	return rc.Request.Spec.HorizontalScaling != nil
}

func (rc *reconcileContext) isDefragment() bool {
	return rc.Request.Spec.Type == opsv1alpha1.Defragment
}

func (rc *reconcileContext) isRollingUpdate() bool {
	return rc.handler.CopyValues != nil
}

// layoutRefusal denies a request for a cluster that is scaled to zero, and a restart of members without volumes.
func (rc *reconcileContext) layoutRefusal() (*Refusal, error) {
	if rc.state.Replicas == 0 {
		// Even a rollout is still needed after scaling up, because the last member comes back with its old values.
		return handler.Refuse(opsv1alpha1.ReasonClusterParked,
			"the cluster is scaled to zero (spec.replicas is 0): "+
				"scale it up first, by setting replicas to 1 in the release"), nil
	}

	dataInMemory := rc.Cluster.Spec.Storage.Medium != ""
	replacesPods := !rc.state.InPlace && !rc.isHorizontalScaling()
	if dataInMemory && replacesPods {
		return handler.Refuse(opsv1alpha1.ReasonStorageInMemory,
			"spec.storage.medium is Memory: a member that restarts would lose its data"), nil
	}
	return nil, nil
}

// gitRefusal denies a manual request that would succeed without effect, because the value in Git has not reached the
// EtcdCluster.
func (rc *reconcileContext) gitRefusal() (*Refusal, error) {
	manual := rc.Request.Labels[opsv1alpha1.LabelEdited] == ""
	rollsOutSpec := rc.handler.Desired != nil
	if !manual || !rollsOutSpec {
		return nil, nil
	}
	if hasEffect := rc.state.next() != nil; hasEffect {
		return nil, nil
	}

	inGit, err := rc.GitSpec(rc.ctx)
	if err != nil {
		return nil, err
	}
	if inGit == nil {
		return nil, nil
	}

	edits := rolloutdiff.Edits(*inGit, rc.SpecMembers())
	sameType := func(edit rolloutdiff.Edit) bool { return edit.Type == rc.Request.Spec.Type }
	if !slices.ContainsFunc(edits, sameType) {
		return nil, nil
	}
	return handler.Refuse(opsv1alpha1.ReasonFollowsGit,
		"Etcd %q has a change that is not on the EtcdCluster, so this request would change nothing. "+
			"The Ready condition of the Etcd has the cause. "+
			"For a single member, commit the annotation %s: \"true\" on the Etcd",
		rc.Cluster.Name, opsv1alpha1.AnnotationAllowDowntime), nil
}

// healthRefusal denies a request that cannot succeed until a user has repaired the cluster.
func (rc *reconcileContext) healthRefusal() (*Refusal, error) {
	s := &rc.state

	// A request that takes members or control planes down must be able to check the members and to trust their data.
	if disruptive := !s.Online || rc.handler.ScalesDown; disruptive {
		rejecting := rc.FindMember(func(m *handler.Member) bool { return m.Answer.Unauthorized })
		if rejecting != nil && s.healthyMembers() == 0 {
			return handler.Refuse(opsv1alpha1.ReasonPasswordUnknown, "etcd rejects the controller's credentials: %s. "+
				"Write root's current password to the Secret that spec.auth.rootCredentialsSecretRef names",
				rejecting.Answer.Error), nil
		}

		// A CORRUPT alarm refuses the request. A ReplaceMember is exempt, because it repairs a corrupt member.
		if alarmRefusal := rc.Corruption(); alarmRefusal != nil && !s.Replaces {
			return alarmRefusal, nil
		}
	}

	// While the database is full, a request may take members down only if it can help to free space.
	if !s.Online && rc.handler.WhenFull == handler.DeniedWhenFull {
		return rc.DatabaseFull(), nil
	}
	return nil, nil
}

// disruptionRefusal applies the checks for a restart to every request that takes members down.
func (rc *reconcileContext) disruptionRefusal() (*Refusal, error) {
	if rc.state.Online {
		return nil, nil
	}
	// A Defragment can do without restarts.
	if rc.isDefragment() {
		return rc.downtimeRefusal(), nil
	}
	return rc.restartRefusal()
}

// restartRefusal explains why no member may be restarted.
func (rc *reconcileContext) restartRefusal() (*Refusal, error) {
	if refusal := rc.downtimeRefusal(); refusal != nil {
		return refusal, nil
	}

	// A running member has its Secrets in memory, but a restarted member reads them again.
	if err := etcd.CheckMemberSecrets(rc.ctx, rc.Uncached, rc.Cluster, rc.Now); err != nil {
		return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonMemberNotBack, handler.NoPrefix)
	}
	return rc.CheckCA(rc.ctx)
}

// downtimeRefusal denies a request that would make a small cluster unavailable, unless a user has allowed that.
func (rc *reconcileContext) downtimeRefusal() *Refusal {
	// The rules take the member down only to repair it. If it starts by other means, a waiting request is denied then.
	alreadyDown := rc.isRollingUpdate() && rolloutdiff.OnlyMemberIsStuck(rc.SpecMembers())
	if !rc.state.needsDowntime() || rc.state.DowntimeAllowed || alreadyDown {
		return nil
	}

	// A HorizontalScaling checks the downtime for its target size itself. A ReplaceMember for the only member is
	// refused by its handler, even if downtime is allowed.
	replacesOnlyMember := rc.state.Replaces && len(rc.Members) == 1
	if rc.isHorizontalScaling() || replacesOnlyMember {
		return nil
	}

	if rc.state.Obstructed != "" {
		return rc.obstructionRefusal()
	}
	return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed,
		"an etcd of %s is unavailable while a member restarts or defragments. "+
			"To accept that, set %s, or spec.allowDowntime in a manual request. Or scale to 3 members first",
		text.Count(rc.state.totalMembers(), "member"), remedies.DowntimeSetting(rc.SpecOwner()))
}
