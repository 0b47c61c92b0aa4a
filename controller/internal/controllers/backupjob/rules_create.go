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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/finalizers,verbs=update

// createRules check the cluster, the credentials and the queue. If none of them blocks the job, the last one creates the snapshot.
var createRules = []rule{
	statemachine.On("AwaitCluster", func(s Observed) bool { return !s.Cluster.Found }, func(s Observed) Decision {
		return decide.Wait(0, backupsv1alpha1.ReasonClusterNotFound,
			"EtcdCluster %q does not exist: waiting until the application is installed", s.Application.Name).With(StageResolved)
	}),
	statemachine.On("ClusterDeleting", func(s Observed) bool { return s.Cluster.Deleting }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonClusterDeleting, "EtcdCluster %q is being deleted", s.Application.Name).With(StageResolved)
	}),
	// A scheduled run must not raise an alert: the data cannot have changed.
	statemachine.On("SkipScaledToZero", func(s Observed) bool { return s.Cluster.Replicas == 0 && s.Job.FromPlan }, func(s Observed) Decision {
		return decide.Succeed(backupsv1alpha1.ReasonClusterParked,
			"skipped without a Backup: EtcdCluster %q is scaled to zero (spec.replicas is 0)", s.Application.Name).With(StageResolved)
	}),
	statemachine.On("ScaledToZero", func(s Observed) bool { return s.Cluster.Replicas == 0 }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonClusterParked,
			"EtcdCluster %q has spec.replicas 0, so no member can provide a snapshot: scale it up first", s.Application.Name).With(StageResolved)
	}),
	statemachine.On("CorruptAlarm", func(s Observed) bool { return s.Cluster.Corrupt }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember)).With(StageResolved)
	}),
	statemachine.On("QuorumLost", func(s Observed) bool { return !s.Cluster.Quorum.CanServe() && s.quorumLost() }, func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonQuorumLost,
			"EtcdCluster %q has no quorum (%s): %s", s.Application.Name, s.Cluster.Lost, s.Cluster.describeOutage()).With(StageResolved)
	}),
	statemachine.On("AwaitQuorum", func(s Observed) bool { return !s.Cluster.Quorum.CanServe() }, func(s Observed) Decision {
		requeueAfter := recheck
		if s.Cluster.Lost != "" {
			requeueAfter = s.Cluster.LostSince.Add(s.Limits.QuorumGrace).Sub(s.Now)
		}
		return decide.Wait(requeueAfter, backupsv1alpha1.ReasonWaitingForQuorum, "%s", s.unavailableMessage()).With(StageResolved)
	}),
	statemachine.On("AwaitCredentials", credentialsAre(CredentialsMissing), func(s Observed) Decision {
		d := decide.Wait(recheckCredentials, backupsv1alpha1.ReasonWaitingForCredentials,
			"Secret %q with %s does not exist in this namespace", s.Credentials.Name, s.Credentials.Purpose)
		if s.Credentials.Message != "" {
			d.Message += ": " + s.Credentials.Message
		}
		return d.With(StageResolved)
	}),
	statemachine.On("CredentialsInvalid", credentialsAre(CredentialsInvalid), func(s Observed) Decision {
		return decide.Fail(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %q with %s: %s", s.Credentials.Name, s.Credentials.Purpose, s.Credentials.Message).With(StageResolved)
	}),
	statemachine.On("AwaitLock", func(s Observed) bool { return s.Queue.Ahead != "" }, func(s Observed) Decision {
		return awaitLock(s, recheck).With(StageResolved)
	}),
	statemachine.On("NoSlot", func(s Observed) bool { return s.Queue.Running >= s.Limits.MaxRunning }, func(s Observed) Decision {
		return decide.Wait(recheck, backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, s.Limits.MaxRunning).With(StageResolved)
	}),
	statemachine.On("StoreBusy", Observed.storeFull, func(s Observed) Decision {
		return decide.Wait(recheck, backupsv1alpha1.ReasonWaitingForSlot,
			"waiting for other snapshots: the class allows at most %d at a time to %s", s.Limits.MaxPerStore, s.Queue.Store).With(StageResolved)
	}),
	statemachine.On("CreateSnapshot", credentialsAre(CredentialsUsable), func(s Observed) Decision {
		return decide.Do(action{Name: "CreateSnapshot", Do: (*reconcileContext).createSnapshot},
			backupsv1alpha1.ReasonSnapshotRunning, runningMessage, s.Snapshot.Name).Requeue(s.Limits.SlowAfter).With(StageSnapshot)
	}),
}

func credentialsAre(state CredentialsState) func(Observed) bool {
	return func(s Observed) bool { return s.Credentials.State == state }
}

