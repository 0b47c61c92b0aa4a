package backupjob

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// orphanTimeout bounds one attempt to delete an object.
	orphanTimeout = 30 * time.Second
	// A failed attempt is repeated every orphanRetry, until orphanPatience has passed since the job has ended.
	orphanRetry    = 10 * time.Minute
	orphanPatience = 24 * time.Hour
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
type OrphanCleaner struct {
	// Reader reads from the API server.
	Reader  client.Reader
	Sources location.Resolver
	Store   OrphanStore
	Now     func() time.Time
	// Wrap is optional middleware around the reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	cancelled sync.Map // cancelledJob by the namespace and name of its EtcdSnapshot
}

// cancelledJob is a job that has ended without a Backup.
type cancelledJob struct {
	spec      backupsv1alpha1.BackupJobSpec
	noticedAt time.Time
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
	c.cancelled.Store(snapshot, cancelledJob{spec: job.Spec, noticedAt: c.Now()})
	q.AddAfter(reconcile.Request{NamespacedName: snapshot}, snapshots.CancelGrace)
}

// Reconcile implements reconcile.Reconciler. The request names the EtcdSnapshot.
func (c *OrphanCleaner) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	value, _ := c.cancelled.Load(req.NamespacedName)
	job, found := value.(cancelledJob)
	if !found {
		return reconcile.Result{}, nil
	}

	if err := c.deleteOrphan(ctx, req.NamespacedName, job.spec); err != nil {
		log.FromContext(ctx).Info("a cancelled snapshot may have left its object in the bucket", "cause", err.Error())
		if c.Now().Sub(job.noticedAt) < orphanPatience {
			return reconcile.Result{RequeueAfter: orphanRetry}, nil
		}
	}
	c.cancelled.Delete(req.NamespacedName)
	return reconcile.Result{}, nil
}

// deleteOrphan deletes a snapshot's object, unless an EtcdSnapshot or a Backup still refers to it.
func (c *OrphanCleaner) deleteOrphan(
	ctx context.Context, snapshotKey client.ObjectKey, job backupsv1alpha1.BackupJobSpec,
) error {
	ctx, cancel := context.WithTimeout(ctx, orphanTimeout)
	defer cancel()
	namespace := snapshotKey.Namespace

	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := c.Reader.Get(ctx, snapshotKey, snapshot)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	notCancelled := err == nil && snapshot.Status.Phase != etcdv1alpha2.SnapshotFailed
	if notCancelled {
		return nil
	}

	// A tenant can write the EtcdSnapshot, so the location comes from the administrator's strategy.
	request, err := c.Sources.BackupRequest(ctx, job.BackupClassName, namespace, job.ApplicationRef)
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

	if err := c.Store.Remove(ctx, namespace, source); err != nil {
		return err
	}
	target := actionlog.S3Object(source.Bucket, source.Key)
	ctx = actionlog.WithCause(ctx, "its BackupJob has ended without a Backup")
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the cancelled snapshot "+target)
	return nil
}
