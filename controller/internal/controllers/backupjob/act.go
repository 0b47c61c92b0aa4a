package backupjob

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs/finalizers,verbs=update

// createSnapshot asks for the snapshot under the lock. What the members say comes first, as it may take minutes until they would let the operator's Job in.
func (p *reconcileContext) createSnapshot(ctx context.Context) error {
	r, job, o := p.Reconciler, p.job, &p.observation
	facts, answer, err := r.maker(o).Inspect(ctx, o.whole)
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
	ok, err := r.reserve(ctx, key, o)
	switch {
	case err != nil:
		return err
	case !ok:
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, o.seen.Limits.MaxRunning)
	}
	if err := r.takeLock(ctx, job, o); err != nil {
		r.release(key, o)
		return err
	}
	if err = r.submitSnapshot(ctx, job, o, facts); err == nil {
		o.secrets.Share()
		return nil
	}
	switch there, unknown := r.submitted(ctx, job, key); {
	case there:
		return nil
	case unknown != nil:
		return errors.Join(err, unknown)
	}
	r.release(key, o)
	// Whatever the run waits for now, nobody has to wait for it. Where this fails, the run goes on under the lock.
	return errors.Join(err, r.unlock(ctx, o))
}

// submitted tells that the snapshot is there all the same: an API server that goes down may have stored it and not answered. It runs, and needs the lock, which
// stays as long as that is not known.
func (r *Reconciler) submitted(ctx context.Context, job *backupsv1alpha1.BackupJob, key client.ObjectKey) (bool, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	if err := r.APIReader.Get(ctx, key, snapshot); err != nil {
		return false, ignoreNotFound(err, "look for EtcdSnapshot %s", key)
	}
	return metav1.IsControlledBy(snapshot, job), nil
}

func (r *Reconciler) submitSnapshot(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation, facts backupstrategy.Facts) error {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job: job, Cluster: o.cluster.Name, Strategy: o.strategy.Name, Parameters: o.row.Parameters, Destination: o.destination, Facts: facts,
	})
	if err != nil {
		return err
	}
	return r.maker(o).Submit(ctx, job, snapshot)
}

func (p *reconcileContext) deleteSnapshot(ctx context.Context) error {
	err := p.Delete(ctx, p.snapshot, client.Preconditions{UID: &p.snapshot.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	return client.IgnoreNotFound(err)
}

// keepSnapshot makes the Backup of a complete snapshot, or gives it its status.
func (p *reconcileContext) keepSnapshot(ctx context.Context) error {
	request, err := backupstrategy.BackupOf(p.job, p.snapshot)
	if err != nil {
		return err
	}
	return p.maker(&p.observation).Keep(ctx, request)
}

func (r *Reconciler) maker(o *observation) snapshots.Maker {
	return snapshots.Maker{Client: r.Client, Reader: o.secrets, Etcd: r.Etcd, Store: r.Store, MendCertificates: r.MendCertificates}
}