const (
	// noSlotMessage omits the current count, because each change of it would be written to all waiting jobs.
	noSlotMessage  = "waiting for other snapshots: at most %d run at once"
	noSpaceMessage = "The database is full (alarm NOSPACE), so no member is ready to provide a snapshot. " +
		"Raise spec.options.quotaBackendBytes of the EtcdCluster (chart value quotaBackendBytes)"
)

func (s Observed) unavailableMessage() string {
	return fmt.Sprintf("EtcdCluster %q is unavailable: %s", s.Application.Name, s.Cluster.describeOutage())
}

// describeOutage returns the number of ready voters and, if it is known, the cause.
func (f ClusterFacts) describeOutage() string {
	message := fmt.Sprintf("%d of %s %s ready, %d %s needed", f.Quorum.ReadyVoters, text.Count(f.Quorum.Voters, "voter"),
		text.Form(f.Quorum.Voters, "is", "are"), f.Quorum.Needed, text.Form(f.Quorum.Needed, "is", "are"))
	if f.Full {
		message += ". " + noSpaceMessage
	}
	if f.EndedPods > 0 {
		message += fmt.Sprintf(". %s ended, as after a node shutdown; the volumes are intact. The backup continues when the Pods are recreated: "+
			"delete them if the controller does not", text.Count(f.EndedPods, "member Pod"))
	}
	return message
}

// corruptMessage explains why no snapshot is taken: it would count as a success, and displace the Backups that a restore accepts.
func corruptMessage(member string) string {
	remedy := "Restore a Backup from before the alarm"
	if member != "" {
		remedy = "Create an EtcdOpsRequest of type ReplaceMember with spec.member: " + member
	}
	return "etcd's CORRUPT alarm is on: members hold different data, and a restore would refuse their snapshot. " + remedy +
		"; or, if you know that the data is correct, run etcdctl alarm disarm. Then create another BackupJob"
}

// createSnapshot acquires the lock and creates the snapshot. It inspects the members first, without the lock, because it can take minutes
// until they accept the operator's Job.
func (p *reconcileContext) createSnapshot(ctx context.Context) error {
	r, job, o := p.Reconciler, p.job, &p.observation
	facts, answer, err := r.snapshotManager(o).Inspect(ctx, o.rawCluster)
	if err != nil {
		return err
	}
	// The operator's status of the members lags behind an alarm.
	switch alarms := snapshots.AlarmsOf(answer, o.members); {
	case alarms.Corrupt:
		return fault.Terminalf(backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(alarms.CorruptMember))
	case alarms.NoSpace:
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum, "%s", noSpaceMessage)
	}
	key := snapshotKey(job, o)
	switch err := r.countSlots(ctx, key, &o.state, true); {
	case err != nil:
		return err
	case o.state.slotsFull():
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, o.state.Limits.MaxRunning)
	}
	if err := r.acquireLock(ctx, job, o); err != nil {
		r.slots.release(key)
		return err
	}
	if err = r.submitSnapshot(ctx, job, o, facts); err == nil {
		o.secrets.Share()
		return nil
	}
	switch exists, readErr := r.snapshotExists(ctx, job, key); {
	case exists:
		return nil
	case readErr != nil:
		return errors.Join(err, readErr)
	}
	r.slots.release(key)
	// Do not block others while this job waits. If releasing fails, the job continues with the lock.
	return errors.Join(err, r.releaseLock(ctx, o))
}

// snapshotExists reports whether a failed create stored the snapshot anyway, as when the API server goes down before it responds. Such a
// snapshot runs, so the lock is kept until the answer is known.
func (r *Reconciler) snapshotExists(ctx context.Context, job *backupsv1alpha1.BackupJob, key client.ObjectKey) (bool, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	if err := r.APIReader.Get(ctx, key, snapshot); err != nil {
		return false, ignoreNotFound(err, "look for EtcdSnapshot %s", key)
	}
	return metav1.IsControlledBy(snapshot, job), nil
}

func (r *Reconciler) submitSnapshot(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation, facts backupstrategy.Facts) error {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job: job, Cluster: o.cluster.Name, Strategy: o.strategy.Name, Parameters: o.entry.Parameters, Destination: o.destination, Facts: facts,
	})
	if err != nil {
		return err
	}
	return r.snapshotManager(o).Submit(ctx, job, snapshot)
}

func (r *Reconciler) snapshotManager(o *observation) snapshots.Manager {
	return snapshots.Manager{
		Client: r.Client, Reader: o.secrets, Etcd: r.Etcd, Store: r.Store, StoreCA: r.StoreCA, RepairCertificates: r.RepairCertificates,
	}
}
