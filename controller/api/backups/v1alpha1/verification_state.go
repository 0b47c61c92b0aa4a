package v1alpha1

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// Verification is what the metadata of a Backup says about its verification.
// +kubebuilder:object:generate=false
type Verification struct {
	// Level is the value of LabelVerification, or "" if the Backup has no such label.
	Level string

	next    string
	hasNext bool
}

// VerificationOf interprets LabelVerification and AnnotationNextVerification.
func VerificationOf(backup metav1.Object) Verification {
	next, hasNext := backup.GetAnnotations()[AnnotationNextVerification]
	return Verification{Level: backup.GetLabels()[LabelVerification], next: next, hasNext: hasNext}
}

// Pending reports whether the object has not been checked yet.
func (v Verification) Pending() bool { return v.Level == VerificationPending }

// Failed reports whether the object was missing or damaged when it was last checked.
func (v Verification) Failed() bool { return v.Level == VerificationFailed }

// DeletionBegun reports whether the controller has begun to delete the object, and has not verified it since.
func (v Verification) DeletionBegun() bool { return v.Level == VerificationDeletionBegun }

// Scheduled reports whether a verification is due at DueAt. A failed Backup is always checked again, even if it was
// stored without the annotation.
func (v Verification) Scheduled() bool { return v.hasNext || v.Failed() }

// DueAt returns the time in the annotation. Without such a time it returns the zero time, which has always passed.
func (v Verification) DueAt() time.Time {
	dueAt, _ := spelling.Clock{}.Time(v.next)
	return dueAt
}

// Requested reports whether a verification was requested, and has no result yet. Any value that is not a time, such as
// "now", is a request.
func (v Verification) Requested() bool {
	_, err := spelling.Clock{}.Time(v.next)
	return v.hasNext && err != nil
}

// Awaited reports whether the Backup still waits for its first verification, or for a requested one. An empty
// annotation delays nothing.
func (v Verification) Awaited() bool {
	if v.next == "" {
		return v.Pending()
	}
	return v.Pending() || v.Level == VerificationStored || v.Requested()
}
