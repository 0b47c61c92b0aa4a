package backupjob

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=create;patch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/finalizers,verbs=update

// createRules check the cluster, the credentials and the queue. If nothing blocks the job, the last rule creates the
// snapshot.
var createRules = []rule{
	statemachine.On("AwaitCluster", func(s Observed) bool { return !s.Cluster.Found }, awaitCluster),
	statemachine.On("ClusterDeleting", func(s Observed) bool { return s.Cluster.Deleting }, clusterDeleting),
	statemachine.On("SkipScaledToZero", Observed.scheduledWhileScaledToZero, skipScaledToZero),
	statemachine.On("ScaledToZero", Observed.scaledToZero, failScaledToZero),
	statemachine.On("CorruptAlarm", func(s Observed) bool { return s.Cluster.Corrupt }, corruptAlarm),
	statemachine.On("QuorumLost", Observed.quorumIsLost, quorumLost),
	statemachine.On("AwaitQuorum", Observed.lacksQuorum, awaitQuorum),
	statemachine.On("AwaitCredentials", credentialsAre(CredentialsMissing), awaitCredentials),
	statemachine.On("CredentialsInvalid", credentialsAre(CredentialsInvalid), credentialsInvalid),
	statemachine.On("AwaitLock", func(s Observed) bool { return s.Queue.Ahead != "" }, awaitLockAfterStart),
	statemachine.On("YieldLock", Observed.holdsLockWithoutSlot, yieldLock),
	statemachine.On("NoSlot", Observed.globalSlotsFull, awaitGlobalSlot),
	statemachine.On("StoreBusy", Observed.storeSlotsFull, awaitStoreSlot),
	statemachine.On("TransfersBusy", func(s Observed) bool { return s.Queue.TransfersFull }, awaitTransferSlot),
	statemachine.On("StartTransfer", Observed.canTransfer, requestTransfer),
	statemachine.On("CreateSnapshot", credentialsAre(CredentialsUsable), requestSnapshot),
}

// noSlotMessage omits the current count, because each change of the count would be written to all waiting jobs.
const noSlotMessage = "waiting for other snapshots: at most %d run at once"

func (f ClusterFacts) noSpaceMessage() string {
	return "The database is full (alarm NOSPACE), so no member is ready to provide a snapshot. " +
		remedies.RaiseQuotaFor(f.SpecOwner)
}

func (s Observed) scaledToZero() bool {
	return s.Cluster.Replicas == 0
}

func (s Observed) scheduledWhileScaledToZero() bool {
	return s.Job.FromPlan && s.scaledToZero()
}

// quorumIsLost reports whether the cluster has no quorum, and waiting for one is pointless.
func (s Observed) quorumIsLost() bool {
	return s.lacksQuorum() && s.outageIsLasting()
}

func credentialsAre(state CredentialsState) func(Observed) bool {
	return func(s Observed) bool { return s.Credentials.State == state }
}

func awaitCluster(s Observed) Decision {
	return decide.Wait(noTimer, backupsv1alpha1.ReasonClusterNotFound,
		"EtcdCluster %q does not exist: waiting until the application is installed", s.Application.Name).
		With(StageResolved)
}

func clusterDeleting(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonClusterDeleting, "EtcdCluster %q is being deleted", s.Application.Name).
		With(StageResolved)
}

// skipScaledToZero lets a scheduled run succeed without a Backup. The run must not raise an alert, because the data
// cannot have changed.
func skipScaledToZero(s Observed) Decision {
	return decide.Succeed(backupsv1alpha1.ReasonClusterParked,
		"skipped without a Backup: EtcdCluster %q is scaled to zero (spec.replicas is 0)", s.Application.Name).
		With(StageResolved)
}

func failScaledToZero(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonClusterParked,
		"EtcdCluster %q has spec.replicas 0, so no member can provide a snapshot: scale it up first",
		s.Application.Name).
		With(StageResolved)
}

func corruptAlarm(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember)).
		With(StageResolved)
}

func quorumLost(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonQuorumLost,
		"EtcdCluster %q has no quorum (%s): %s", s.Application.Name, s.Cluster.Lost, s.Cluster.describeOutage()).
		With(StageResolved)
}

