package backupjob

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// observeApplication reads the application and the EtcdCluster of the same name, and renders the destination.
func (r *Reconciler) observeApplication(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
	if !backupsv1alpha1.PossibleName(key.Name) {
		o.state.Application.Gone = true
		return nil
	}
	if err := r.observeCluster(ctx, key, o); err != nil {
		return err
	}
	application, err := r.application(ctx, job, key, o)
	if err != nil {
		return err
	}
	if application == nil {
		if o.cluster == nil {
			o.state.Application.Gone = true
			return nil
		}
		application = backupstrategy.Application(job.Spec.ApplicationRef, job.Namespace, nil)
	}
	o.destination, err = backupstrategy.Render(o.strategy.Spec.Template, application, o.entry.Parameters)
	if err != nil {
		o.state.Destination = &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonTemplateInvalid), Message: err.Error()}
	}
	return nil
}

func (r *Reconciler) observeCluster(ctx context.Context, key client.ObjectKey, o *observation) (err error) {
	if o.rawCluster, err = lineage.RunningCluster(ctx, r.Client, key.Namespace, key.Name); o.rawCluster == nil {
		return err
	}
	if o.cluster, err = etcdv1alpha2.ClusterOf(o.rawCluster); err == nil {
		o.state.Cluster = clusterFacts(o.cluster)
	}
	return err
}

// application returns the object that templates see. It is nil if there is none, or if the cluster exists and they need only names.
func (r *Reconciler) application(
	ctx context.Context, job *backupsv1alpha1.BackupJob, key client.ObjectKey, o *observation,
) (map[string]any, error) {
	if o.cluster != nil && location.NeedsOnlyNames(o.strategy) {
		return nil, nil
	}
	return location.Applications{Cached: r.Client, Reader: r.APIReader, Apps: r.apps, Flux: r.flux}.Get(ctx, job.Spec.ApplicationRef, key)
}

// lostReasons are the operator's reasons for an outage. Others, such as Paused or a pending seed member, are temporary.
var lostReasons = map[string]bool{
	etcdv1alpha2.ReasonQuorumLost: true, etcdv1alpha2.ReasonClusterUnreachable: true, etcdv1alpha2.ReasonBootstrapFailed: true,
}

func clusterFacts(c *etcdv1alpha2.EtcdCluster) ClusterFacts {
	f := ClusterFacts{Found: true, Deleting: !c.DeletionTimestamp.IsZero(), Replicas: ptr.Deref(c.Spec.Replicas, etcdv1alpha2.DefaultReplicas)}
	available := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	if available != nil && available.Status == metav1.ConditionFalse && lostReasons[available.Reason] {
		f.Lost, f.LostSince = available.Reason, available.LastTransitionTime.Time
	}
	return f
}

// observeMembers counts the ready voters among the members that the current cluster owns.
func (r *Reconciler) observeMembers(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	var list etcdv1alpha2.EtcdMemberList
	if err := r.List(ctx, &list, client.InNamespace(job.Namespace)); err != nil {
		return fmt.Errorf("list EtcdMembers of %s: %w", job.Namespace, err)
	}
	members := make([]quorum.Member, 0, len(list.Items))
	for i := range list.Items {
		m := &list.Items[i]
		ready := status.Find(m.Status.Conditions, etcdv1alpha2.ConditionReady)
		members = append(members, quorum.Member{
			Ready:   ready.Status == metav1.ConditionTrue,
			Since:   ready.LastTransitionTime.Time,
			Voter:   m.Status.IsVoter,
			Current: metav1.IsControlledBy(m, o.cluster) && m.DeletionTimestamp.IsZero(),
		})
	}
	o.state.Cluster.Quorum = quorum.Count(members)
	o.members = slices.DeleteFunc(list.Items, func(m etcdv1alpha2.EtcdMember) bool { return !metav1.IsControlledBy(&m, o.cluster) })
	if o.state.Cluster.Quorum.CanServe() {
		return nil
	}
	return r.observeOutage(ctx, o)
}

