package gitops

import (
	"context"
	"slices"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// observeStep finds the next step: the first part of the spec that the cluster or its members do not have. A part is a
// group of fields that are written together. A part has an edit if some member lacks its desired value.
func (rc *reconcileContext) observeStep(ctx context.Context) error {
	want, err := etcdv1alpha2.ClusterOf(rc.desired)
	if err != nil {
		return err
	}
	edits := rc.pendingEdits(want)

	for i, p := range parts {
		edit, err := rc.editToRollOut(ctx, p.requestType, edits)
		if err != nil {
			return err
		}
		clusterHasPart := p.sameIn(want.Spec, rc.cluster.Spec)
		membersHavePart := edit == nil
		if clusterHasPart && membersHavePart {
			continue
		}

		step := &Step{
			Part:    p.String(),
			Written: clusterHasPart,
			Upgrade: rc.isUpgrade(p, want),
		}
		if !membersHavePart {
			step.Request = rc.requestForEdit(*edit)
			step.Policy = rc.changesPolicy()
			_, step.Uniform = rc.runningSpec(edit.Type)
		}
		replicasChanged := p.field == "replicas" && !clusterHasPart
		if replicasChanged && rc.scalesByRequest(want.Spec) {
			rc.observeScaling(step)
		}

		rc.state.Cluster.Next = step
		rc.nextPart = &parts[i]
		rc.preferMigrationToExpansion()
		rc.observeSharedRestart(step, want, edits)
		return nil
	}

	rc.observeRemaining()
	return nil
}

// observeSharedRestart extends the step by the later parts that are written with it.
func (rc *reconcileContext) observeSharedRestart(step *Step, want *etcdv1alpha2.EtcdCluster, edits []rolloutdiff.Edit) {
	requestFailed := step.Request != nil && step.Request.Failed
	restartWillRun := rolloutdiff.Restarts(rc.nextPart.requestType) && !requestFailed
	if !restartWillRun {
		return
	}
	rc.laterParts = rc.partsSharingRestart(want, edits)
	if len(rc.laterParts) == 0 {
		return
	}

	var unwritten []string
	if !step.Written {
		unwritten = append(unwritten, step.Part)
	}
	for _, p := range rc.laterParts {
		unwritten = append(unwritten, p.String())
	}
	step.Part = text.List(unwritten)
	step.Written = false
}

// partsSharingRestart returns the later parts to write together with the next part, so that one rolling restart applies
// them all. It skips the parts that the EtcdCluster already has. The search ends at the first part that has to be
// rolled out separately, such as a failed part or a change of replicas.
func (rc *reconcileContext) partsSharingRestart(want *etcdv1alpha2.EtcdCluster, edits []rolloutdiff.Edit) []part {
	var sharing []part
	for _, p := range partsAfter(*rc.nextPart) {
		if edit := findEdit(edits, p.requestType); edit != nil {
			request := rc.requestForEdit(*edit)
			if request != nil && request.Failed {
				break
			}
		}
		if p.sameIn(want.Spec, rc.cluster.Spec) {
			continue
		}

		waitsForMembers := rc.isUpgrade(p, want) && rc.state.membersUnsettled()
		if waitsForMembers || !rolloutdiff.SharesRestart(p.requestType, want.Spec.Version, rc.members) {
			break
		}
		sharing = append(sharing, p)
	}
	return sharing
}

// isUpgrade reports whether a part is a version that no member runs yet. Such a version waits until all members are
// ready. A return to a version that some member still runs does not wait, because the new version may be why a member
// is down. Neither does the correction of a version whose image is missing.
func (rc *reconcileContext) isUpgrade(p part, want *etcdv1alpha2.EtcdCluster) bool {
	if p.requestType != opsv1alpha1.UpdateVersion || !rc.state.Cluster.Started {
		return false
	}
	for _, member := range rc.members {
		if member.RunningVersion() == want.Spec.Version || member.LacksImage() {
			return false
		}
	}
	return true
}

// pendingEdits returns the differences between the desired spec and the running members. Each has to be rolled out
// before a later part is written.
func (rc *reconcileContext) pendingEdits(want *etcdv1alpha2.EtcdCluster) []rolloutdiff.Edit {
	if !rc.state.Cluster.Started || rc.dropsStuckMembers(want.Spec) {
		return nil
	}
	edits := rolloutdiff.Edits(want.Spec, rolloutdiff.Active(rc.cluster, rc.members))
	if rc.scalesOutFirst(want) {
		// A restart would be denied until the members are added, so no restart may hold up the change of replicas.
		return slices.DeleteFunc(edits, func(e rolloutdiff.Edit) bool { return e.Type != opsv1alpha1.VolumeExpansion })
	}
	return edits
}

// findEdit returns the edit that a type of request rolls out, or nil.
func findEdit(edits []rolloutdiff.Edit, requestType opsv1alpha1.Type) *rolloutdiff.Edit {
	for i := range edits {
		if edits[i].Type == requestType {
			return &edits[i]
		}
	}
	return nil
}

// editToRollOut is like findEdit, but returns nil for resources that a VerticalPodAutoscaler manages, because that
// autoscaler would undo their rollout.
func (rc *reconcileContext) editToRollOut(
	ctx context.Context, requestType opsv1alpha1.Type, edits []rolloutdiff.Edit,
) (*rolloutdiff.Edit, error) {
	edit := findEdit(edits, requestType)
	if edit == nil || requestType != opsv1alpha1.VerticalScaling {
		return edit, nil
	}

	podAutoscaler, err := rolloutdiff.ActiveAutoscaler(ctx, rc.Uncached, rc.cluster, rc.members)
	if err != nil {
		return nil, err
	}
	if podAutoscaler != "" {
		return nil, nil
	}
	return edit, nil
}

// preferMigrationToExpansion makes a pending storage migration the next step, in place of a volume expansion. The old
// StorageClass may not allow expansion, and the new volumes get the new size anyway.
func (rc *reconcileContext) preferMigrationToExpansion() {
	if rc.nextPart.requestType != opsv1alpha1.VolumeExpansion {
		return
	}
	for _, request := range rc.fieldRequests {
		if request.Spec.Type == opsv1alpha1.StorageMigration {
			rc.setNextStep(request)
		}
	}
}

// changesPolicy returns the cluster's annotation cozy-etcd.io/changes, or "" if its value is Automatic.
func (rc *reconcileContext) changesPolicy() string {
	policy := rc.cluster.Annotations[opsv1alpha1.AnnotationChanges]
	if policy == opsv1alpha1.ChangesAutomatic {
		return ""
	}
	return policy
}

// observeRemaining finds what is left once all parts are rolled out: a request that is still running, or else an
// immutable field. Immutable fields come last, so that no other commit has to wait for their confirmation.
func (rc *reconcileContext) observeRemaining() {
	if len(rc.fieldRequests) > 0 {
		rc.setNextStep(rc.fieldRequests[0])
	}
	for i := range rc.requests {
		request := &rc.requests[i]
		inProgress := request.Status.StartedAt != nil && !request.Status.Phase.Terminal()
		if inProgress {
			rc.state.Cluster.Next = &Step{Part: "the last change", Written: true, Request: requestOf(request)}
		}
	}
}

// runningSpec returns the cluster's spec with one part replaced by the first member's value. requestType selects the
// part. uniform reports whether all members run with that value. The storage keeps the cluster's value, because a
// volume cannot shrink back.
func (rc *reconcileContext) runningSpec(
	requestType opsv1alpha1.Type,
) (spec etcdv1alpha2.EtcdClusterSpec, uniform bool) {
	spec = rc.cluster.Spec
	if len(rc.members) == 0 {
		return spec, false
	}

	firstMember := rc.members[0].Spec
	switch requestType {
	case opsv1alpha1.VerticalScaling:
		spec.Resources = firstMember.Resources
	case opsv1alpha1.Reconfigure:
		spec.Options = firstMember.Options
	case opsv1alpha1.UpdateVersion:
		spec.Version = firstMember.Version
	}

	differences := rolloutdiff.Edits(spec, rc.members)
	return spec, findEdit(differences, requestType) == nil
}
