package backupjob

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// orphanTimeout bounds one attempt to delete an object.
	orphanTimeout = 30 * time.Second
	// An object is looked at every orphanRetry, until orphanPatience has passed since its job has ended. That is long
	// enough for the next run of a daily Plan.
	orphanRetry    = 10 * time.Minute
	orphanPatience = 48 * time.Hour
)

var (
	errMayUpload     = errors.New("the snapshot has not ended yet")
	errNoNewerBackup = errors.New("the etcd has no newer Backup")
)

// OrphanStore finds and deletes objects in S3.
type OrphanStore interface {
	Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error)
	Remove(ctx context.Context, namespace string, source location.Source) error
}

// OrphanCleaner deletes the object of a snapshot whose BackupJob has failed or was deleted before it created a Backup.
// The operator may have uploaded that snapshot nevertheless, and no retention would ever delete it.
//
// A BackupJob has no finalizer, so the cleaner remembers such jobs in memory. After a restart, it finds only the failed
// jobs that are still cached.
//
// Such an object can be a complete snapshot, and the only one of its etcd. So it stays until a newer Backup exists.
type OrphanCleaner struct {
	// Reader reads from the API server.
	Reader  client.Reader
	Sources location.Resolver
	Store   OrphanStore
	Events  events.EventRecorder
	Now     func() time.Time
	// Wrap is optional middleware around the reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	cancelled sync.Map // cancelledJob by the namespace and name of its EtcdSnapshot
}

// cancelledJob is a job that has ended without a Backup.
type cancelledJob struct {
	*backupsv1alpha1.BackupJob
	// noticedAt is when the cleaner learned that the job has ended. The snapshot's data is older than that.
	noticedAt time.Time
	// reported means that an Event has named the object.
	reported bool
}

type requestQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager watches BackupJobs.
func (c *OrphanCleaner) SetupWithManager(mgr ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("cancelled-snapshots").
		Watches(&backupsv1alpha1.BackupJob{}, c.jobHandler())
	return ratelimit.Complete(b, controller.Options{}, c, c.Wrap)
}

// jobHandler notes the jobs that have failed, and those that are deleted while they run.
func (c *OrphanCleaner) jobHandler() handler.Funcs {
	hasFailed := func(job client.Object) bool {
		return job.(*backupsv1alpha1.BackupJob).Status.Phase == backupsv1alpha1.BackupJobFailed
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q requestQueue) {
			if hasFailed(e.Object) {
				c.note(e.Object, q)
			}
		},
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q requestQueue) {
			if hasFailed(e.ObjectNew) && !hasFailed(e.ObjectOld) {
				c.note(e.ObjectNew, q)
			}
		},
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q requestQueue) {
			// If the watch has missed the deletion, the job may have succeeded since it was last seen.
			if !hasFailed(e.Object) && !e.DeleteStateUnknown {
				c.note(e.Object, q)
			}
		},
	}
}

// note enqueues a job whose snapshot was requested but not recorded, for when the snapshot's Pod has ended.
func (c *OrphanCleaner) note(object client.Object, q requestQueue) {
	job := object.(*backupsv1alpha1.BackupJob)
	unrecorded := meta.IsStatusConditionFalse(job.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored)
	if !unrecorded || !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return
	}
	snapshot := client.ObjectKey{Namespace: job.Namespace, Name: backupstrategy.SnapshotName(job)}
	c.cancelled.Store(snapshot, &cancelledJob{BackupJob: job.DeepCopy(), noticedAt: c.Now()})
	q.AddAfter(reconcile.Request{NamespacedName: snapshot}, snapshots.CancelGrace)
}

// Reconcile implements reconcile.Reconciler. The request names the EtcdSnapshot.
func (c *OrphanCleaner) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	value, _ := c.cancelled.Load(req.NamespacedName)
	job, found := value.(*cancelledJob)
	if !found {
		return reconcile.Result{}, nil
	}

	if err := c.deleteOrphan(ctx, req.NamespacedName, job); err != nil {
		log.FromContext(ctx).Info("a cancelled snapshot may have left its object in the bucket", "cause", err.Error())
		if c.Now().Sub(job.noticedAt) < orphanPatience {
			return reconcile.Result{RequeueAfter: orphanRetry}, nil
		}
	}
	c.cancelled.Delete(req.NamespacedName)
	return reconcile.Result{}, nil
}