// observeOutage finds out why a cluster has no quorum.
func (r *Reconciler) observeOutage(ctx context.Context, o *observation) error {
	f, alarms := &o.state.Cluster, r.snapshotManager(o).Alarms(ctx, o.cluster, o.members)
	f.Full, f.Corrupt, f.CorruptMember = alarms.NoSpace, alarms.Corrupt, alarms.CorruptMember
	var list corev1.PodList
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: o.cluster.Name}
	if err := r.APIReader.List(ctx, &list, client.InNamespace(o.cluster.Namespace), ofCluster); err != nil {
		return fmt.Errorf("list the Pods of EtcdCluster %q: %w", o.cluster.Name, err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		isMember := slices.ContainsFunc(o.members, func(m etcdv1alpha2.EtcdMember) bool { return m.Name == pod.Name })
		if isMember && pods.Ended(pod) {
			f.EndedPods++
		}
	}
	return nil
}

// observeSnapshotSource checks whether the cluster of a slow snapshot can still serve it.
func (r *Reconciler) observeSnapshotSource(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	key := client.ObjectKey{Namespace: job.Namespace, Name: o.snapshot.Spec.ClusterRef.Name}
	if err := r.observeCluster(ctx, key, o); err != nil || o.cluster == nil {
		return err
	}
	return r.observeMembers(ctx, job, o)
}

// observeQueue counts the snapshots in progress and finds the job's position in the queue for the lock.
func (r *Reconciler) observeQueue(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	// Invalid parameters do not block a backup. The strategy's Ready condition reports them.
	if schedule, err := backupstrategy.ParseSchedule(o.entry.Parameters, nil); err == nil && schedule.MaxRunning > 0 {
		o.state.Limits.MaxPerStore, o.state.Queue.Store = schedule.MaxRunning, o.destination.Endpoint
	}
	if err := r.countSlots(ctx, snapshotKey(job, o), &o.state, false); err != nil {
		return err
	}
	return r.observeLock(ctx, job, o)
}

// snapshots returns the cached snapshots of BackupJobs: those in progress or recently finished. Callers must not modify them.
func (r *Reconciler) snapshots(ctx context.Context) ([]etcdv1alpha2.EtcdSnapshot, error) {
	var list etcdv1alpha2.EtcdSnapshotList
	if err := r.List(ctx, &list, client.HasLabels{backupsv1alpha1.LabelBackupJobNamespace}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list EtcdSnapshots: %w", err)
	}
	return list.Items, nil
}

func snapshotKey(job *backupsv1alpha1.BackupJob, o *observation) types.NamespacedName {
	return types.NamespacedName{Namespace: job.Namespace, Name: o.state.Snapshot.Name}
}

func inProgress(s *etcdv1alpha2.EtcdSnapshot) bool {
	return s.DeletionTimestamp.IsZero() && !finished(s)
}

func finished(s *etcdv1alpha2.EtcdSnapshot) bool {
	return s.Status.Phase == etcdv1alpha2.SnapshotComplete || s.Status.Phase == etcdv1alpha2.SnapshotFailed
}

// observeRootPassword checks the root password Secret of a cluster with spec.auth. Without it, the operator silently fails to enable
// authentication, which every snapshot waits for. If authentication is already enabled, the snapshot's Pod cannot start.
func observeRootPassword(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	auth := o.cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil {
		return nil
	}
	f := &o.state.Credentials
	f.Name, f.Purpose = auth.RootCredentialsSecretRef.Name, "the etcd root password (spec.auth of the EtcdCluster)"
	secret := &corev1.Secret{}
	if err := o.secrets.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: f.Name}, secret); err != nil {
		f.State = CredentialsMissing
		return ignoreNotFound(err, "read Secret %q", f.Name)
	}
	if len(secret.Data[corev1.BasicAuthPasswordKey]) == 0 {
		f.State, f.Message = CredentialsInvalid, "key "+corev1.BasicAuthPasswordKey+" is missing or empty: set it"
	}
	return nil
}
