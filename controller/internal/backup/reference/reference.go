// Package reference builds the Backups of Kubernetes applications. Such a reference has no snapshot of its own. It
// points at its source, which is a Backup of the application's etcd.
package reference

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Source has the fields that a reference needs from its source.
type Source struct {
	UID          types.UID
	TakenAt      time.Time
	Verification string
	Strategy     corev1.TypedLocalObjectReference
	Safety       bool
	// OfDefaultPlan means that the etcd's default Plan has taken the source.
	OfDefaultPlan bool
}

// SourceOf describes a Backup of an etcd.
func SourceOf(backup *backupsv1alpha1.Backup) Source {
	return Source{
		UID:           backup.UID,
		TakenAt:       backup.Spec.TakenAt.Time,
		Verification:  backupsv1alpha1.VerificationOf(backup).Level,
		Strategy:      backup.Spec.StrategyRef,
		Safety:        backupstrategy.KindOf(backup).IsSafety(),
		OfDefaultPlan: backup.IsOfDefaultPlan(),
	}
}

// New returns an application's Backup for a source. The name depends only on the application and the source, so a retry
// creates no second reference.
func New(application, etcd client.ObjectKey, controlPlane types.UID, source Source) *backupsv1alpha1.Backup {
	reference := &backupsv1alpha1.Backup{
		Namespace: application.Namespace,
		Name:      Name(application.Name, source.TakenAt, fmt.Sprintf("%.4s", source.UID)),
		Labels: map[string]string{
			backupsv1alpha1.LabelDriver:          backupsv1alpha1.LabelDriverUs,
			backupsv1alpha1.LabelSourceNamespace: etcd.Namespace,
			backupsv1alpha1.LabelSourceUID:       string(source.UID),
		},
		Spec: backupsv1alpha1.BackupSpec{
			ApplicationRef: corev1.TypedLocalObjectReference{
				APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
				Kind:     backupsv1alpha1.KubernetesApplicationKind,
				Name:     application.Name,
			},
			StrategyRef: source.Strategy,
			TakenAt:     metav1.NewTime(source.TakenAt),
		},
	}
	Assign(reference, application, etcd, controlPlane)
	SetVerification(reference, source.Verification)
	if source.Safety {
		SetSafetyFor(reference, backupsv1alpha1.UnknownRestoreJob)
	}
	return reference
}

// SetSafetyFor says that a reference is to the safety snapshot of an application's RestoreJob. The source names a job of
// the etcd instead, which the application may not see.
func SetSafetyFor(reference *backupsv1alpha1.Backup, job string) {
	metav1.SetMetaDataAnnotation(&reference.ObjectMeta, backupsv1alpha1.AnnotationSafetyFor, job)
}

// Name returns the name of an application's reference for a time.
func Name(application string, takenAt time.Time, suffix string) string {
	return fmt.Sprintf("%s-%s-%s", application, takenAt.UTC().Format("20060102-150405"), suffix)
}

// Assign records to which control plane a reference belongs. A reference to the application's own etcd gets labels,
// because it has to outlive the control plane. Any other is owned by the control plane, and is deleted with it.
func Assign(reference *backupsv1alpha1.Backup, application, etcd client.ObjectKey, controlPlane types.UID) {
	if !cozystack.IsOwnEtcd(application, etcd) {
		reference.OwnerReferences = OwnedBy(application.Name, controlPlane)
		return
	}
	reference.OwnerReferences = nil
	metav1.SetMetaDataLabel(&reference.ObjectMeta, backupsv1alpha1.LabelKubernetes, application.Name)
	metav1.SetMetaDataLabel(&reference.ObjectMeta, backupsv1alpha1.LabelControlPlaneUID, string(controlPlane))
}

// OwnedBy makes the control plane of an application the owner of an object.
func OwnedBy(application string, controlPlane types.UID) []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: kamajiv1alpha1.GroupVersion.String(),
		Kind:       "TenantControlPlane",
		Name:       cozystack.ReleaseName(application),
		UID:        controlPlane,
	}}
}

// ControlPlaneOf returns the UID of the control plane to which a reference belongs, or "".
func ControlPlaneOf(reference metav1.Object) types.UID {
	for _, owner := range reference.GetOwnerReferences() {
		if owner.Kind == "TenantControlPlane" {
			return owner.UID
		}
	}
	return types.UID(reference.GetLabels()[backupsv1alpha1.LabelControlPlaneUID])
}

// SourceUID returns the UID of a reference's source.
func SourceUID(reference metav1.Object) types.UID {
	return types.UID(reference.GetLabels()[backupsv1alpha1.LabelSourceUID])
}

// SetVerification labels a reference with the verification level of its source, and sets its phase to match. The
// labels and their constants call a verification a proof.
func SetVerification(reference *backupsv1alpha1.Backup, level string) {
	metav1.SetMetaDataLabel(&reference.ObjectMeta, backupsv1alpha1.LabelSourceVerification, level)
	switch level {
	case backupsv1alpha1.VerificationFailed:
		reference.Status.Phase = backupsv1alpha1.BackupFailed
	case backupsv1alpha1.VerificationDeletionBegun:
		reference.Status.Phase = backupsv1alpha1.BackupPending
	default:
		reference.Status.Phase = backupsv1alpha1.BackupReady
	}
}