func awaitQuorum(s Observed) Decision {
	requeueAfter := recheck
	if s.Cluster.Lost != "" {
		requeueAfter = s.quorumGraceEnd().Sub(s.Now)
	}
	return decide.Wait(requeueAfter, backupsv1alpha1.ReasonWaitingForQuorum, "%s", s.unavailableMessage()).
		With(StageResolved)
}

func awaitCredentials(s Observed) Decision {
	d := decide.Wait(recheckCredentials, backupsv1alpha1.ReasonWaitingForCredentials,
		"Secret %q with %s does not exist in this namespace", s.Credentials.Name, s.Credentials.Purpose)
	if s.Credentials.Message != "" {
		d.Message += ": " + s.Credentials.Message
	}
	return d.With(StageResolved)
}

func credentialsInvalid(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonCredentialsSecretInvalid,
		"Secret %q with %s: %s", s.Credentials.Name, s.Credentials.Purpose, s.Credentials.Message).
		With(StageResolved)
}

func awaitLockAfterStart(s Observed) Decision {
	return awaitLock(s, recheck).With(StageResolved)
}

func awaitGlobalSlot(s Observed) Decision {
	return decide.Wait(recheck, backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, s.Limits.MaxRunning).
		With(StageResolved)
}

func awaitStoreSlot(s Observed) Decision {
	return decide.Wait(recheck, backupsv1alpha1.ReasonWaitingForSlot,
		"waiting for other snapshots: the class allows at most %d at a time to %s",
		s.Limits.MaxPerStore, s.Queue.Store).
		With(StageResolved)
}

func requestSnapshot(s Observed) Decision {
	creation := action{Name: "CreateSnapshot", Do: (*reconcileContext).createSnapshot}
	return decide.Do(creation, backupsv1alpha1.ReasonSnapshotRunning, runningMessage, s.Snapshot.Name).
		Requeue(s.Limits.SlowAfter).
		With(StageSnapshot)
}

func (s Observed) unavailableMessage() string {
	return fmt.Sprintf("EtcdCluster %q is unavailable: %s", s.Application.Name, s.Cluster.describeOutage())
}

// describeOutage returns the number of ready voters and, if it is known, the cause.
func (f ClusterFacts) describeOutage() string {
	message := fmt.Sprintf("%d of %s %s ready, %d %s needed",
		f.Quorum.ReadyVoters, text.Count(f.Quorum.Voters, "voter"), text.Form(f.Quorum.Voters, "is", "are"),
		f.Quorum.Needed, text.Form(f.Quorum.Needed, "is", "are"))
	if f.Full {
		message += ". " + f.noSpaceMessage()
	}
	if f.EndedPods > 0 {
		message += fmt.Sprintf(". %s ended, as after a node shutdown; the volumes are intact. "+
			"The backup continues when the Pods are recreated: check that the etcd-operator runs",
			text.Count(f.EndedPods, "member Pod"))
	}
	return message
}

// corruptMessage tells the user what to do about a CORRUPT alarm. The job takes no snapshot under that alarm. A restore
// would refuse such a Backup, but retention would count it as a success and delete good Backups in its favor.
func corruptMessage(member string) string {
	remedy := "Restore a Backup from before the alarm"
	if member != "" {
		remedy = "Create an EtcdOpsRequest of type ReplaceMember with spec.member: " + member
	}
	return "etcd's CORRUPT alarm is on: members hold different data, and a restore would refuse their snapshot. " +
		remedy +
		"; or, if you know that the data is correct, run etcdctl alarm disarm. Then create another BackupJob"
}

