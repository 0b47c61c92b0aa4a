package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Deleted is the health of a Kubernetes application whose deletion the controller has seen, and of its own etcd.
const Deleted Health = "Deleted"

// Retained is the protection that goes with the health Deleted: the Backups stay, and no more are taken.
const Retained Protection = "Retained"

// ProblemRebuildUnfinished means that a RestoreJob has recreated a deleted application, and has ended before the data
// were back.
const ProblemRebuildUnfinished = "RebuildUnfinished"

// DeletedApplication describes a Kubernetes application that had its own etcd, and of which only Backups are left.
type DeletedApplication struct {
	// UID is that of its TenantControlPlane. It tells applications of the same name apart.
	UID string `json:"uid"`
	// DeletedAt is when its deletion began. It is not set if the controller has not seen the deletion.
	DeletedAt metav1.Time `json:"deletedAt,omitzero"`
	// Backup is the name of the Backup whose RestoreJob brings it back. It is not set if there is none.
	Backup string `json:"backup,omitempty"`
	// TakenAt is the moment for which that Backup stands.
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// ExpiresAt is the time until which that Backup stays. It is not set if the Backup does not expire.
	ExpiresAt metav1.Time `json:"expiresAt,omitzero"`
}
