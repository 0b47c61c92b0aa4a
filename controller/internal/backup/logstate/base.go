package logstate

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Results of an audit.
const (
	AuditPassed   = "Passed"
	AuditMismatch = "Mismatch"
	// AuditSkipped means that one of the two snapshots could not be read, or that the audit killed the controller repeatedly.
	AuditSkipped = "Skipped"
)

const (
	// Patience is how long a new Backup is waited for until it has been recorded and audited.
	Patience = 6 * time.Hour
	// clockSkew is how far the clocks of the writer and the API server may differ.
	clockSkew = time.Minute
	// maxAnnotation keeps what a tenant writes there from filling the ledger.
	maxAnnotation = 1024
)

// Base is the value of AnnotationChangeLog, a stored format. Without a LogID it marks a candidate: verification adds the revision, and
// the controller then records the Backup as a base or removes the annotation.
type Base struct {
	Backup   string `json:"-"`
	LogID    string `json:"logID,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// Start is a time by which the snapshot was certainly taken.
	Start time.Time `json:"start,omitzero"`
	// End, EndRevision and Cause are empty while the log is open and current.
	End         time.Time `json:"end,omitzero"`
	EndRevision int64     `json:"endRevision,omitempty"`
	Cause       string    `json:"cause,omitempty"`
	// Audit is the result for the log between this base and the next. AuditAttempts counts audits that were started and did not end.
	Audit         string `json:"audit,omitempty"`
	AuditAttempts int    `json:"auditAttempts,omitempty"`
	// Retained means that changeLog.retention needs the base, so the Plan's retention rules do not delete the Backup.
	Retained bool `json:"retained,omitempty"`
	// Expires is set on a base from before changeLog.retention. It belongs to no window, and its log is deleted from then on.
	Expires time.Time `json:"expires,omitzero"`
	// Controller is the namespace that has the public keys.
	Controller string `json:"controller,omitempty"`
	// Key is the ID of the key that signed the base record. Earlier releases recorded none.
	Key string `json:"key,omitempty"`
	// Untrusted means that the controller no longer has that public key, so it cannot read the log from the primary store.
	Untrusted bool `json:"untrusted,omitempty"`
}

// Annotation encodes the base.
func (b Base) Annotation() string {
	raw, _ := json.Marshal(b) //nolint:errchkjson // only a year beyond 9999 fails, and the result is then ignored as invalid
	return string(raw)
}

func annotationOf(backup metav1.Object) (b Base, ok bool) {
	raw := backup.GetAnnotations()[backupsv1alpha1.AnnotationChangeLog]
	if raw == "" || len(raw) > maxAnnotation || json.Unmarshal([]byte(raw), &b) != nil {
		return Base{}, false
	}
	b.Backup = backup.GetName()
	return b, true
}

// BaseOf returns the annotation of a Backup whose base record is stored.
func BaseOf(backup metav1.Object) (Base, bool) {
	if b, ok := annotationOf(backup); ok && b.LogID != "" {
		return b, true
	}
	return Base{}, false
}

// UsableBase is BaseOf for a Backup that a restore to a time can start from.
func UsableBase(backup metav1.Object) (Base, bool) {
	b, ok := BaseOf(backup)
	return b, ok && Intact(backup) && b.Audit != AuditMismatch && b.Expires.IsZero()
}

// OfferedBase is UsableBase for a Backup whose window is shown as restorable. An untrusted base is not, but it is kept and a restore may
// still try it: its key can be put back, and a mirror has its own copy of the keys.
func OfferedBase(backup metav1.Object) (Base, bool) {
	b, usable := UsableBase(backup)
	return b, usable && !b.Untrusted
}

// CandidateOf returns the annotation of a Backup that may still become a base. Its revision is 0 until the snapshot has been read.
func CandidateOf(backup metav1.Object) (Base, bool) {
	b, ok := annotationOf(backup)
	return b, ok && b.LogID == ""
}

// Intact reports whether a Backup is neither about to be deleted nor known to be damaged.
func Intact(backup metav1.Object) bool {
	return backup.GetDeletionTimestamp().IsZero() && !backupsv1alpha1.ToRemove(backup) &&
		backup.GetLabels()[backupsv1alpha1.LabelProof] != backupsv1alpha1.ProofFailed
}

// Undecided reports whether a recent Backup may still become a base: it is a candidate, or has not had its first check.
func Undecided(backup metav1.Object, now time.Time) bool {
	_, candidate := CandidateOf(backup)
	unchecked := backup.GetLabels()[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofPending && !backupsv1alpha1.IsImported(backup)
	return (candidate || unchecked) && Intact(backup) && now.Sub(backup.GetCreationTimestamp().Time) < Patience
}

// IsCandidate reports whether a new Backup may belong to one of the logs, so that its revision is worth reading.
func (s State) IsCandidate(b *backupsv1alpha1.Backup) bool {
	ofPlan := b.Spec.PlanRef != nil && slices.Contains(s.Ledger.Plans, b.Spec.PlanRef.Name)
	return ofPlan && !backupsv1alpha1.IsImported(b) && slices.ContainsFunc(s.All(), func(l Log) bool {
		return l.OfSameCluster(b) && b.CreationTimestamp.Add(clockSkew).After(l.Head.Started)
	})
}

// OfSameCluster reports whether a Backup was taken from the cluster that the log records.
func (l Log) OfSameCluster(b *backupsv1alpha1.Backup) bool {
	m := b.Spec.DriverMetadata
	taken, err := strconv.ParseUint(m[backupsv1alpha1.MetadataClusterID], 16, 64)
	logged, logErr := strconv.ParseUint(l.Head.ClusterID, 16, 64)
	return err == nil && logErr == nil && taken == logged && m[backupsv1alpha1.MetadataClusterUID] == l.ClusterUID &&
		b.Namespace == l.Head.Namespace && b.Spec.ApplicationRef.Name == l.Head.Application
}
