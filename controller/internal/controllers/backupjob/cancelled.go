package backupjob

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// orphanTimeout bounds the work on the objects of one namespace.
	orphanTimeout = 30 * time.Second
	// An object is looked at every orphanRetry, until orphanPatience has passed since its job has ended. That is long
	// enough for the next run of a daily Plan.
	orphanRetry    = 10 * time.Minute
	orphanPatience = 48 * time.Hour
)

var (
	errMayUpload     = errors.New("the snapshot has not ended yet")
	errNoNewerBackup = errors.New("the EtcdCluster has no newer Backup with all control planes of the snapshot")
)

// OrphanStore finds and deletes objects in S3.
type OrphanStore interface {
	Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error)
	Remove(ctx context.Context, namespace string, source location.Source) error
}

// OrphanCleaner deletes the object of a snapshot whose BackupJob has failed or was deleted before it created a Backup.
// The operator may have uploaded that snapshot nevertheless, and no retention would ever delete it.
//
// Such a snapshot gets a record before its EtcdSnapshot is deleted or released, so a restart loses nothing. A failed
// job writes that record itself. For a deleted job, reconcileAbandoned does.
//
// The object can be a complete snapshot, and the only one of its etcd or of a control plane. So it stays until a newer
// Backup has all of its control planes.
type OrphanCleaner struct {
	deps.Common
	Records CancelledRecords
	Sources location.Resolver
	Store   OrphanStore
}

// SetupWithManager watches EtcdSnapshots and the ConfigMaps with the records.
func (c *OrphanCleaner) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	return errors.Join(c.watchAbandoned(mgr, guard), c.watchRecords(mgr, guard))
}

// watchRecords adds the controller that deletes the objects. It needs a cache of its own, because the manager's cache
// selects other ConfigMaps.
func (c *OrphanCleaner) watchRecords(mgr ctrl.Manager, guard deps.Guard) error {
	records, err := cluster.New(mgr.GetConfig(), func(o *cluster.Options) {
		o.Scheme = mgr.GetScheme()
		o.HTTPClient = mgr.GetHTTPClient()
		o.Cache.DefaultNamespaces = map[string]cache.Config{c.Records.Namespace: {}}
		o.Cache.DefaultLabelSelector = labels.SelectorFromSet(labels.Set{recordkind.Label: recordKind})
	})
	if err != nil {
		return fmt.Errorf("set up the cache of cancelled snapshots: %w", err)
	}
	if err := mgr.Add(records); err != nil {
		return err
	}

	// A ConfigMap is requeued for as long as it exists. If an update also triggered a reconcile, every failed job would
	// repeat the checks of all earlier ones.
	created := predicate.Funcs{
		UpdateFunc: func(e event.UpdateEvent) bool { return e.ObjectOld.GetUID() != e.ObjectNew.GetUID() },
	}
	var configMap client.Object = &corev1.ConfigMap{}
	b := ctrl.NewControllerManagedBy(mgr).Named("cancelled-snapshots").
		WatchesRawSource(source.Kind(records.GetCache(), configMap, &handler.EnqueueRequestForObject{}, created))
	return ratelimit.Complete(b, controller.Options{}, c, guard)
}

// Reconcile works on the records of one tenant namespace. The request names their ConfigMap.
func (c *OrphanCleaner) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	records, err := c.Records.list(ctx, strings.TrimPrefix(req.Name, recordPrefix))
	if err != nil {
		return reconcile.Result{}, err
	}
	if len(records) == 0 {
		return reconcile.Result{}, nil
	}

	ctx = actionlog.WithCause(ctx, "a BackupJob has ended without a Backup")
	deadline := time.Now().Add(orphanTimeout)
	// The ConfigMap is requeued even if these records are all removed, because another one may be added meanwhile.
	requeueAfter := orphanRetry
	for _, record := range records {
		if graceLeft := record.CancelledAt.Add(snapshots.CancelGrace).Sub(c.Now()); graceLeft > 0 {
			requeueAfter = min(requeueAfter, graceLeft)
			continue
		}
		if err := c.settle(ctx, record, deadline); err != nil {
			return reconcile.Result{}, err
		}
	}
	return reconcile.Result{RequeueAfter: requeueAfter}, nil
}

// settle tries until the deadline to delete the object of a record. It removes the record if nothing is left to do, or
// if orphanPatience has passed.
func (c *OrphanCleaner) settle(ctx context.Context, record cancelledSnapshot, deadline time.Time) error {
	attemptCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := c.deleteOrphan(attemptCtx, record)
	if err == nil {
		return c.Records.remove(ctx, record)
	}

	log.FromContext(ctx).Info("a cancelled snapshot may have left its object in the bucket",
		"snapshot", record.Namespace+"/"+record.Name, "cause", err.Error())
	if c.Now().Sub(record.CancelledAt) < orphanPatience {
		return nil
	}
	c.warn(record, "the controller has stopped trying to delete the object of the cancelled snapshot "+record.Name+
		". If the snapshot was uploaded, its object stays in the bucket. Delete it when you no longer need it")
	return c.Records.remove(ctx, record)
}

