// Package staging cleans up staged snapshots, the copies in S3 or on claims that restored clusters start from. Each
// copy holds all of a tenant's data, so none may remain for long.
package staging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/stagingclaim"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Artifacts reads and writes the S3 objects of a restore. A terminal error from its methods names the byte or field
// that is wrong.
type Artifacts interface {
	// Verify reads and verifies the whole source.
	Verify(
		ctx context.Context, restore verifier.Restore, source location.Source, login verifier.Login,
	) (snapshotinfo.Verified, error)
	// Examine verifies the source, calls review, and compares the source's keys with the live keys that it has added.
	Examine(
		ctx context.Context, restore verifier.Restore, source location.Source, login verifier.Login,
		review verifier.Review,
	) (snapshotinfo.Verified, database.Facts, error)
	// Stage creates and uploads the planned staged snapshot. owner is the RestoreJob's UID.
	Stage(
		ctx context.Context, restore verifier.Restore, owner string, source location.Source,
		verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
	) (snapshotinfo.StagedSnapshot, error)
	// StageTo is Stage for a snapshot that is staged on a claim.
	StageTo(
		ctx context.Context, restore verifier.Restore, send verifier.Send, source location.Source,
		verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
	) (snapshotinfo.StagedSnapshot, error)
	// CheckExists checks that a staged snapshot still exists and is readable.
	CheckExists(ctx context.Context, namespace string, source location.Source, staged snapshotinfo.StagedSnapshot) error
	// CheckWritable checks that an object could be written at the source's key, which must be unused.
	CheckWritable(ctx context.Context, namespace string, source location.Source) error
	// CheckOperatorCanWrite is CheckWritable for an upload as the operator's snapshot Job makes it.
	CheckOperatorCanWrite(ctx context.Context, namespace string, source location.Source) error
	// Discard deletes a staged snapshot if it exists.
	Discard(ctx context.Context, namespace, owner string, source location.Source, key string) error
	// Remove deletes the source's own object if it exists.
	Remove(ctx context.Context, namespace string, source location.Source) error
}

// ConfirmTimeout bounds one check that a staged snapshot exists.
const ConfirmTimeout = 10 * time.Second

// deleteTimeout bounds one attempt to delete a staged snapshot.
const deleteTimeout = 30 * time.Second

// RetryPeriod is how long a failed deletion is retried. After that the saved credentials are deleted, while the
// checkpoint and the metric remain.
const RetryPeriod = 7 * day

const day = 24 * time.Hour

// SweepInterval is how often failed deletions are retried.
const SweepInterval = 5 * time.Minute

// Cleaner deletes staged snapshots. A restore deletes its own when it ends, and a periodic sweep retries those that
// remain. The Cleaner finds them in the checkpoints, and never lists the bucket.
type Cleaner struct {
	Checkpoints *checkpoint.Store
	Reader      deps.Uncached
	Artifacts   Artifacts
	Claims      *stagingclaim.Claims
	// Background runs the uploads of staged snapshots.
	Background *statemachine.Background[*checkpoint.Checkpoint]
	// Finished reports whether a RestoreJob has ended and completed its cleanup.
	Finished func(*backupsv1alpha1.RestoreJob) bool
	Events   events.EventRecorder
	Now      func() time.Time
}

// SaveCredentials copies the tenant's S3 credentials into a Secret next to the checkpoint. A restore calls it before an
// upload, because the tenant's Secret may be deleted before the staged snapshot is. If the API server refuses the copy,
// the restore continues without it.
func (c *Cleaner) SaveCredentials(ctx context.Context, cp *checkpoint.Checkpoint) error {
	if cp.StagesOnClaims() {
		return nil
	}
	secret := &corev1.Secret{}
	secretKey := types.NamespacedName{Namespace: cp.Job.Namespace, Name: cp.Source.CredentialsSecretName}
	if err := c.Reader.Get(ctx, secretKey, secret); err != nil {
		// If the Secret is missing, the step that needs it reports that.
		return client.IgnoreNotFound(err)
	}
	current, valid := credentialsIn(secret)
	if !valid {
		return nil
	}

	saved, err := c.Checkpoints.Credentials(ctx, cp)
	if err != nil {
		return err
	}
	if maps.EqualFunc(saved, current, bytes.Equal) {
		return nil
	}
	// New credentials may be for another store, so they replace the saved ones only if they can read a staged snapshot.
	if saved != nil && !c.tenantCanReadStaged(ctx, cp) {
		return nil
	}

	err = c.Checkpoints.SaveCredentials(ctx, cp, current)
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		log.FromContext(ctx).Error(err, "the restore's staged snapshots can only be deleted with the tenant's Secret",
			"record", checkpoint.Name(cp.Job.UID))
		return nil
	}
	return err
}

