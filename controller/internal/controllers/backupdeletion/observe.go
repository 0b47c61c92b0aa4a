package backupdeletion

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups;backupjobs,verbs=get;list;watch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// reconcileContext is one look at a marked Backup.
type reconcileContext struct {
	*Reconciler
	backup  *backupsv1alpha1.Backup
	cluster *unstructured.Unstructured // nil if the application has none
	place   location.Source
	hidden  *store.HiddenError
}

// observe reads from the API server: what it finds is the last look before a deletion.
func (r *Reconciler) observe(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, backup: b}
	s := Observed{Marked: backupsv1alpha1.ToRemove(b) && b.DeletionTimestamp.IsZero() && backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef)}
	if !s.Marked {
		return s, p, nil
	}
	namespace := &corev1.Namespace{}
	if err := r.Reader.Get(ctx, types.NamespacedName{Name: b.Namespace}, namespace); err != nil {
		return s, p, fmt.Errorf("read Namespace %q: %w", b.Namespace, err)
	}
	s.Marked = namespace.DeletionTimestamp.IsZero() // what goes with its namespace leaves its object
	place, err := r.Sources.Removable(ctx, b)
	if fault.ClassOf(err) == fault.Terminal {
		s.Place, s.Reason = err.Error(), fault.ReasonOf(err, backupsv1alpha1.ReasonDestinationMismatch)
	} else if err != nil {
		return s, p, err
	}
	p.place = place
	if p.cluster, err = lineage.RunningCluster(ctx, r.Reader, b.Namespace, b.Spec.ApplicationRef.Name); err != nil {
		return s, p, err
	}
	if s.NeededBy, err = p.neededBy(ctx); err != nil {
		return s, p, err
	}
	if s.Lost, err = p.successor(ctx); err != nil || s.Place != "" {
		return s, p, err
	}
	s.Shared, err = p.shared(ctx)
	return s, p, err
}

// neededBy finds a restore that may still read the object, or a cluster that starts from it.
func (p *reconcileContext) neededBy(ctx context.Context) (string, error) {
	var jobs backupsv1alpha1.RestoreJobList
	if err := p.Reader.List(ctx, &jobs, client.InNamespace(p.backup.Namespace)); err != nil {
		return "", fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range jobs.Items {
		if j := &jobs.Items[i]; deletionmark.AtWork(j) && deletionmark.Of(j, p.backup) {
			return fmt.Sprintf("RestoreJob %q", j.Name), nil
		}
	}
	if p.cluster != nil && p.place.Key != "" && clusterspec.StartsFrom(p.cluster) == p.place.Key {
		return fmt.Sprintf("EtcdCluster %q", p.cluster.GetName()), nil
	}
	return "", nil
}

// successor looks again at the newer Backup for whose sake this one may go. It may have been found broken since, or have gone itself.
func (p *reconcileContext) successor(ctx context.Context) (string, error) {
	name := p.backup.Annotations[backupsv1alpha1.AnnotationSuccessor]
	if p.backup.Annotations[backupsv1alpha1.AnnotationRemoveBy] == "" {
		return "", nil
	}
	newer := &backupsv1alpha1.Backup{}
	if !backupsv1alpha1.PossibleName(name) {
		return "its mark names no newer Backup", nil
	}
	err := p.Reader.Get(ctx, types.NamespacedName{Namespace: p.backup.Namespace, Name: name}, newer)
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Sprintf("Backup %q is gone, for whose sake it was to go", name), nil
	case err != nil:
		return "", fmt.Errorf("read Backup %q: %w", name, err)
	case !deletionmark.Displaces(newer) || newer.Name == p.backup.Name || newer.Spec.ApplicationRef.Name != p.backup.Spec.ApplicationRef.Name:
		return fmt.Sprintf("Backup %q is no good, for whose sake it was to go", name), nil
	}
	return p.exempt(ctx, newer)
}

// exempt returns why a rule's mark must not be carried out. The mark may be outdated, or come from a release that knew no lineages.
func (p *reconcileContext) exempt(ctx context.Context, newer *backupsv1alpha1.Backup) (string, error) {
	if backupsv1alpha1.IsImported(p.backup) {
		return "it was imported and has not been adopted", nil
	}
	own := lineage.OfBackup(p.backup, p.cluster)
	if own == lineage.OfBackup(newer, p.cluster) {
		return "", nil
	}
	var plans backupsv1alpha1.PlanList
	if err := p.Reader.List(ctx, &plans, client.InNamespace(p.backup.Namespace)); err != nil {
		return "", fmt.Errorf("list Plans: %w", err)
	}
	if lineage.Released(plans.Items, p.backup.Spec.ApplicationRef.Name, own) {
		return "", nil
	}
	return fmt.Sprintf("the newer Backup %q is of another lineage, and lineage %s has not been released", newer.Name, own), nil
}

// shared finds another Backup that stays and means the same object, as one that somebody wrote anew does. A Backup that bears the name of its job has an object of its own,
// as that has the job's UID in its key: only the others are read.
func (p *reconcileContext) shared(ctx context.Context) (string, error) {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("BackupList"))
	if err := p.Metadata.List(ctx, list, client.InNamespace(p.backup.Namespace), client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return "", fmt.Errorf("list Backups: %w", err)
	}
	ownObject := func(o metav1.Object) bool { return o.GetLabels()[backupsv1alpha1.LabelBackupJobName] == o.GetName() }
	for i := range list.Items {
		o := &list.Items[i]
		if o.Name == p.backup.Name || backupsv1alpha1.ToRemove(o) || ownObject(o) && ownObject(p.backup) {
			continue
		}
		other := &backupsv1alpha1.Backup{}
		err := p.Reader.Get(ctx, client.ObjectKeyFromObject(o), other)
		if client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("read Backup %q: %w", o.Name, err)
		}
		if object, unread := backupstrategy.RestoreSource(other); err == nil && unread == nil && object.Bucket == p.place.Bucket && object.Key == p.place.Key {
			return other.Name, nil
		}
	}
	return "", nil
}

func (p *reconcileContext) takeBack(ctx context.Context) error {
	return deletionmark.Write(ctx, p.Client, client.ObjectKeyFromObject(p.backup), p.backup.ResourceVersion, deletionmark.None())
}

// forget deletes the BackupJob that has made the Backup, which takes its EtcdSnapshot along, and then the Backup.
func (p *reconcileContext) forget(ctx context.Context) error {
	job := &backupsv1alpha1.BackupJob{}
	err := p.Reader.Get(ctx, client.ObjectKeyFromObject(p.backup), job)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read BackupJob %q: %w", p.backup.Name, err)
	}
	made := err == nil && job.Status.Phase.Terminal() && backupstrategy.SnapshotName(job) == p.backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
	if made {
		if err := p.delete(ctx, job); err != nil {
			return err
		}
	}
	return p.delete(ctx, p.backup)
}

func (p *reconcileContext) delete(ctx context.Context, o client.Object) error {
	uid := o.GetUID()
	err := p.Delete(ctx, o, client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete %T %q: %w", o, o.GetName(), err)
	}
	return nil
}
