package autoscaler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// defragInterval is the time after a defragmentation in which the quota is raised instead of defragmenting again.
	defragInterval = time.Hour
	// defragRetry replaces it after a success if the quota cannot be raised.
	defragRetry = 5 * time.Minute
	// deniedRetry replaces both after a denial, which has disturbed no member.
	deniedRetry = time.Minute
)

// observeRequests reads the requests of the cluster. It must precede the measurement, which then includes the effect of those that ended.
func (rc *reconcileContext) observeRequests(ctx context.Context) error {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	err := rc.Client.List(ctx, list, client.InNamespace(rc.cluster.Namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: rc.cluster.Name})
	if err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	rc.defragments = map[string]*opsv1alpha1.EtcdOpsRequest{}
	for i := range list.Items {
		r := &list.Items[i]
		if specdiff.Restarts(r.Spec.Type) && r.Status.StartedAt != nil && !r.Status.Phase.Terminal() {
			rc.state.Restarting = true
		}
		if !metav1.IsControlledBy(r, rc.cluster) || !r.DeletionTimestamp.IsZero() {
			continue
		}
		if m := rc.state.Memory; m != nil && r.Spec.Type == opsv1alpha1.VerticalScaling && r.Status.Phase == opsv1alpha1.Failed {
			m.FailedRequest = max(m.FailedRequest, r.Name)
		}
		if r.Spec.Type != opsv1alpha1.Defragment {
			continue
		}
		if rc.defragments[r.Name] = r; rc.latest == nil ||
			cmp.Or(r.CreationTimestamp.Compare(rc.latest.CreationTimestamp.Time), cmp.Compare(r.Name, rc.latest.Name)) > 0 {
			rc.latest = r
		}
	}
	rc.observeDefragments()
	return nil
}

func (rc *reconcileContext) observeDefragments() {
	d := &rc.state.Defrag
	for _, r := range rc.defragments {
		switch {
		case !r.Status.Phase.Terminal():
			d.Open, d.AwaitsApproval = r.Name, r.AwaitsWord() && r.Annotations[opsv1alpha1.AnnotationAutoApprove] != "true"
		case r != rc.latest:
			d.Old = r.Name
		default:
			age := rc.Now().Sub(cmp.Or(r.Status.CompletedAt, &r.CreationTimestamp).Time)
			d.Recent = age < defragInterval && (r.Status.Phase != opsv1alpha1.Denied || age < deniedRetry)
			d.Retry, d.RetryIfFull = r.Status.Phase == opsv1alpha1.Successful && age >= defragRetry, age >= defragRetry
		}
	}
}

// killedByDefragment returns the name of the latest request if it had a member OOM-killed that still has the same Pod, or "".
func (rc *reconcileContext) killedByDefragment(pods []podDetails) string {
	r := rc.latest
	if r != nil && status.ReadyReason(r.Status.Conditions) == opsv1alpha1.ReasonOutOfMemory && r.Status.StartedAt != nil &&
		slices.ContainsFunc(pods, func(pod podDetails) bool { return !pod.killedAt.Before(r.Status.StartedAt.Time) }) {
		return r.Name
	}
	return ""
}

// createDefragment names the request after the previous one, so that a repeat creates no second one. Like a commit's request, it waits for
// a slot, or for a user if the policy says so.
func (rc *reconcileContext) createDefragment(ctx context.Context) error {
	previous := ""
	if rc.latest != nil {
		previous = rc.latest.Name
	}
	request := specdiff.Edit{Type: opsv1alpha1.Defragment, Wanted: previous}.Request(rc.cluster)
	if rc.automatic() {
		metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationAutoApprove, "true")
	}
	return client.IgnoreAlreadyExists(rc.Client.Create(ctx, request, fieldOwner))
}

// automatic reports whether changes need no approval.
func (rc *reconcileContext) automatic() bool {
	policy := opsv1alpha1.ChangesPolicy(rc.etcd.Setting(opsv1alpha1.AnnotationChanges))
	return policy == "" || policy == opsv1alpha1.ChangesAutomatic
}