// credentialsIn returns the two S3 credentials in a Secret, and whether both are well-formed.
func credentialsIn(secret *corev1.Secret) (map[string][]byte, bool) {
	credentials := map[string][]byte{}
	for _, key := range []string{etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey} {
		value := secret.Data[key]
		if backupstrategy.CredentialProblem(value) != "" {
			return nil, false
		}
		credentials[key] = value
	}
	return credentials, true
}

// tenantCanReadStaged reports whether the credentials in the tenant's Secret can read one of the staged snapshots.
func (c *Cleaner) tenantCanReadStaged(ctx context.Context, cp *checkpoint.Checkpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, ConfirmTimeout)
	defer cancel()
	for _, staged := range cp.StagedSnapshots() {
		if !staged.Stored() {
			continue
		}
		if err := c.Artifacts.CheckExists(ctx, cp.Job.Namespace, cp.Source, *staged); err == nil {
			return true
		}
	}
	return false
}

// Delete deletes a staged snapshot, or the object of a safety snapshot that never got its Backup. The log line names
// the job, because the sweep runs outside the job's reconciles.
func (c *Cleaner) Delete(ctx context.Context, cp *checkpoint.Checkpoint, key string) error {
	ctx = actionlog.WithCause(ctx, fmt.Sprintf("RestoreJob %s/%s no longer needs it", cp.Job.Namespace, cp.Job.Name))
	if isSafetySnapshot(cp, key) {
		return c.deleteOrphanedSafety(ctx, cp)
	}
	if cp.IsOnClaim(key) {
		return c.Claims.Release(ctx, client.ObjectKey{Namespace: cp.Job.Namespace, Name: cp.Application}, cp.Job.UID)
	}

	if err := c.deleteObject(ctx, cp, key); err != nil {
		return err
	}
	target := actionlog.S3Object(cp.Source.Bucket, key)
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the staged snapshot "+target)
	return nil
}

// isSafetySnapshot reports whether a key is that of the safety snapshot itself, and not of a staged copy.
func isSafetySnapshot(cp *checkpoint.Checkpoint, key string) bool {
	return cp.Safety.Wanted() && cp.Safety.Source.Key == key
}

// deleteOrphanedSafety deletes the object of a safety snapshot whose restore ended before it created the Backup. The
// object stays if a Backup may refer to it after all, or if the cluster that it was taken from is gone.
func (c *Cleaner) deleteOrphanedSafety(ctx context.Context, cp *checkpoint.Checkpoint) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()

	source := cp.Safety.Source
	orphan, err := snapshots.IsOrphan(ctx, c.Reader, cp.Job.Namespace, source.Key)
	if err != nil {
		return err
	}
	if !orphan {
		return nil
	}

	// Usually nothing was uploaded. Checking that first avoids an error from credentials that cannot delete. If the
	// check fails for another reason, the deletion is tried anyway.
	err = c.Artifacts.CheckExists(ctx, cp.Job.Namespace, source, snapshotinfo.StagedSnapshot{Key: source.Key})
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}

	target := actionlog.S3Object(source.Bucket, source.Key)
	clusterRemains, err := c.safetyClusterRemains(ctx, cp)
	if err != nil {
		return err
	}
	if !clusterRemains {
		job := &backupsv1alpha1.RestoreJob{
			Namespace: cp.Job.Namespace, Name: cp.Job.Name, UID: cp.Job.UID,
		}
		c.Events.Eventf(job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonSnapshotStored, "Restore",
			"the safety snapshot %s has no Backup, and is kept because its EtcdCluster was deleted. "+
				"It may be the last copy of that data. Delete it when you no longer need it", target)
		return nil
	}

	if err := c.Artifacts.Remove(ctx, cp.Job.Namespace, source); err != nil {
		return err
	}
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the cancelled safety snapshot "+target)
	return nil
}

