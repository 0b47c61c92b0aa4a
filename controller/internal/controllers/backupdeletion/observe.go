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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups;backupjobs,verbs=get;list;watch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// reconcileContext is what the actions of one reconcile work on.
type reconcileContext struct {
	*Reconciler
	backup  *backupsv1alpha1.Backup
	cluster *unstructured.Unstructured // nil if the application has none
	source  location.Source
	hidden  *store.HiddenError
}

// observe reads from the API server, because it is the last check before a deletion.
func (r *Reconciler) observe(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, backup: b}
	s := Observed{Marked: backupsv1alpha1.ToRemove(b) && b.DeletionTimestamp.IsZero() && backupstrategy.HoldsSnapshot(b)}
	if !s.Marked {
		return s, p, nil
	}
	namespace := &corev1.Namespace{}
	if err := r.Reader.Get(ctx, types.NamespacedName{Name: b.Namespace}, namespace); err != nil {
		return s, p, fmt.Errorf("read Namespace %q: %w", b.Namespace, err)
	}
	s.Marked = namespace.DeletionTimestamp.IsZero() // deleting a namespace keeps the objects in S3
	source, err := r.Sources.Removable(ctx, b)
	if fault.ClassOf(err) == fault.Terminal {
		s.LocationError, s.Reason = err.Error(), fault.ReasonOf(err, backupsv1alpha1.ReasonDestinationMismatch)
	} else if err != nil {
		return s, p, err
	}
	p.source = source
	if p.cluster, err = lineage.RunningCluster(ctx, r.Reader, b.Namespace, b.Spec.ApplicationRef.Name); err != nil {
		return s, p, err
	}
	if s.NeededBy, err = p.neededBy(ctx); err != nil {
		return s, p, err
	}
	if s.CancelCause, err = p.checkSuccessor(ctx); err != nil || s.LocationError != "" {
		return s, p, err
	}
	s.SharedWith, err = p.sharedWith(ctx)
	return s, p, err
}

// neededBy returns a restore or an audit that may still read the object, or a cluster that bootstraps from it.
func (p *reconcileContext) neededBy(ctx context.Context) (string, error) {
	var jobs backupsv1alpha1.RestoreJobList
	if err := p.Reader.List(ctx, &jobs, client.InNamespace(p.backup.Namespace)); err != nil {
		return "", fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range jobs.Items {
		if j := &jobs.Items[i]; deletionmark.RestoreInProgress(j) && deletionmark.RestoreUses(j, p.backup) {
			return fmt.Sprintf("RestoreJob %q", j.Name), nil
		}
	}
	if p.cluster != nil && p.source.Key != "" && clusterspec.PendingBootstrapKey(p.cluster) == p.source.Key {
		return fmt.Sprintf("EtcdCluster %q", p.cluster.GetName()), nil
	}
	return p.neededByLog(ctx)
}

// checkSuccessor returns why retention's mark is no longer valid. The newer Backup may since have been deleted or found broken.
func (p *reconcileContext) checkSuccessor(ctx context.Context) (string, error) {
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
		return fmt.Sprintf("the newer Backup %q no longer exists", name), nil
	case err != nil:
		return "", fmt.Errorf("read Backup %q: %w", name, err)
	case !deletionmark.CanReplaceOlder(newer) || newer.Name == p.backup.Name ||
		newer.Spec.ApplicationRef.Name != p.backup.Spec.ApplicationRef.Name:
		return fmt.Sprintf("the newer Backup %q is not a usable replacement", name), nil
	}
	return p.exempt(ctx, newer)
}

// exempt returns why the Backup is exempt from retention. Its mark may be outdated, or come from a release without lineages.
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
	return fmt.Sprintf("the newer Backup %q belongs to another lineage, and lineage %s has not been released", newer.Name, own), nil
}

// sharedWith returns another unmarked Backup of the same object, such as one created manually. Two Backups that are named after their jobs
// never share an object, because the key contains the job's UID, so those are not read.
func (p *reconcileContext) sharedWith(ctx context.Context) (string, error) {
	kind := backupsv1alpha1.GroupVersion.WithKind("Backup")
	backups, err := apis.CachedMetadata(ctx, p.Metadata, kind, client.InNamespace(p.backup.Namespace))
	if err != nil {
		return "", err
	}
	ownObject := func(o metav1.Object) bool { return o.GetLabels()[backupsv1alpha1.LabelBackupJobName] == o.GetName() }
	for i := range backups {
		o := &backups[i]
		if o.Name == p.backup.Name || backupsv1alpha1.ToRemove(o) || ownObject(o) && ownObject(p.backup) {
			continue
		}
		other := &backupsv1alpha1.Backup{}
		err := p.Reader.Get(ctx, client.ObjectKeyFromObject(o), other)
		if client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("read Backup %q: %w", o.Name, err)
		}
		if object, invalid := backupstrategy.RestoreSource(other); err == nil && invalid == nil &&
			object.Bucket == p.source.Bucket && object.Key == p.source.Key {
			return other.Name, nil
		}
	}
	return "", nil
}