// deleteOrphan deletes a snapshot's object, unless an EtcdSnapshot or a Backup still refers to it. It returns an error
// if the object has to be looked at again.
func (c *OrphanCleaner) deleteOrphan(ctx context.Context, snapshotKey client.ObjectKey, job *cancelledJob) error {
	ctx, cancel := context.WithTimeout(ctx, orphanTimeout)
	defer cancel()
	namespace := snapshotKey.Namespace

	remains, err := c.completeSnapshotRemains(ctx, snapshotKey)
	if err != nil {
		return err
	}
	if remains {
		return nil
	}

	// A tenant can write the EtcdSnapshot, so the location comes from the administrator's strategy.
	request, err := c.Sources.BackupRequest(ctx, job.Spec.BackupClassName, namespace, job.Spec.ApplicationRef)
	if err != nil {
		return err
	}
	source := location.Source{S3Object: request.Destination.Object(request.Destination.ObjectKey(snapshotKey.Name))}

	orphan, err := snapshots.IsOrphan(ctx, c.Reader, namespace, source.Key)
	if err != nil {
		return err
	}
	if !orphan {
		return nil
	}
	exists, err := c.Store.Exists(ctx, namespace, source, "")
	if err != nil {
		return err
	}
	if !exists {
		return nil
	}

	target := actionlog.S3Object(source.Bucket, source.Key)
	superseded, err := c.hasNewerBackup(ctx, job)
	if err != nil {
		return err
	}
	if !superseded {
		c.reportKept(job, target)
		return errNoNewerBackup
	}

	if err := c.Store.Remove(ctx, namespace, source); err != nil {
		return err
	}
	ctx = actionlog.WithCause(ctx, "its BackupJob has ended without a Backup")
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the cancelled snapshot "+target)
	return nil
}

// completeSnapshotRemains reports whether the EtcdSnapshot is complete, and is not being deleted. It returns
// errMayUpload while the snapshot or its Pod has not ended.
func (c *OrphanCleaner) completeSnapshotRemains(ctx context.Context, key client.ObjectKey) (bool, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := c.Reader.Get(ctx, key, snapshot)
	if client.IgnoreNotFound(err) != nil {
		return false, err
	}
	if exists := err == nil; exists {
		if !snapshot.DeletionTimestamp.IsZero() {
			return false, errMayUpload
		}
		if snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete {
			return true, nil
		}
		if snapshot.Status.Phase != etcdv1alpha2.SnapshotFailed {
			return false, errMayUpload
		}
	}

	mayUpload, err := snapshots.Manager{Reader: c.Reader}.MayUpload(ctx, key.Namespace, key.Name)
	if err != nil {
		return false, err
	}
	if mayUpload {
		return false, errMayUpload
	}
	return false, nil
}

// hasNewerBackup reports whether the job's EtcdCluster has a usable Backup that was taken after the job had ended.
func (c *OrphanCleaner) hasNewerBackup(ctx context.Context, job *cancelledJob) (bool, error) {
	application := job.Spec.ApplicationRef.Name
	cluster, err := lineage.RunningCluster(ctx, c.Reader, job.Namespace, application)
	if err != nil {
		return false, err
	}
	// The Backups of a cluster that was created later may lack the snapshot's data.
	if cluster == nil || cluster.GetCreationTimestamp().After(job.CreationTimestamp.Time) {
		return false, nil
	}

	endedAt := job.noticedAt
	if job.Status.CompletedAt != nil {
		endedAt = job.Status.CompletedAt.Time
	}
	var backups backupsv1alpha1.BackupList
	ofApplication := client.MatchingLabels{backupsv1alpha1.LabelApplication: application}
	if err := c.Reader.List(ctx, &backups, client.InNamespace(job.Namespace), ofApplication); err != nil {
		return false, fmt.Errorf("list Backups: %w", err)
	}
	for i := range backups.Items {
		backup := &backups.Items[i]
		newer := backup.Spec.TakenAt.Time.After(endedAt)
		sameLineage := lineage.OfBackup(backup, cluster) == lineage.OfCluster(cluster)
		if newer && sameLineage && deletionmark.CanReplaceOlder(backup) {
			return true, nil
		}
	}
	return false, nil
}

// reportKept names the object in one Event.
func (c *OrphanCleaner) reportKept(job *cancelledJob, uri string) {
	if job.reported {
		return
	}
	job.reported = true
	c.Events.Eventf(job.BackupJob, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonSnapshotStored, "Backup",
		"the snapshot %s has no Backup, and is kept because the etcd has no newer Backup. "+
			"It is deleted if there is one within %d hours. Otherwise, delete it when you no longer need it",
		uri, int(orphanPatience.Hours()))
}
