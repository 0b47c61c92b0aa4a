package backupmirror

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// announceRetention returns when a mirror's retention takes effect, and saves that time in the status. A notice period
// comes first. It starts again whenever maxAge, the lock, the destination or the set of spared copies changes. The time
// is zero if the mirror deletes nothing.
func (r *Reconciler) announceRetention(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, settings mirroring.Settings, spared sets.Set[mirror.Name],
) (effectiveFrom time.Time, err error) {
	const conditionType = mirrorv1alpha1.ConditionRetentionPolicy
	announced := status.Find(m.Status.Conditions, conditionType)

	if deletesNothing := settings.ReadOnly || settings.Retention.MaxAge == 0; deletesNothing {
		if announced.Reason == "" {
			return time.Time{}, nil
		}
		return time.Time{}, r.updateStatus(ctx, m, func(_ *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
			meta.RemoveStatusCondition(c.List, conditionType)
		})
	}

	inputs := []string{
		"maxAge " + settings.Retention.MaxAge.String(),
		"lock " + settings.Retention.Lock.String(),
		"destination " + settings.Destination.String(),
	}
	for name := range spared {
		inputs = append(inputs, "spared "+name.String())
	}
	digest := retentionpolicy.Digest(inputs)
	afterNotice := r.RetentionNow().Add(retentionpolicy.NoticePeriod).Truncate(time.Second)
	if announced.Reason == digest && !announced.LastTransitionTime.After(afterNotice) {
		return announced.LastTransitionTime.Time, nil
	}

	message := fmt.Sprintf("maxAge=%s from %s", maxAgeOf(m), text.Time(afterNotice))
	return afterNotice, r.updateStatus(ctx, m, func(_ *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
		c.SetAt(afterNotice, conditionType, metav1.ConditionTrue, digest, message)
	})
}
