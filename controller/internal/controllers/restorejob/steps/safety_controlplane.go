package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// A live restore within one control plane saves only that control plane. The controller takes this snapshot itself,
// beside the job's other background steps. SafetyRules treat it like the operator's, which replaces it after any failure.
// In a private store, the controller takes the snapshot of the whole etcd too: see safety_private.go.

const (
	stepTakeSafety backgroundStep = "TakeSafety"
	// takeSafetyTimeout leaves the operator time for its snapshot.
	takeSafetyTimeout = 3 * time.Minute
	// maxSafetyStarts keeps a snapshot that kills the controller from being tried again and again.
	maxSafetyStarts = 2
)

// ControlPlaneStore stores snapshots of one control plane.
type ControlPlaneStore interface {
	// StoreControlPlane uploads a snapshot, reads it back and verifies it. owner is the RestoreJob's UID.
	StoreControlPlane(
		ctx context.Context, namespace, owner string, target location.Source, read verifier.ReadControlPlane,
	) (snapshotinfo.Verified, error)
}

// narrowSafety returns the object for a snapshot of only the restored control plane, if the restore can take one.
// Otherwise it returns whole, which is the object for the operator's snapshot.
func (rc *Context) narrowSafety(ctx context.Context, whole location.Source, name string) (location.Source, error) {
	cp := rc.Checkpoint
	fellBack := cp.Safety.Wanted() && !cp.Safety.OfControlPlane()
	if rc.ControlPlaneStore == nil || cp.ControlPlane == "" || fellBack {
		return whole, nil
	}

	narrow := location.Source{S3Object: whole.Folder().Snapshot(name, cp.Prefix)}
	switch err := rc.lookFor(ctx, rc.Job.Namespace, narrow); {
	case errors.Is(err, store.ErrNotFound):
		return narrow, nil
	case err == nil:
		return whole, refuseExisting(narrow)
	default:
		return whole, nil //nolint:nilerr // The operator never overwrites that object, so its snapshot is safe.
	}
}

// refuseExisting refuses to overwrite an object. It comes from an attempt whose checkpoint was deleted, and may be the
// only state from before that attempt.
func refuseExisting(object location.Source) error {
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"there is no safety snapshot of the live cluster: %s existed before this restore planned one, "+
			"and may be older than the data; create a new RestoreJob", object.URI())
}

// lookFor returns nil if an object exists.
func (t *Tools) lookFor(ctx context.Context, namespace string, object location.Source) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	return t.Artifacts.CheckExists(ctx, namespace, object, snapshotinfo.StagedSnapshot{Key: object.Key})
}

// observeTakenSafety is observeSafetySnapshot for a snapshot that the controller takes.
func (rc *Context) observeTakenSafety() {
	facts := &rc.State.Safety
	facts.Complete = rc.Checkpoint.Safety.Taken != nil
	facts.Exists = facts.Complete || rc.Background.Running(statemachine.Beside(rc.Job).GetUID())
}

// takeSafety starts the snapshot in the background, or saves its result.
func takeSafety(ctx context.Context, rc *Context) error {
	task := statemachine.Beside(rc.Job)
	apply, err, ended := rc.Background.Collect(task.GetUID(), string(stepTakeSafety))
	if !ended {
		if failure := rc.Background.LastFailure(task.GetUID()); failure != nil && time.Now().Before(failure.Until) {
			return failure
		}
		rc.Checkpoint.Safety.Starts++
		if err := rc.SaveCheckpoint(ctx); err != nil {
			return err
		}
		timeLeft := rc.State.Deadline().Sub(rc.State.Now)
		rc.Background.Begin(ctx, task, string(stepTakeSafety), timeLeft, rc.newSafetyTask().run)
		return nil
	}
	if err != nil && fault.ClassOf(err) != fault.Terminal && !rc.Checkpoint.Safety.OfControlPlane() {
		// A failure is retried until the deadline. Only interruptions are limited.
		rc.Checkpoint.Safety.Starts--
		return errors.Join(err, rc.SaveCheckpoint(ctx))
	}
	if err != nil {
		return err
	}

	wasOfControlPlane := rc.Checkpoint.Safety.OfControlPlane()
	apply(rc.Checkpoint)
	if err := rc.SaveCheckpoint(ctx); err != nil {
		return err
	}
	if cause := rc.Checkpoint.Safety.WholeBecause; cause != "" && wasOfControlPlane {
		note := fmt.Sprintf("the safety snapshot is of the whole etcd, not only of %s: %s", rc.Checkpoint.ControlPlane, cause)
		rc.Events.Eventf(rc.Job, nil, corev1.EventTypeNormal, backupsv1alpha1.ReasonSnapshotRunning, "Restore",
			"%s", statemachine.EventNote(note))
	}
	return nil
}

// safetyTask takes a safety snapshot. It outlives the reconcile, so it has copies of its inputs.
type safetyTask struct {
	*Tools
	job          *backupsv1alpha1.RestoreJob
	safety       checkpoint.SafetySnapshot
	controlPlane string
	etcdVersion  string
	// restoredRoot is the first segment of the control plane's keys in the restored Backup.
	restoredRoot string
	request      keysync.Request
}

