package staging

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// RetryPeriod is how long a failed deletion is retried. After that the saved credentials are deleted, while the checkpoint and the
// metric remain.
const RetryPeriod = 7 * 24 * time.Hour

// SweepInterval is how often failed deletions are retried.
const SweepInterval = 5 * time.Minute

// Sweep processes all checkpoints once. An error in one does not stop the others.
func (c *Cleaner) Sweep(ctx context.Context) error {
	checkpoints, err := c.Checkpoints.List(ctx, client.MatchingLabels{checkpoint.LabelKind: checkpoint.KindRestore})
	if err != nil {
		return err
	}
	left, failures := 0, []error(nil)
	for _, cp := range checkpoints {
		inProgress, err := c.inProgress(ctx, cp)
		switch {
		case err != nil:
		case !inProgress:
			err = c.cleanUp(ctx, cp)
			left += len(cp.StagedSnapshots())
		case len(cp.StagedSnapshots()) > 0:
			err = c.SaveCredentials(ctx, cp) // the tenant may have rotated them
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("checkpoint %s: %w", checkpoint.Name(cp.Job.UID), err))
		}
	}
	metrics.StagedSnapshots.Set(float64(left))
	return errors.Join(failures...)
}

// inProgress reports whether the RestoreJob exists and is still responsible for its staged snapshots.
func (c *Cleaner) inProgress(ctx context.Context, cp *checkpoint.Checkpoint) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: cp.Job.Namespace, Name: cp.Job.Name}, job)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return job.UID == cp.Job.UID && !c.Finished(job), err
}

// cleanUp deletes the staged snapshots of a finished restore, except one that a cluster may still start from. It then deletes the
// checkpoint if nothing else needs it.
func (c *Cleaner) cleanUp(ctx context.Context, cp *checkpoint.Checkpoint) error {
	c.Background.Stop(cp.Job.UID) // a force-deleted job could still be uploading
	inUse, err := c.keyInUse(ctx, cp)
	if err != nil {
		return err
	}
	changed, needed := false, false
	for _, p := range cp.StagedSnapshots() {
		switch {
		case p.Key == inUse:
			needed = true
		case p.FailedAt == nil || c.Now().Before(p.FailedAt.Add(RetryPeriod)):
			needed = !c.tryDelete(ctx, cp, p) || needed
			changed = true
		default:
			log.FromContext(ctx).Info("a staged snapshot remains in the bucket: delete it manually, then its checkpoint",
				"bucket", cp.Source.Bucket, "key", p.Key, "record", c.Checkpoints.Namespace+"/"+checkpoint.Name(cp.Job.UID))
		}
	}
	if changed {
		if err := c.Checkpoints.Save(ctx, cp); err != nil {
			return err
		}
	}
	switch {
	case needed:
		return c.SaveCredentials(ctx, cp)
	case cp.CleanupOnly && len(cp.StagedSnapshots()) == 0:
		return c.Checkpoints.Delete(ctx, checkpoint.Name(cp.Job.UID))
	}
	return c.Checkpoints.DeleteCredentials(ctx, cp)
}

// tryDelete reports whether the staged snapshot is gone. The event is on the checkpoint, as the tenant's namespace may be deleted.
func (c *Cleaner) tryDelete(ctx context.Context, cp *checkpoint.Checkpoint, p *verifier.StagedSnapshot) bool {
	err := c.Delete(ctx, cp, p.Key)
	if err == nil {
		p.Discarded = true
		return true
	}
	log.FromContext(ctx).Error(err, "a staged snapshot could not be deleted", "bucket", cp.Source.Bucket, "key", p.Key)
	if p.FailedAt == nil {
		p.FailedAt = new(metav1.NewTime(c.Now()))
		configMap := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: c.Checkpoints.Namespace, Name: checkpoint.Name(cp.Job.UID)}}
		c.Events.Eventf(configMap, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonPreparedObjectLeft, "Restore",
			"%s", LeftoverMessage(cp, p, err))
	}
	return false
}

// keyInUse returns the S3 key that the application's cluster may still read, or "".
func (c *Cleaner) keyInUse(ctx context.Context, cp *checkpoint.Checkpoint) (string, error) {
	u, err := lineage.RunningCluster(ctx, c.Reader, cp.Job.Namespace, cp.Application)
	if u == nil {
		return "", err
	}
	return clusterspec.PendingBootstrapKey(u), nil
}
