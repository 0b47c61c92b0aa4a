package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// AnnotationProbe on a Backup asks the controller to look for its object at once, with the current credentials. The
// controller removes the annotation when it saves the result in the condition Stored.
const AnnotationProbe = "cozy-etcd.io/probe"

// AnnotationCreatedBy on a BackupJob or RestoreJob is the user who created it with the plugin. It proves nothing,
// because whoever may write the job may set it.
const AnnotationCreatedBy = "cozy-etcd.io/created-by"

// VerificationRequested reports whether a user has requested a verification that has no result yet.
func VerificationRequested(backup metav1.Object) bool {
	nextVerification, annotated := backup.GetAnnotations()[AnnotationNextVerification]
	_, parseErr := spelling.Clock{}.Time(nextVerification)
	return annotated && parseErr != nil
}
