package steps

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// pendingEdit is a part of the live cluster's spec that a member does not run. A Replace gives it to all members at
// once, without the safeguards of a rolling update.
type pendingEdit struct {
	rolloutdiff.Edit
	// member is the spec of such a member.
	member etcdv1alpha2.EtcdMemberSpec
}

// field returns the path of the edited field, and the member's value of it.
func (e pendingEdit) field() (path string, running any) {
	switch e.Type {
	case opsv1alpha1.VerticalScaling:
		return "spec.resources", e.member.Resources
	case opsv1alpha1.Reconfigure:
		return "spec.options", e.member.Options
	case opsv1alpha1.UpdateVersion:
		return "spec.version", e.member.Version
	default:
		return "spec.storage.size", e.member.Storage.Size
	}
}

// failedRequest returns a request that has failed to roll out the edit, or nil. A request that a user has created does
// not record the value, but only the generation of the cluster.
func (e pendingEdit) failedRequest(
	cluster *etcdv1alpha2.EtcdCluster, requests []opsv1alpha1.EtcdOpsRequest,
) *opsv1alpha1.EtcdOpsRequest {
	if request := e.Request(cluster, requests...); request.Status.Phase == opsv1alpha1.Failed {
		return request
	}
	for i := range requests {
		request := &requests[i]
		createdByUser := request.Labels[opsv1alpha1.LabelEdited] == ""
		// A recreated cluster counts its generations from the start.
		sameCluster := request.Spec.ClusterRef.Name == cluster.Name &&
			!request.CreationTimestamp.Before(&cluster.CreationTimestamp)
		sameEdit := request.Spec.Type == e.Type && request.Status.BlocksGeneration == cluster.Generation
		if createdByUser && sameCluster && sameEdit && request.Status.Phase == opsv1alpha1.Failed {
			return request
		}
	}
	return nil
}

// pendingEdits returns the live cluster, which must exist, and each of its pending edits once.
func (rc *Context) pendingEdits(ctx context.Context) (*etcdv1alpha2.EtcdCluster, []pendingEdit, error) {
	cluster, err := etcdv1alpha2.ClusterOf(rc.Cluster)
	if err != nil {
		return nil, nil, err
	}
	all, err := rolloutdiff.Members(ctx, rc.Uncached, cluster)
	if err != nil {
		return nil, nil, err
	}

	var pending []pendingEdit
	for _, member := range rolloutdiff.Active(cluster, all) {
		member.Pod = nil // What admission has changed in a Pod is no edit.
		for _, edit := range rolloutdiff.Edits(cluster.Spec, []rolloutdiff.Member{member}) {
			if !slices.ContainsFunc(pending, func(e pendingEdit) bool { return e.Type == edit.Type }) {
				pending = append(pending, pendingEdit{Edit: edit, member: member.Spec})
			}
		}
	}
	return cluster, pending, nil
}

// pendingEditsWarning returns the warning of a Replace about the pending edits, or "".
func (rc *Context) pendingEditsWarning(ctx context.Context) (string, error) {
	_, pending, err := rc.pendingEdits(ctx)
	if err != nil || len(pending) == 0 {
		return "", err
	}
	var paths []string
	for _, edit := range pending {
		path, _ := edit.field()
		paths = append(paths, path)
	}
	return "the new members get the edit of " + text.List(paths) + ", which not all current members run yet", nil
}

// CheckFailedEdits returns a terminal error if a Replace would give a serving etcd a value whose rolling update has
// failed. The size of a volume does not count: it cannot be reverted, and a new volume needs no expansion.
func (rc *Context) CheckFailedEdits(ctx context.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	cluster, pending, err := rc.pendingEdits(ctx)
	if err != nil || len(pending) == 0 {
		return err
	}
	if votes, err := rc.CountVoters(ctx); err != nil || !votes.CanServe() {
		return err
	}

	requests := &opsv1alpha1.EtcdOpsRequestList{}
	err = rc.Uncached.List(ctx, requests, client.InNamespace(cluster.Namespace))
	if kindMissing := meta.IsNoMatchError(err) || apierrors.IsNotFound(err); err != nil && !kindMissing {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	for _, edit := range pending {
		request := edit.failedRequest(cluster, requests.Items)
		if request == nil || !rolloutdiff.Restarts(edit.Type) {
			continue
		}
		path, running := edit.field()
		value, _ := json.Marshal(running) // API types always encode.
		return fault.Terminalf(backupsv1alpha1.ReasonRecreateRefused,
			"the new members would get the value of %[1]s whose rollout has failed in EtcdOpsRequest %[2]q. "+
				"Revert %[1]s to %[3]s, or correct it, in the chart's values or wherever you set it. "+
				"If the value was not the cause, set it again after the restore",
			path, request.Name, value)
	}
	return nil
}
