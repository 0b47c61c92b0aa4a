package backupjob

import (
	"context"
	"fmt"
	"io"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The operator has no key for a private store, so the controller transfers the snapshot itself, and creates no
// EtcdSnapshot. A transfer is kept only in memory. After a restart, the job still holds its lock, and starts another.

const (
	transferStep = "transfer"
	// recordTimeout bounds the write of the record for a transfer that was cancelled.
	recordTimeout = 10 * time.Second
	// maxSlowFailures limits the attempts that fail only after slotSlowAfter, as one does if etcd or the store stalls.
	maxSlowFailures = 2
)

// transferBackoff spreads the attempts over about a minute. The job holds the etcd's lock meanwhile.
var transferBackoff = wait.Backoff{Duration: 2 * time.Second, Factor: 2, Steps: 6}

// Transferrer stores the snapshot of a running etcd in a private store.
type Transferrer interface {
	TransferInBackground(
		ctx context.Context, namespace string, target location.Source, stream func(context.Context, io.Writer) error,
	) (artifact.Record, error)
}

// transferRules apply while this process has a transfer for the job, or its result.
var transferRules = []rule{
	statemachine.On("TransferFailed", transferIs(TransferFailed), transferFailed),
	statemachine.On("TransferStored", transferIs(TransferStored), succeeded),
	statemachine.On("TransferRunning", transferIs(TransferRunning), transferRunning),
}

func transferIs(state TransferState) func(Observed) bool {
	return func(s Observed) bool { return s.Transfer.State == state }
}

func (s Observed) hasTransfer() bool { return s.Transfer.State != "" }

func (s Observed) canTransfer() bool {
	return s.Transfer.Private && s.Credentials.State == CredentialsUsable
}

const transferMessage = "the controller is transferring the snapshot to the private store"

const noTransferSlotMessage = "waiting for other transfers to a private store"

func awaitTransferSlot(Observed) Decision {
	return decide.Wait(recheck, backupsv1alpha1.ReasonWaitingForSlot, noTransferSlotMessage).With(StageResolved)
}

// yieldLock lets restores go ahead while the job waits for a slot.
func yieldLock(Observed) Decision {
	release := func(rc *reconcileContext, ctx context.Context) error { return rc.releaseLock(ctx, &rc.observation) }
	return decide.Do(action{Name: "ReleaseLock", Do: release}, backupsv1alpha1.ReasonWaitingForSlot, noTransferSlotMessage).
		Requeue(recheck).
		With(StageResolved)
}

func requestTransfer(Observed) Decision {
	start := action{Name: "StartTransfer", Do: (*reconcileContext).createSnapshot}
	return decide.Do(start, backupsv1alpha1.ReasonSnapshotRunning, transferMessage).Requeue(recheck).With(StageTransfer)
}

func transferRunning(Observed) Decision {
	return decide.Wait(recheck, backupsv1alpha1.ReasonSnapshotRunning, transferMessage).With(StageTransfer)
}

func transferFailed(s Observed) Decision {
	return decide.Fail(s.Transfer.Failure.Reason, "%s", s.Transfer.Failure.Message).With(StageSnapshot)
}

// observeTransfer collects the result of the job's transfer. If that result is lost, the next transfer finds the Backup.
func (r *Reconciler) observeTransfer(job *backupsv1alpha1.BackupJob, o *observation) {
	facts := &o.state.Transfer
	if r.transfers.Running(job.UID) {
		facts.State = TransferRunning
		return
	}
	apply, err, ended := r.transfers.Collect(job.UID, transferStep)
	switch {
	case ended && err != nil:
		facts.State = TransferFailed
		facts.Failure.Reason = fault.ReasonOf(err, backupsv1alpha1.ReasonSnapshotFailed)
		facts.Failure.Message = err.Error()
	case ended:
		facts.State = TransferStored
		apply(o)
	}
}

// transfer stores one job's snapshot, and creates its Backup.
type transfer struct {
	*Reconciler
	job     *backupsv1alpha1.BackupJob
	manager snapshots.Manager
	stream  func(context.Context, io.Writer) error
	request backupstrategy.BackupRequest
}

// startTransfer starts the job's transfer in the background. The job must hold its lock and a slot.
func (rc *reconcileContext) startTransfer(ctx context.Context, facts backupstrategy.Facts) {
	job := rc.job.DeepCopy()
	// The observation's reader belongs to this reconcile.
	manager := snapshots.Manager{Client: rc.Client, Reader: rc.Uncached, Etcd: rc.Etcd}
	t := &transfer{
		Reconciler: rc.Reconciler,
		job:        job,
		manager:    manager,
		stream:     manager.Stream(rc.rawCluster),
		request: backupstrategy.BackupRequest{
			Name:           job.Name,
			Namespace:      job.Namespace,
			Labels:         backupstrategy.OwnerLabels(job),
			ApplicationRef: job.Spec.ApplicationRef,
			PlanRef:        job.Spec.PlanRef,
			Class:          job.Spec.BackupClassName,
			Strategy:       rc.strategy.Name,
			Parameters:     rc.entry.Parameters,
			Destination:    rc.destination,
			Snapshot:       rc.state.Snapshot.Name,
			TakenAt:        metav1.NewTime(rc.state.Now),
			Facts:          facts,
		},
	}
	slot := snapshotKey(job, &rc.observation)
	rc.transfers.Begin(ctx, job, transferStep, rc.state.Limits.Deadline, func(ctx context.Context) (func(*observation), error) {
		defer t.slots.release(slot)
		err := t.run(ctx)
		return func(o *observation) { o.transferred = t.request }, err
	})
}

func (t *transfer) run(ctx context.Context) error {
	var stored bool
	err := withRetries(ctx, func() (err error) {
		if err := t.checkJobRuns(ctx); err != nil {
			return err
		}
		stored, err = t.isStored(ctx)
		return err
	})
	if err != nil || stored {
		return err
	}

	// Only the creation is repeated after the upload. A Backup may exist despite an error, and has that checksum.
	err = withRetries(ctx, func() error { return t.upload(ctx) })
	if err == nil {
		err = withRetries(ctx, func() error { return t.manager.CreateBackup(ctx, t.request) })
	}
	if err != nil {
		t.recordCancelled(ctx)
	}
	return err
}

// checkJobRuns fails if the job has lost its lock since it was observed. transferStopper has then come too early.
func (t *transfer) checkJobRuns(ctx context.Context) error {
	current := &backupsv1alpha1.BackupJob{}
	if err := t.Uncached.Get(ctx, client.ObjectKeyFromObject(t.job), current); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read BackupJob %q: %w", t.job.Name, err)
	}
	if current.UID == t.job.UID && !hasLostLock(current) {
		return nil
	}
	go t.transfers.Stop(t.job.UID) // No reconcile will collect the result.
	return fault.Terminalf(backupsv1alpha1.ReasonDeleted, "the job has ended or was deleted")
}