// safetyClusterRemains reports whether the EtcdCluster of the safety snapshot still exists, and is not being deleted.
func (c *Cleaner) safetyClusterRemains(ctx context.Context, cp *checkpoint.Checkpoint) (bool, error) {
	cluster, err := lineage.RunningCluster(ctx, c.Reader, cp.Job.Namespace, cp.Application)
	if err != nil {
		return false, err
	}
	if cluster == nil {
		return false, nil
	}
	return cluster.GetUID() == cp.Safety.ClusterUID && cluster.GetDeletionTimestamp().IsZero(), nil
}

// deleteObject deletes an object in S3 with the tenant's credentials. If they are missing or invalid, it tries again
// with the saved credentials.
func (c *Cleaner) deleteObject(ctx context.Context, cp *checkpoint.Checkpoint, key string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()

	owner := string(cp.Job.UID)
	tenantErr := c.Artifacts.Discard(ctx, cp.Job.Namespace, owner, cp.Source, key)
	if fault.ClassOf(tenantErr) != fault.Terminal {
		return tenantErr
	}

	saved, err := c.Checkpoints.Credentials(ctx, cp)
	if saved == nil {
		// No credentials were saved, or they could not be read.
		return errors.Join(tenantErr, err)
	}
	source := cp.Source
	source.CredentialsSecretName = checkpoint.Name(cp.Job.UID)
	return c.Artifacts.Discard(ctx, c.Checkpoints.Namespace, owner, source, key)
}

// LeftoverMessage describes a staged snapshot that could not be deleted.
func LeftoverMessage(cp *checkpoint.Checkpoint, staged *snapshotinfo.StagedSnapshot, err error) string {
	kind := "staged snapshot"
	if isSafetySnapshot(cp, staged.Key) {
		kind = "cancelled safety snapshot"
	}
	place := fmt.Sprintf("s3://%s/%s", cp.BucketOf(staged.Key), staged.Key)
	if cp.IsOnClaim(staged.Key) {
		place = staged.Key
	}
	message := fmt.Sprintf("the %s %s could not be deleted; retrying for %d days: %v", kind, place, int(RetryPeriod/day), err)
	return statemachine.EventNote(message)
}

// Sweep processes all checkpoints once. An error in one checkpoint does not stop the others.
func (c *Cleaner) Sweep(ctx context.Context) error {
	checkpoints, err := c.Checkpoints.List(ctx, client.MatchingLabels{recordkind.Label: checkpoint.KindRestore})
	if err != nil {
		return err
	}

	leftovers := 0
	var failures []error
	for _, cp := range checkpoints {
		left, err := c.sweepCheckpoint(ctx, cp)
		if err != nil {
			failures = append(failures, fmt.Errorf("checkpoint %s: %w", checkpoint.Name(cp.Job.UID), err))
		}
		leftovers += left
	}
	metrics.StagedSnapshots.Set(float64(leftovers))
	return errors.Join(failures...)
}

// sweepCheckpoint cleans up after a finished restore, or refreshes the saved credentials of a running restore. It
// returns how many staged snapshots a finished restore has left, even if the cleanup fails.
func (c *Cleaner) sweepCheckpoint(ctx context.Context, cp *checkpoint.Checkpoint) (int, error) {
	inProgress, err := c.jobInProgress(ctx, cp)
	if err != nil {
		return 0, err
	}
	if !inProgress {
		err := c.cleanUp(ctx, cp)
		return len(cp.StagedSnapshots()), err
	}
	if len(cp.StagedSnapshots()) > 0 {
		// The tenant may have rotated the credentials.
		return 0, c.SaveCredentials(ctx, cp)
	}
	return 0, nil
}

