// Package staging cleans up staged snapshots, the copies in S3 that restored clusters start from. Each holds all of a tenant's data,
// so none may remain for long.
package staging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Artifacts reads and writes the S3 objects of a restore. A terminal error names the byte or field that is wrong.
type Artifacts interface {
	// Verify reads and verifies the whole source.
	Verify(ctx context.Context, namespace string, source location.Source, login verifier.Login) (verifier.Verified, error)
	// Examine verifies the source and compares its keys with live, unless that is nil. It passes the verified keys to read.
	Examine(ctx context.Context, namespace string, source location.Source, login verifier.Login,
		live iter.Seq2[[]byte, error], read func(verifier.Keys, artifact.Facts)) (verifier.Verified, artifact.Facts, error)
	// Stage creates and uploads the planned staged snapshot. owner is the RestoreJob's UID.
	Stage(ctx context.Context, namespace, owner string, source location.Source,
		verified verifier.Verified, plan verifier.StagedSnapshot) (verifier.StagedSnapshot, error)
	// CheckExists checks that a staged snapshot still exists and is readable.
	CheckExists(ctx context.Context, namespace string, source location.Source, staged verifier.StagedSnapshot) error
	// CheckWritable checks that an object could be written at the source's key, which must be unused.
	CheckWritable(ctx context.Context, namespace string, source location.Source) error
	// Discard deletes a staged snapshot if it exists.
	Discard(ctx context.Context, namespace, owner string, source location.Source, key string) error
}

// ConfirmTimeout bounds one check that a staged snapshot exists.
const ConfirmTimeout = 10 * time.Second

// deleteTimeout bounds one attempt to delete a staged snapshot.
const deleteTimeout = 30 * time.Second

// Cleaner deletes staged snapshots. A restore deletes its own when it ends, and a periodic sweep retries those that remain. The
// checkpoints list them; the bucket is never listed.
type Cleaner struct {
	Checkpoints *checkpoint.Store
	Reader      client.Reader // uncached
	Artifacts   Artifacts
	// Background runs the uploads of staged snapshots.
	Background *statemachine.Background[*checkpoint.Checkpoint]
	// Finished reports whether a RestoreJob has ended and completed its cleanup.
	Finished func(*backupsv1alpha1.RestoreJob) bool
	Events   events.EventRecorder
	Now      func() time.Time
}

// SaveCredentials copies the S3 credentials next to the checkpoint before an upload, because the tenant's Secret may be deleted
// before the staged snapshot is. New credentials replace the saved ones only if they can read a staged snapshot, as they may be for
// another store. If the API server refuses the Secret, the restore continues.
func (c *Cleaner) SaveCredentials(ctx context.Context, cp *checkpoint.Checkpoint) error {
	secret := &corev1.Secret{}
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: cp.Job.Namespace, Name: cp.Source.CredentialsSecretName}, secret)
	if err != nil {
		return client.IgnoreNotFound(err) // the step that needs the Secret reports that it is missing
	}
	current := map[string][]byte{}
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		if current[key] = secret.Data[key]; backupstrategy.CredentialProblem(current[key]) != "" {
			return nil
		}
	}
	saved, err := c.Checkpoints.Credentials(ctx, cp)
	if err != nil || maps.EqualFunc(saved, current, bytes.Equal) || (saved != nil && !c.readable(ctx, cp)) {
		return err
	}
	err = c.Checkpoints.SaveCredentials(ctx, cp, current)
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		log.FromContext(ctx).Error(err, "the restore's staged snapshots can only be deleted with the tenant's Secret",
			"record", checkpoint.Name(cp.Job.UID))
		return nil
	}
	return err
}

// readable reports whether the tenant's Secret can read one of the staged snapshots.
func (c *Cleaner) readable(ctx context.Context, cp *checkpoint.Checkpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, ConfirmTimeout)
	defer cancel()
	for _, p := range cp.StagedSnapshots() {
		if p.Stored() && c.Artifacts.CheckExists(ctx, cp.Job.Namespace, cp.Source, *p) == nil {
			return true
		}
	}
	return false
}

// Delete deletes a staged snapshot. The log line names the job, because the sweep runs outside its reconciles.
func (c *Cleaner) Delete(ctx context.Context, cp *checkpoint.Checkpoint, key string) error {
	if err := c.discard(ctx, cp, key); err != nil {
		return err
	}
	ctx = actionlog.WithCause(ctx, fmt.Sprintf("RestoreJob %s/%s no longer needs it", cp.Job.Namespace, cp.Job.Name))
	target := actionlog.S3Object(cp.Source.Bucket, key)
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the staged snapshot "+target)
	return nil
}

// discard uses the tenant's credentials, or the saved ones if those are missing or invalid.
func (c *Cleaner) discard(ctx context.Context, cp *checkpoint.Checkpoint, key string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	owner := string(cp.Job.UID)
	err := c.Artifacts.Discard(ctx, cp.Job.Namespace, owner, cp.Source, key)
	if fault.ClassOf(err) != fault.Terminal {
		return err
	}
	if saved, readErr := c.Checkpoints.Credentials(ctx, cp); saved == nil {
		return errors.Join(err, readErr)
	}
	source := cp.Source
	source.CredentialsSecretName = checkpoint.Name(cp.Job.UID)
	return c.Artifacts.Discard(ctx, c.Checkpoints.Namespace, owner, source, key)
}

// LeftoverMessage describes a staged snapshot that could not be deleted.
func LeftoverMessage(cp *checkpoint.Checkpoint, staged *verifier.StagedSnapshot, err error) string {
	return statemachine.EventNote(fmt.Sprintf("the staged snapshot s3://%s/%s could not be deleted; retrying for %d days: %v",
		cp.Source.Bucket, staged.Key, int(RetryPeriod.Hours()/24), err))
}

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