func (rc *Context) newSafetyTask() safetyTask {
	cp := rc.Checkpoint
	version := rc.EtcdVersion()
	if cp.MemberConfig != nil {
		version = cp.MemberConfig.Version
	}
	return safetyTask{
		Tools:        rc.Tools,
		job:          rc.Job.DeepCopy(),
		safety:       *cp.Safety,
		controlPlane: cp.ControlPlane,
		etcdVersion:  version,
		restoredRoot: strings.Trim(cmp.Or(cp.FromPrefix, cp.Prefix), "/"),
		request:      keysync.Request{Members: rc.Members(), Cluster: rc.Cluster.DeepCopy(), Prefix: cp.Prefix},
	}
}

// run takes the snapshot. If that of one control plane fails, its result asks for a snapshot of the whole etcd.
func (t safetyTask) run(ctx context.Context) (checkpointUpdate, error) {
	if !t.safety.OfControlPlane() {
		return t.takeWhole(ctx)
	}
	update, err := t.take(ctx)
	if err == nil || ctx.Err() != nil {
		// If the job has stopped the task, its cleanup deletes the object.
		return update, err
	}

	cause := status.Brief(err.Error())
	if err := t.removeObject(ctx); err != nil {
		cause += fmt.Sprintf(". If %s exists, delete it manually: %s", t.safety.Source.URI(), status.Brief(err.Error()))
	}
	return func(cp *checkpoint.Checkpoint) {
		cp.Safety.Source = location.Snapshot(cp.Safety.Source.Folder(), cp.Safety.Snapshot)
		cp.Safety.WholeBecause = cause
	}, nil
}

func (t safetyTask) take(ctx context.Context) (checkpointUpdate, error) {
	if t.safety.Starts > maxSafetyStarts {
		return nil, fmt.Errorf("its snapshot was interrupted %d times", maxSafetyStarts)
	}
	ctx, cancel := context.WithTimeout(ctx, takeSafetyTimeout)
	defer cancel()

	facts, described, err := t.snapshotManager().FactsOfControlPlane(ctx, t.request.Cluster, t.controlPlane)
	if err != nil {
		return nil, err
	}
	described.Prefix = t.request.Prefix
	expectedBytes := t.expectedBytes(ctx)

	read := func(ctx context.Context, write func(artifact.ControlPlaneState) error) error {
		return t.KeySync.ReadPrefix(ctx, t.request, expectedBytes, func(state artifact.ControlPlaneState) error {
			described.Time = state.Time
			state.ControlPlane = described
			state.Minor = database.MinorOf(t.etcdVersion)
			return write(state)
		})
	}
	verified, err := t.ControlPlaneStore.StoreControlPlane(ctx, t.job.Namespace, string(t.job.UID), t.safety.Source, read)
	if err != nil {
		return nil, err
	}

	facts.Version = t.etcdVersion
	facts.Revision = strconv.FormatInt(verified.Revision, 10)
	facts.OnlyPrefix = described.Prefix
	facts.SafetyFor = t.job.Name
	completedAt := metav1.NewTime(t.Now())
	return func(cp *checkpoint.Checkpoint) {
		cp.Safety.Taken = &checkpoint.TakenSnapshot{Verified: verified, Metadata: facts.Metadata()}
		cp.Safety.Source.SizeBytes = verified.SizeBytes
		cp.Safety.Source.Checksum = verified.Checksum
		cp.Safety.TakenAt = metav1.NewTime(described.Time)
		cp.Safety.CompletedAt = completedAt
	}, nil
}

// expectedBytes returns the size of the control plane in the job's Backup, or 0 if that is unknown.
func (t safetyTask) expectedBytes(ctx context.Context) int64 {
	backup := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	key := client.ObjectKey{Namespace: t.job.Namespace, Name: t.job.Spec.BackupRef.Name}
	if err := t.Uncached.Get(ctx, key, backup); err != nil {
		return 0
	}
	sizes, _ := snapshotinfo.ParseDataSizes(backup.Annotations[backupsv1alpha1.AnnotationDataBytes])
	return sizes.Roots[t.restoredRoot]
}

// removeObject deletes what a failed snapshot may have uploaded. No Backup refers to it yet.
func (t safetyTask) removeObject(ctx context.Context) error {
	if err := t.lookFor(ctx, t.job.Namespace, t.safety.Source); errors.Is(err, store.ErrNotFound) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	return t.Artifacts.Remove(ctx, t.job.Namespace, t.safety.Source)
}

// storeTakenSafety creates the Backup. A snapshot of one control plane was read back already, so it then counts as verified.
func storeTakenSafety(ctx context.Context, rc *Context) error {
	request := checkpoint.NewTakenBackupRequest(rc.Job, rc.Checkpoint)
	if err := rc.snapshotManager().CreateBackup(ctx, request); err != nil {
		return err
	}
	safety := rc.Checkpoint.Safety
	if !safety.OfControlPlane() {
		return nil
	}
	safety.Verified = &safety.Taken.Verified
	safety.ReadyAt = metav1.NewTime(rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// cancelTakenSafety gives up a snapshot that has no Backup. The rule SettleSafety then deletes its object.
func cancelTakenSafety(ctx context.Context, rc *Context) error {
	rc.Background.Stop(rc.Job.UID)
	rc.Checkpoint.Safety.Taken = nil
	return rc.SaveCheckpoint(ctx)
}