// jobInProgress reports whether the RestoreJob exists and is still responsible for its staged snapshots.
func (c *Cleaner) jobInProgress(ctx context.Context, cp *checkpoint.Checkpoint) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: cp.Job.Namespace, Name: cp.Job.Name}, job)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return job.UID == cp.Job.UID && !c.Finished(job), nil
}

// cleanUp deletes the staged snapshots of a finished restore. It keeps a snapshot that a cluster may still start from,
// and gives up on a snapshot after RetryPeriod. If a deletion is still to come, it refreshes the saved credentials.
// Otherwise it deletes them, or the whole checkpoint if nothing needs that any more.
func (c *Cleaner) cleanUp(ctx context.Context, cp *checkpoint.Checkpoint) error {
	// A force-deleted job could still be uploading.
	c.Background.Stop(cp.Job.UID)

	keyInUse, err := c.keyInUse(ctx, cp)
	if err != nil {
		return err
	}

	checkpointChanged := false
	retryLater := false
	for _, staged := range cp.StagedSnapshots() {
		switch {
		case cp.NeededFor(staged.Key, keyInUse):
			retryLater = true
		case c.retryPeriodOver(staged):
			log.FromContext(ctx).Info(
				"a staged snapshot remains in the bucket: delete it manually, then its checkpoint",
				"bucket", cp.BucketOf(staged.Key),
				"key", staged.Key,
				"record", c.Checkpoints.Namespace+"/"+checkpoint.Name(cp.Job.UID))
		default:
			deleted := c.tryDelete(ctx, cp, staged)
			if !deleted {
				retryLater = true
			}
			checkpointChanged = true
		}
	}
	if checkpointChanged {
		if err := c.Checkpoints.Save(ctx, cp); err != nil {
			return err
		}
	}

	switch {
	case retryLater:
		return c.SaveCredentials(ctx, cp)
	case cp.CleanupOnly && len(cp.StagedSnapshots()) == 0:
		return c.Checkpoints.Delete(ctx, checkpoint.Name(cp.Job.UID))
	}
	return c.Checkpoints.DeleteCredentials(ctx, cp)
}

// retryPeriodOver reports whether the deletion of a staged snapshot has been failing for RetryPeriod.
func (c *Cleaner) retryPeriodOver(staged *snapshotinfo.StagedSnapshot) bool {
	return staged.FailedAt != nil && !c.Now().Before(staged.FailedAt.Add(RetryPeriod))
}

// tryDelete deletes a staged snapshot, and reports whether that worked. It notes the result in staged, which the caller
// saves with the checkpoint.
func (c *Cleaner) tryDelete(ctx context.Context, cp *checkpoint.Checkpoint, staged *snapshotinfo.StagedSnapshot) bool {
	err := c.Delete(ctx, cp, staged.Key)
	if err == nil {
		staged.Discarded = true
		return true
	}

	log.FromContext(ctx).Error(err, "a staged snapshot could not be deleted",
		"bucket", cp.Source.Bucket, "key", staged.Key)
	if staged.FailedAt == nil {
		staged.FailedAt = new(metav1.NewTime(c.Now()))
		// The event is about the checkpoint's ConfigMap, because the tenant's namespace may have been deleted.
		configMap := &corev1.ConfigMap{
			Namespace: c.Checkpoints.Namespace, Name: checkpoint.Name(cp.Job.UID),
		}
		c.Events.Eventf(configMap, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonPreparedObjectLeft, "Restore",
			"%s", LeftoverMessage(cp, staged, err))
	}
	return false
}

// keyInUse returns the key that the application's cluster may still read, or "".
func (c *Cleaner) keyInUse(ctx context.Context, cp *checkpoint.Checkpoint) (string, error) {
	cluster, err := lineage.RunningCluster(ctx, c.Reader, cp.Job.Namespace, cp.Application)
	if err != nil {
		return "", err
	}
	if cluster == nil {
		return "", nil
	}
	return clusterspec.PendingBootstrapKey(cluster), nil
}
