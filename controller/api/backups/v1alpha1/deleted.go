package v1alpha1

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The Backups of a Kubernetes application with its own etcd outlive that application.
const (
	// LabelControlPlaneUID is on each reference to an own etcd, and on the identity Secret. Such a reference has no
	// owner, so this label says whose it is.
	LabelControlPlaneUID = "cozy-etcd.io/control-plane-uid"
	// LabelKubernetes is on the same objects, and has the name of the application.
	LabelKubernetes = "cozy-etcd.io/kubernetes"

	// AnnotationDeletedAt is on the references of a deleted application, and on the Backups of its etcd. It has the time
	// at which the deletion began, or DeletedUnseen.
	AnnotationDeletedAt = "cozy-etcd.io/deleted-at"
	// DeletedUnseen means that the application disappeared while the controller was not running.
	DeletedUnseen = "unknown"
	// AnnotationExpiresAt is on those of these Backups that expire, and has the time until which they stay.
	AnnotationExpiresAt = "cozy-etcd.io/expires-at"
	// AnnotationReturnedAs is on all of these Backups once a successor has received their data. It has the UID of the
	// successor's control plane.
	AnnotationReturnedAs = "cozy-etcd.io/returned-as"
	// AnnotationReplaced is "true" on all of these Backups once the successor's own Backups have those data. The rules
	// of the Plans then apply to the Backups without AnnotationExpiresAt, as to those of a released lineage.
	AnnotationReplaced = "cozy-etcd.io/replaced"
	// AnnotationLogExpired is "true" on the Backups of the etcd that stay after the others have expired. They no longer
	// keep its change log.
	AnnotationLogExpired = "cozy-etcd.io/log-expired"
	// AnnotationRecoveryTime is only on the last Backup of a deleted application. That reference stands for a moment in
	// the change log. The value is the option recoveryTime of a RestoreJob that sets no target of its own.
	AnnotationRecoveryTime = "cozy-etcd.io/recovery-time"

	// RemovedByExpiry is the value of AnnotationRemoveBy for an expired Backup of a deleted application. No Plan can
	// have this name.
	RemovedByExpiry = "(deleted application)"
)

// Deleted is what a Backup records about the deletion of its Kubernetes application.
// +kubebuilder:object:generate=false
type Deleted struct {
	// At is when the deletion began. It is zero if the controller has not seen that.
	At time.Time
	// ExpiresAt is zero if this Backup stays.
	ExpiresAt time.Time
	// ReturnedAs is the UID of the control plane that has received the data, or "".
	ReturnedAs string
	// Replaced means that the successor's own Backups have those data.
	Replaced bool
	// LogExpired means that the change log is to be deleted, although this Backup stays.
	LogExpired bool
}

// DeletedOf reports whether a Backup belongs to a deleted Kubernetes application. A time that cannot be read is zero.
func DeletedOf(backup metav1.Object) (_ Deleted, isDeleted bool) {
	annotations := backup.GetAnnotations()
	at, isDeleted := annotations[AnnotationDeletedAt]
	if !isDeleted {
		return Deleted{}, false
	}
	deleted := Deleted{ReturnedAs: annotations[AnnotationReturnedAs], Replaced: annotations[AnnotationReplaced] == "true"}
	deleted.At, _ = time.Parse(time.RFC3339, at)
	if !deleted.At.IsZero() {
		deleted.ExpiresAt, _ = time.Parse(time.RFC3339, annotations[AnnotationExpiresAt])
		deleted.LogExpired = annotations[AnnotationLogExpired] == "true"
	}
	return deleted, true
}

// RecoveryTimeOf returns the moment for which the last Backup of a deleted application stands, as the value of the
// option recoveryTime. It returns "" for any other Backup.
func RecoveryTimeOf(backup metav1.Object) string {
	return backup.GetAnnotations()[AnnotationRecoveryTime]
}
