package verification

import (
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// This file finds the requests that the store refuses, before a restore needs them. All kinds are tried with each new
// Backup, and beside the newest Backup once an hour. The change log, and whatever blocks a restore, is tried in each
// round.

const roundsPerHour = int64(time.Hour / roundInterval)

// permissionsChanged tries the requests that are due in this round, and reports whether the Backup's conditions are
// out of date.
func (r *Reconciler) permissionsChanged(
	ctx context.Context, b *backupsv1alpha1.Backup, source location.Source, newest bool,
) bool {
	round, _ := roundOf(b.Namespace, r.Now())
	hourlyRound := (round+stableHash(b.Namespace))%roundsPerHour == 0
	_, isBase := changelogstate.BaseOf(b)

	allAreDue := newest && hourlyRound
	logIsDue := newest && isBase
	tryAll := allAreDue || isDenied(b, backupsv1alpha1.ConditionWriteDenied)
	tryLog := logIsDue || isDenied(b, backupsv1alpha1.ConditionListDenied)
	if !tryAll && !tryLog {
		return false
	}
	for condition, refusal := range r.tryPermissions(ctx, r.Objects, b, source, !tryAll) {
		if isDenied(b, condition) != (refusal != "") {
			return true
		}
	}
	return false
}

// recordPermissions tries all kinds of requests, and sets the conditions of those that are or were refused.
func (rc *reconcileContext) recordPermissions(ctx context.Context, objects Objects) {
	const readOnly = false
	refusals := rc.tryPermissions(ctx, objects, rc.backup, rc.source, readOnly)
	for _, condition := range slices.Sorted(maps.Keys(refusals)) {
		if refusal := refusals[condition]; refusal != "" {
			rc.setCondition(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonAccessDenied, status.Truncate(refusal))
		} else if isDenied(rc.backup, condition) {
			rc.setCondition(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonAccessGranted,
				"the store allows these requests")
		}
	}
}

// tryPermissions repeats refused requests with fresh credentials, because the namespace's copy may be stale.
func (r *Reconciler) tryPermissions(
	ctx context.Context, objects Objects, b *backupsv1alpha1.Backup, source location.Source, readOnly bool,
) verifier.Refusals {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	// The bucket of an imported Backup may belong to another cluster.
	readOnly = readOnly || backupsv1alpha1.IsImported(b)
	refusals := objects.TryPermissions(ctx, b.Namespace, source, readOnly)
	for _, refusal := range refusals {
		if refusal != "" && r.RefreshCredentials != nil {
			return r.freshObjects(ctx, b.Namespace, source).TryPermissions(ctx, b.Namespace, source, readOnly)
		}
	}
	return refusals
}

func isDenied(b *backupsv1alpha1.Backup, condition string) bool {
	return meta.IsStatusConditionTrue(b.Status.Conditions, condition)
}
