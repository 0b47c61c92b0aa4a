package autoscaler

import (
	"cmp"
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// defragInterval is the usual minimum time between two defragmentations. If the database needs space again sooner,
	// the autoscaler raises the quota instead.
	defragInterval = time.Hour
	// defragRetry is the shorter wait for an etcd whose quota cannot be raised. It applies if the last defragmentation
	// succeeded, or if etcd has raised the NOSPACE alarm.
	defragRetry = 5 * time.Minute
	// deniedRetry replaces both intervals after a denial, because a denied request has disturbed no member.
	deniedRetry = time.Minute
)

// observeRequests reads the cluster's requests. It must precede the measurement, so that the measurement includes the
// effect of every request that is seen as ended.
func (rc *reconcileContext) observeRequests(ctx context.Context) error {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelEdited: rc.cluster.Name}
	if err := rc.Client.List(ctx, list, client.InNamespace(rc.cluster.Namespace), labels); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	rc.defragments = map[string]*opsv1alpha1.EtcdOpsRequest{}
	for i := range list.Items {
		request := &list.Items[i]
		inProgress := request.Status.StartedAt != nil && !request.Status.Phase.Terminal()
		restartsMembers := rolloutdiff.Restarts(request.Spec.Type) || request.Status.RestartsFirst
		if inProgress && restartsMembers {
			rc.state.Restarting = true
		}
		if !metav1.IsControlledBy(request, rc.cluster) || !request.DeletionTimestamp.IsZero() {
			continue
		}

		switch request.Spec.Type {
		case opsv1alpha1.VerticalScaling:
			if memory := rc.state.Memory; memory != nil && request.Status.Phase == opsv1alpha1.Failed {
				// If several have failed, max picks the same name in whatever order they are listed.
				memory.FailedRequest = max(memory.FailedRequest, request.Name)
			}
		case opsv1alpha1.Defragment:
			rc.defragments[request.Name] = request
			if rc.latestDefragment == nil || isNewer(request, rc.latestDefragment) {
				rc.latestDefragment = request
			}
		}
	}

	rc.observeDefragments()
	return nil
}

// isNewer reports whether a was created after b. The names decide a tie.
func isNewer(a, b *opsv1alpha1.EtcdOpsRequest) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name)) > 0
}

// observeDefragments summarizes the Defragment requests for the rules.
func (rc *reconcileContext) observeDefragments() {
	defrag := &rc.state.Defrag
	for _, request := range rc.defragments {
		phase := request.Status.Phase
		switch {
		case !phase.Terminal():
			approvedAutomatically := spelling.IsTrue(request.Annotations[opsv1alpha1.AnnotationAutoApprove])
			defrag.OpenRequest = request.Name
			unapproved := request.AwaitsApproval()
			defrag.AwaitsApproval = unapproved && !approvedAutomatically

		case request != rc.latestDefragment:
			defrag.OldRequest = request.Name

		default:
			endedAt := cmp.Or(request.Status.CompletedAt, &request.CreationTimestamp)
			age := rc.Now().Sub(endedAt.Time)
			if phase == opsv1alpha1.Denied {
				defrag.Recent = age < deniedRetry
			} else {
				defrag.Recent = age < defragInterval
			}
			defrag.Retry = phase == opsv1alpha1.Successful && age >= defragRetry
			defrag.RetryIfFull = age >= defragRetry
		}
	}
}

// defragmentThatKilled returns the name of the latest Defragment request if that request got a member OOM-killed. It
// returns "" otherwise, and also once the member has a new Pod.
func (rc *reconcileContext) defragmentThatKilled(pods []podDetails) string {
	request := rc.latestDefragment
	if request == nil || request.Status.StartedAt == nil {
		return ""
	}
	if status.ReadyReason(request.Status.Conditions) != opsv1alpha1.ReasonOutOfMemory {
		return ""
	}

	for _, pod := range pods {
		if killedSinceStart := !pod.oomKilledAt.Before(request.Status.StartedAt.Time); killedSinceStart {
			return request.Name
		}
	}
	return ""
}

// createDefragment creates a Defragment request. Its name is derived from the name of the previous request, so that a
// repeated reconcile creates no second request. If the Etcd's changes are automatic, the rollout controller approves the
// request. Otherwise a user has to.
func (rc *reconcileContext) createDefragment(ctx context.Context) error {
	previous := ""
	if rc.latestDefragment != nil {
		previous = rc.latestDefragment.Name
	}
	edit := rolloutdiff.Edit{Type: opsv1alpha1.Defragment, Wanted: previous}
	request := edit.Request(rc.cluster)
	if rc.changesAreAutomatic() {
		metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationAutoApprove, "true")
	}
	return client.IgnoreAlreadyExists(rc.Client.Create(ctx, request, fieldOwner))
}

// changesAreAutomatic reports whether the Etcd's changes need no approval by a user.
func (rc *reconcileContext) changesAreAutomatic() bool {
	policy := opsv1alpha1.ChangesPolicy(rc.etcd.Setting(opsv1alpha1.AnnotationChanges))
	return policy == "" || policy == opsv1alpha1.ChangesAutomatic
}
