package changelogstate

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// Results of an audit.
const (
	AuditPassed   = "Passed"
	AuditMismatch = "Mismatch"
	// AuditSkipped means that one of the two snapshots could not be read, or that the controller was killed repeatedly
	// during the audit.
	AuditSkipped = "Skipped"
)

const (
	// Patience is how long other work, such as a deletion, waits for a new Backup to be recorded as a base and audited.
	Patience = 6 * time.Hour
	// clockSkew is how far the clocks of the writer and the API server may differ.
	clockSkew = time.Minute
	// maxAnnotation is the length in bytes above which the annotation is ignored. A tenant can write the annotation,
	// and parts of it are copied into the ledger, which must stay small.
	maxAnnotation = 1024
)

// Base is the value of AnnotationChangeLog, a stored format.
//
// Without a LogID, it marks the Backup as a candidate. Verification adds the revision of a candidate's snapshot. The
// controller then either records the Backup as a base, or removes the annotation.
type Base struct {
	// Backup is the name of the annotated Backup.
	Backup   string `json:"-"`
	LogID    string `json:"logID,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// Digest is a hash of the snapshot's keys. With it, the audit of the log before the base need not download the base.
	Digest string `json:"digest,omitempty"`
	// Start is a time by which the snapshot was certainly taken.
	Start time.Time `json:"start,omitzero"`
	// End, EndRevision and Cause say where and why the base's window ends. They are empty while the log is open and
	// current.
	End         time.Time `json:"end,omitzero"`
	EndRevision int64     `json:"endRevision,omitempty"`
	Cause       string    `json:"cause,omitempty"`
	// Audit is the result of auditing the log between this base and the next.
	Audit string `json:"audit,omitempty"`
	// AuditAttempts counts the audits that were started and did not end.
	AuditAttempts int `json:"auditAttempts,omitempty"`
	// Retained means that changeLog.retention needs the base, so the Plan's retention rules do not delete the Backup.
	Retained bool `json:"retained,omitempty"`
	// Expires is set on a base that is too old for changeLog.retention. Such a base belongs to no window, and its part
	// of the log may be deleted from this time on.
	Expires time.Time `json:"expires,omitzero"`
	// Controller is the namespace that has the public keys.
	Controller string `json:"controller,omitempty"`
	// Key is the ID of the key that signed the base record. A stored base may lack it.
	Key string `json:"key,omitempty"`
	// Untrusted means that the controller no longer has that public key, so it cannot read the log from the primary
	// store.
	Untrusted bool `json:"untrusted,omitempty"`
}

// Annotation encodes the base.
func (b Base) Annotation() string {
	// Only a year beyond 9999 fails to encode. The result is then empty, and is ignored like any invalid annotation.
	raw, _ := json.Marshal(b) //nolint:errchkjson // see above
	return string(raw)
}

// annotationOf decodes the annotation of a base or a candidate. It returns false if that is missing or invalid.
func annotationOf(backup metav1.Object) (Base, bool) {
	raw := backup.GetAnnotations()[backupsv1alpha1.AnnotationChangeLog]
	if raw == "" || len(raw) > maxAnnotation {
		return Base{}, false
	}

	var base Base
	if err := json.Unmarshal([]byte(raw), &base); err != nil {
		return Base{}, false
	}
	base.Backup = backup.GetName()
	return base, true
}

// BaseOf returns the annotation of a Backup, and reports whether the Backup has been recorded as a base.
func BaseOf(backup metav1.Object) (Base, bool) {
	base, annotated := annotationOf(backup)
	if !annotated || base.LogID == "" {
		return Base{}, false
	}
	return base, true
}

// UsableBase is like BaseOf, but reports whether a point-in-time restore can start from the Backup.
func UsableBase(backup metav1.Object) (Base, bool) {
	base, isBase := BaseOf(backup)
	if !isBase || !Intact(backup) {
		return base, false
	}
	failedAudit := base.Audit == AuditMismatch
	expired := !base.Expires.IsZero()
	return base, !failedAudit && !expired
}

// OfferedBase is like UsableBase, but reports whether the Backup's window is shown to users as restorable.
//
// The window of an untrusted base is not shown. But the base is kept, and a restore may try it: an administrator can
// put the public key back, and a mirror has its own copy of the keys.
func OfferedBase(backup metav1.Object) (Base, bool) {
	base, usable := UsableBase(backup)
	return base, usable && !base.Untrusted
}

// CandidateOf returns the annotation of a Backup, and reports whether the Backup is a candidate. The revision of a
// candidate is 0 until its snapshot has been read.
func CandidateOf(backup metav1.Object) (Base, bool) {
	base, annotated := annotationOf(backup)
	return base, annotated && base.LogID == ""
}

// Intact reports whether a Backup is neither about to be deleted nor known to be damaged.
func Intact(backup metav1.Object) bool {
	aboutToBeDeleted := !backup.GetDeletionTimestamp().IsZero() || backupsv1alpha1.ToRemove(backup)
	return !aboutToBeDeleted && !deletionmark.DeletionBegun(backup) && !failedVerification(backup)
}

func failedVerification(backup metav1.Object) bool {
	return backupsv1alpha1.VerificationOf(backup).Failed()
}

// Undecided reports whether a recent Backup may still become a base. Either it is a candidate, or it awaits its first
// verification, which may make it a candidate.
func Undecided(backup metav1.Object, now time.Time) bool {
	recent := now.Sub(backup.GetCreationTimestamp().Time) < Patience
	if !recent || !Intact(backup) {
		return false
	}
	if _, isCandidate := CandidateOf(backup); isCandidate {
		return true
	}
	awaitsVerification := backupsv1alpha1.VerificationOf(backup).Pending()
	return awaitsVerification && !backupsv1alpha1.IsImported(backup)
}

// IsCandidate reports whether a new Backup may belong to one of the logs, so that its revision is worth reading.
func (s State) IsCandidate(backup *backupsv1alpha1.Backup) bool {
	planEnablesLog := backup.Spec.PlanRef != nil && slices.Contains(s.Ledger.Plans, backup.Spec.PlanRef.Name)
	if !planEnablesLog || backupsv1alpha1.IsImported(backup) || backupstrategy.KindOf(backup).OfOneControlPlane() {
		return false
	}

	for _, l := range s.All() {
		createdAfterStart := backup.CreationTimestamp.Add(clockSkew).After(l.Head.Started)
		if l.OfSameCluster(backup) && createdAfterStart {
			return true
		}
	}
	return false
}

// OfSameCluster reports whether a Backup was taken from the cluster that the log records.
func (l Log) OfSameCluster(backup *backupsv1alpha1.Backup) bool {
	if backup.Namespace != l.Head.Namespace || backup.Spec.ApplicationRef.Name != l.Head.Application {
		return false
	}
	metadata := backup.Spec.DriverMetadata
	if metadata[backupsv1alpha1.MetadataClusterUID] != l.ClusterUID {
		return false
	}
	return sameClusterID(metadata[backupsv1alpha1.MetadataClusterID], l.Head.ClusterID)
}

// sameClusterID compares two of etcd's hexadecimal cluster IDs as numbers, because an ID may have leading zeros. An
// invalid ID equals no other.
func sameClusterID(a, b string) bool {
	first, err := strconv.ParseUint(a, 16, 64)
	if err != nil {
		return false
	}
	second, err := strconv.ParseUint(b, 16, 64)
	if err != nil {
		return false
	}
	return first == second
}
