package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;create;patch;delete

var backupKind = backupsv1alpha1.GroupVersion.WithKind("Backup")

const bySourceNamespace = "sourceNamespace"

func sourceNamespace(o client.Object) []string {
	return strings.Fields(o.GetLabels()[backupsv1alpha1.LabelSourceNamespace])
}

func etcdNamespaceOf(_ context.Context, o client.Object) []reconcile.Request {
	namespace := cmp.Or(o.GetLabels()[backupsv1alpha1.LabelSourceNamespace], o.GetNamespace())
	return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: namespace}}}
}

// newReference returns an application's Backup for a source.
func newReference(a application, source *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	return referenceTo(a, assessment.DescribeSource(source))
}

func referenceTo(a application, source assessment.SourceBackup) *backupsv1alpha1.Backup {
	b := &backupsv1alpha1.Backup{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: a.Namespace,
			Name:      fmt.Sprintf("%s-%s-%.4s", a.Name, source.TakenAt.UTC().Format("20060102-150405"), source.UID),
			Labels: map[string]string{
				backupsv1alpha1.LabelDriver:          backupsv1alpha1.LabelDriverUs,
				backupsv1alpha1.LabelSourceNamespace: a.etcd.Namespace,
				backupsv1alpha1.LabelSourceUID:       string(source.UID),
			},
			OwnerReferences: a.ownerReferences(),
		},
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: applicationRef(backupsv1alpha1.KubernetesApplicationKind, a.Name),
			StrategyRef:    source.Strategy,
			TakenAt:        metav1.NewTime(source.TakenAt),
		},
	}
	setVerification(b, source.Verification)
	return b
}

func sourceOf(reference client.Object) func(*backupsv1alpha1.Backup) bool {
	return func(b *backupsv1alpha1.Backup) bool {
		return string(b.UID) == reference.GetLabels()[backupsv1alpha1.LabelSourceUID]
	}
}

func setVerification(reference *backupsv1alpha1.Backup, level string) {
	metav1.SetMetaDataLabel(&reference.ObjectMeta, backupsv1alpha1.LabelSourceProof, level)
	if reference.Status.Phase = backupsv1alpha1.BackupReady; level == backupsv1alpha1.ProofFailed {
		reference.Status.Phase = backupsv1alpha1.BackupFailed
	}
}

// reconcileReferences makes the references to the Backups of a namespace follow them. It reads only caches, unless one has to change.
func (c *Controllers) reconcileReferences(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	references, err := apis.CachedMetadata(ctx, c.Metadata, backupKind, client.MatchingFields{bySourceNamespace: req.Namespace})
	if err != nil {
		return reconcile.Result{}, err
	}
	// One watch delivers both kinds in order, so a source that is missing from this later list has been deleted.
	sources, err := apis.CachedMetadata(ctx, c.Metadata, backupKind, client.InNamespace(req.Namespace))
	if err != nil {
		return reconcile.Result{}, err
	}
	levels := map[string]string{}
	for i := range sources {
		levels[string(sources[i].UID)] = sources[i].Labels[backupsv1alpha1.LabelProof]
	}
	for i := range references {
		o := &references[i]
		level, exists := levels[o.Labels[backupsv1alpha1.LabelSourceUID]]
		exists = exists && !backupsv1alpha1.ToRemove(o) // that annotation never reaches the source
		if !exists || level != o.Labels[backupsv1alpha1.LabelSourceProof] {
			err = errors.Join(err, c.updateReference(ctx, o, level, exists))
		}
	}
	return reconcile.Result{}, err
}

// updateReference copies the verification of its source, or deletes it with its BackupJob if the source is gone.
func (c *Controllers) updateReference(ctx context.Context, cached client.Object, level string, exists bool) error {
	b := &backupsv1alpha1.Backup{}
	err := c.Reader.Get(ctx, client.ObjectKeyFromObject(cached), b)
	if err != nil || b.UID != cached.GetUID() || !backupstrategy.IsReference(b) || !b.DeletionTimestamp.IsZero() {
		return client.IgnoreNotFound(err)
	}
	if before := b.DeepCopy(); exists {
		setVerification(b, level)
		_, err = status.Patch(ctx, status.WithoutSubresource(c), before, b)
		return err
	}
	if uid := types.UID(b.Annotations[backupsv1alpha1.AnnotationRequesterUID]); uid != "" {
		job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Name: b.Name, UID: uid}}
		if err := c.delete(ctx, job); err != nil {
			return err
		}
	}
	return c.delete(ctx, b)
}