// createSnapshot asks the members for the Backup's facts and for alarms. Unless an alarm is on, it then reserves a
// slot, acquires the lock, and creates the EtcdSnapshot or starts the transfer.
func (rc *reconcileContext) createSnapshot(ctx context.Context) error {
	o := &rc.observation

	// The job inspects the members before it takes the lock or a slot, so that it blocks no other job meanwhile. It can
	// take minutes until the members serve a certificate that the operator's Job accepts.
	facts, memberStatus, err := rc.snapshotManager(o).Inspect(ctx, o.rawCluster)
	if err != nil {
		return err
	}
	// The members may look ready although an alarm is on, because the operator updates their status only later.
	alarms := snapshots.AlarmsOf(memberStatus, o.members)
	if alarms.Corrupt {
		return fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(alarms.CorruptMember))
	}
	if alarms.NoSpace {
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum, "%s", o.state.Cluster.noSpaceMessage())
	}

	if err := rc.updateLineage(ctx, memberStatus.Revision); err != nil {
		return err
	}
	facts.Lineage = lineage.OfCluster(o.rawCluster)
	facts.AfterRestoreOf = rc.job.Annotations[backupsv1alpha1.MetadataAfterRestoreOf]

	key := snapshotKey(rc.job, o)
	if err := rc.reserveSlot(ctx, key, &o.state); err != nil {
		return err
	}
	if o.state.Queue.TransfersFull {
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, noTransferSlotMessage)
	}
	if o.state.slotsFull() {
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, o.state.Limits.MaxRunning)
	}
	if err := rc.acquireLock(ctx, rc.job, o); err != nil {
		rc.slots.release(key)
		return err
	}

	if rc.destination.Private {
		rc.startTransfer(ctx, facts)
	} else if err := rc.submitSnapshot(ctx, facts); err != nil {
		return rc.handleSubmitError(ctx, key, err)
	}
	// The Secrets have proved usable, so other jobs may reuse them without reading them again.
	o.secrets.Share()
	return nil
}

// submitSnapshot builds the job's EtcdSnapshot, and creates it.
func (rc *reconcileContext) submitSnapshot(ctx context.Context, facts backupstrategy.Facts) error {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job:         rc.job,
		Cluster:     rc.cluster.Name,
		Strategy:    rc.strategy.Name,
		Parameters:  rc.entry.Parameters,
		Destination: rc.destination,
		Facts:       facts,
	})
	if err != nil {
		return err
	}
	// If the job is deleted, the OrphanCleaner needs the snapshot and its class to find the object.
	snapshots.Hold(snapshot, rc.cluster)
	snapshot.Annotations[backupsv1alpha1.AnnotationBackupClass] = rc.job.Spec.BackupClassName
	return rc.snapshotManager(&rc.observation).Submit(ctx, rc.job, snapshot)
}

// handleSubmitError handles a failed creation of the snapshot. It releases the slot and the lock, but only if the
// snapshot does not exist.
//
// The EtcdSnapshot may exist despite the error, for example if the API server went down before it responded. The
// snapshot then runs, and the result is nil. If the check itself fails, the job keeps the slot and the lock.
func (rc *reconcileContext) handleSubmitError(ctx context.Context, key client.ObjectKey, submitErr error) error {
	exists, err := rc.ownsSnapshot(ctx, key)
	if err != nil {
		return errors.Join(submitErr, err)
	}
	if exists {
		return nil
	}

	// The job must not block others while it waits to try again. If releasing the lock fails, the job remains the
	// holder.
	rc.slots.release(key)
	releaseErr := rc.releaseLock(ctx, &rc.observation)
	return errors.Join(submitErr, releaseErr)
}

// ownsSnapshot asks the API server whether the snapshot exists and is controlled by the job.
func (rc *reconcileContext) ownsSnapshot(ctx context.Context, key client.ObjectKey) (bool, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	if err := rc.Uncached.Get(ctx, key, snapshot); err != nil {
		return false, wrapUnlessNotFound(err, "look for EtcdSnapshot %s", key)
	}
	return metav1.IsControlledBy(snapshot, rc.job), nil
}

// snapshotManager returns a Manager that reads through the observation's reader, and so reuses its Secrets.
// That reader caches nothing else, and uses no Secret that was read before the job was created.
func (r *Reconciler) snapshotManager(o *observation) snapshots.Manager {
	return snapshots.Manager{
		Client:             r.Client,
		Reader:             deps.Uncached{Reader: o.secrets},
		Etcd:               r.Etcd,
		Store:              r.Store,
		Kamaji:             r.Kamaji,
		StoreCA:            r.StoreCA,
		RepairCertificates: r.RepairCertificates,
		OwnTransfer:        o.destination.Private,
	}
}