func hasLostLock(job *backupsv1alpha1.BackupJob) bool {
	return job.Status.Phase.Terminal() || !job.DeletionTimestamp.IsZero()
}

// isStored reports whether an earlier transfer has created the Backup, whose object must then not be overwritten.
func (t *transfer) isStored(ctx context.Context) (bool, error) {
	backup := &backupsv1alpha1.Backup{}
	err := t.Uncached.Get(ctx, client.ObjectKey{Namespace: t.request.Namespace, Name: t.request.Name}, backup)
	switch {
	case apierrors.IsNotFound(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read Backup %q: %w", t.request.Name, err)
	case !snapshots.IsBackupOf(backup, t.request.Snapshot):
		return false, fault.Terminalf(backupsv1alpha1.ReasonBackupExists, backupExistsMessage, backup.Name)
	case backup.Status.Artifact == nil:
		return false, nil // The status was never written, so the Backup describes no object yet.
	case backup.Status.Phase != backupsv1alpha1.BackupReady:
		return false, fault.Terminalf(backupsv1alpha1.ReasonArtifactInvalid,
			"Backup %q was stored, but is not Ready: see its conditions, and create another BackupJob", backup.Name)
	}
	t.request.Artifact = *backup.Status.Artifact
	t.request.TakenAt = backup.Spec.TakenAt
	return true, nil
}

func (t *transfer) upload(ctx context.Context) error {
	target := location.Snapshot(t.request.Destination, t.request.Snapshot)
	stream := func(ctx context.Context, to io.Writer) error {
		t.request.TakenAt = metav1.NewTime(t.Now())
		return t.stream(ctx, to)
	}
	record, err := t.Transferrer.TransferInBackground(ctx, t.request.Namespace, target, stream)
	if err != nil {
		return fmt.Errorf("transfer the snapshot to the private store: %w", err)
	}
	t.request.Artifact = backupsv1alpha1.BackupArtifact{URI: target.URI(), SizeBytes: record.SizeBytes, Checksum: record.Checksum}
	t.request.StoredAt = metav1.NewTime(t.Now())
	return nil
}

// recordCancelled leaves the object, if there is one, to the OrphanCleaner.
func (t *transfer) recordCancelled(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	backup := &backupsv1alpha1.Backup{Spec: backupsv1alpha1.BackupSpec{DriverMetadata: t.request.Facts.Metadata()}}
	err := t.Cancelled.add(ctx, cancelledSnapshot{
		Namespace:     t.request.Namespace,
		Name:          t.request.Snapshot,
		Application:   t.request.ApplicationRef.Name,
		Class:         t.request.Class,
		RequestedAt:   t.request.TakenAt.Time,
		CancelledAt:   t.Now(),
		ControlPlanes: goodstate.OfBackup(backup).ControlPlanes,
	})
	if err != nil {
		log.FromContext(ctx).Error(err, "if the snapshot was uploaded, its object stays in the bucket", "snapshot", t.request.Snapshot)
	}
}

// withRetries repeats do until it succeeds or fails for good, and returns its last error.
func withRetries(ctx context.Context, do func() error) error {
	err := ctx.Err()
	slowAttempts := 0
	_ = wait.ExponentialBackoffWithContext(ctx, transferBackoff, func(context.Context) (done bool, _ error) {
		began := time.Now()
		err = do()
		if time.Since(began) >= slotSlowAfter {
			slowAttempts++
		}
		return err == nil || fault.ClassOf(err) == fault.Terminal || slowAttempts >= maxSlowFailures, nil
	})
	return err
}