// deleteOrphan deletes a snapshot's object, unless an EtcdSnapshot or a Backup still refers to it. It returns an error
// if the object has to be looked at again.
func (c *OrphanCleaner) deleteOrphan(ctx context.Context, record cancelledSnapshot) error {
	remains, err := c.completeSnapshotRemains(ctx, client.ObjectKey{Namespace: record.Namespace, Name: record.Name})
	if err != nil {
		return err
	}
	if remains {
		return nil
	}

	orphan, err := c.findOrphan(ctx, record)
	if err != nil {
		return err
	}
	if orphan == nil {
		return nil
	}
	// The check for deleting a Backup's object refuses a destination that tenants may share.
	object, err := c.Sources.Removable(ctx, orphan)
	if err != nil {
		return err
	}

	target := actionlog.S3Object(object.Bucket, object.Key)
	superseded, err := c.hasNewerBackup(ctx, record)
	if err != nil {
		return err
	}
	if !superseded {
		return errors.Join(fmt.Errorf("%s: %w", target, errNoNewerBackup), c.reportKept(ctx, record, target))
	}

	err = c.Store.Remove(ctx, record.Namespace, object)
	if errors.As(err, new(*store.HiddenError)) {
		actionlog.Log(ctx, actionlog.Delete, target, "hid the cancelled snapshot "+target, "versionsLeft", err.Error())
		return nil
	}
	if err != nil {
		return err
	}
	actionlog.Log(ctx, actionlog.Delete, target, "deleted the cancelled snapshot "+target)
	return nil
}

// findOrphan looks for the object of a snapshot that never got a Backup. It returns the Backup that the object would
// have, or nil if there is no such object.
func (c *OrphanCleaner) findOrphan(ctx context.Context, record cancelledSnapshot) (*backupsv1alpha1.Backup, error) {
	// A tenant may be able to write the EtcdSnapshot, so the location comes from the administrator's strategy.
	application := corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     record.Application,
	}
	request, err := c.Sources.BackupRequest(ctx, record.Class, record.Namespace, application)
	if err != nil {
		return nil, err
	}
	object := location.Snapshot(request.Destination, record.Name)

	unreferenced, err := snapshots.IsOrphan(ctx, c.Uncached, record.Namespace, object.Key)
	if err != nil {
		return nil, err
	}
	if !unreferenced {
		return nil, nil
	}
	exists, err := c.Store.Exists(ctx, record.Namespace, object, "")
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, nil
	}
	// Only a Backup gets a manifest. A user who deletes a Backup with kubectl expects its object to stay.
	hadBackup, err := c.Store.Exists(ctx, record.Namespace, object, backupstrategy.ManifestSuffix)
	if err != nil {
		return nil, err
	}
	if hadBackup {
		return nil, nil
	}

	request.Name = record.Name
	request.Snapshot = record.Name
	request.Artifact.URI = request.Destination.URI(record.Name)
	return backupstrategy.NewBackup(request)
}

// completeSnapshotRemains reports whether the EtcdSnapshot is complete, and stays with its failed job. It returns
// errMayUpload while the snapshot is about to be deleted, or it or its Pod has not ended.
func (c *OrphanCleaner) completeSnapshotRemains(ctx context.Context, key client.ObjectKey) (bool, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := c.Uncached.Get(ctx, key, snapshot)
	if client.IgnoreNotFound(err) != nil {
		return false, err
	}
	if exists := err == nil; exists {
		if isAbandoned(snapshot) || !snapshot.DeletionTimestamp.IsZero() {
			return false, errMayUpload
		}
		if snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete {
			return true, nil
		}
		if snapshot.Status.Phase != etcdv1alpha2.SnapshotFailed {
			return false, errMayUpload
		}
	}

	mayUpload, err := snapshots.Manager{Reader: c.Uncached}.MayUpload(ctx, key.Namespace, key.Name)
	if err != nil {
		return false, err
	}
	if mayUpload {
		return false, errMayUpload
	}
	return false, nil
}

// hasNewerBackup reports whether the snapshot's EtcdCluster has a usable Backup that was taken after the job had ended,
// and that has all control planes of the snapshot.
func (c *OrphanCleaner) hasNewerBackup(ctx context.Context, record cancelledSnapshot) (bool, error) {
	running, err := lineage.RunningCluster(ctx, c.Uncached, record.Namespace, record.Application)
	if err != nil {
		return false, err
	}
	// The Backups of a cluster that was created later may lack the snapshot's data.
	if running == nil || running.GetCreationTimestamp().After(record.RequestedAt) {
		return false, nil
	}

	var backups backupsv1alpha1.BackupList
	ofApplication := client.MatchingLabels{backupsv1alpha1.LabelApplication: record.Application}
	if err := c.Uncached.List(ctx, &backups, client.InNamespace(record.Namespace), ofApplication); err != nil {
		return false, fmt.Errorf("list Backups: %w", err)
	}
	for i := range backups.Items {
		backup := &backups.Items[i]
		newer := backup.Spec.TakenAt.Time.After(record.CancelledAt)
		sameLineage := lineage.OfBackup(backup, running) == lineage.OfCluster(running)
		if newer && sameLineage && deletionmark.CanReplaceOlder(backup) && record.isCoveredBy(backup) {
			return true, nil
		}
	}
	return false, nil
}

// reportKept names the object in one Event of its EtcdSnapshot.
func (c *OrphanCleaner) reportKept(ctx context.Context, record cancelledSnapshot, uri string) error {
	if record.Reported {
		return nil
	}
	lastAttempt := text.Time(record.CancelledAt.Add(orphanPatience))
	c.warn(record, fmt.Sprintf("the cancelled snapshot %s has no Backup. Its object is kept until the same "+
		"EtcdCluster has a newer Backup with all of the snapshot's control planes. "+
		"If there is none by %s, the object stays: delete it when you no longer need it", uri, lastAttempt))
	record.Reported = true
	return c.Records.replace(ctx, record)
}

// warn emits an Event for the EtcdSnapshot of a record, which need not exist any more.
func (c *OrphanCleaner) warn(record cancelledSnapshot, message string) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{
		Namespace: record.Namespace, Name: record.Name,
	}
	c.Events.Eventf(snapshot, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonSnapshotStored, "Backup",
		"%s", statemachine.EventNote(message))
}
