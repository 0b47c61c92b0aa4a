package offsite

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Record is what a Backup says about its copy in one mirror. It is a stored format. Tenants can edit it, so it never decides what is
// deleted or overwritten in a mirror.
type Record struct {
	Mirror string `json:"mirror"`
	State  string `json:"state"`
	// Since is when the Backup began to wait for its copy, and HoldUntil how long the primary's retention keeps it for that.
	Since     time.Time `json:"since,omitzero"`
	HoldUntil time.Time `json:"holdUntil,omitzero"`
	// MaxAge is the mirror's retention under which the copy expired. After a change, the Backup is considered again.
	MaxAge string `json:"maxAge,omitempty"`
	// Stored is the copy. While the Backup waits, it is the earlier one that was found missing or damaged, if any.
	Stored mirror.Stored `json:"stored,omitzero"`
	// MissingKeys counts the control planes whose keys were unavailable when the copy was written.
	MissingKeys int `json:"missingKeys,omitempty"`
	// Log is set if the Backup is the base of a change log, and has been copied.
	Log LogRecord `json:"log,omitzero"`
	// Attempts is set while a worker writes the copy, and remains if the controller is killed.
	Attempts Attempts `json:"attempts,omitzero"`
}

// Attempts counts the attempts at a copy that were started and did not end. It applies to one generation of the BackupMirror.
type Attempts struct {
	Count      int   `json:"count"`
	Generation int64 `json:"generation"`
}

// MaxAttempts is above 1 because a single kill may have another cause, such as a lost node.
const MaxAttempts = 2

// LogRecord is the state of the part of a change log that reaches from a base to the next one, or to the end of the log.
type LogRecord struct {
	// State is Pending or Limited until that part has ended and the mirror has all of it, and Copied afterwards.
	State string `json:"state"`
	// Since is when a copy of segments first failed or was refused. It is zero while they are copied on schedule.
	Since time.Time `json:"since,omitzero"`
	// HoldUntil is how long the primary's retention keeps the Backup, and with it those segments.
	HoldUntil time.Time `json:"holdUntil,omitzero"`
}

// UntilCopied is the HoldUntil of a change log that is copied on schedule.
var UntilCopied = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// MayLagInLog reports, without decoding its records, whether the change log after a Backup may be behind in a mirror.
func MayLagInLog(backup metav1.Object) bool {
	return strings.Contains(backup.GetAnnotations()[mirrorv1alpha1.AnnotationCopies], `"since"`)
}

// states are in the order in which they decide the label.
var states = []string{
	mirrorv1alpha1.StateDamaged, mirrorv1alpha1.StateLimited, mirrorv1alpha1.StatePending, mirrorv1alpha1.StateCopied,
	mirrorv1alpha1.StateExpired,
}

// Waiting reports whether a state, or a value of the label, means that a copy has yet to be written.
func Waiting(state string) bool {
	return state == mirrorv1alpha1.StatePending || state == mirrorv1alpha1.StateLimited || state == mirrorv1alpha1.StateDamaged
}

// RecordsOf returns the records of a Backup, at most one for each mirror. It skips invalid ones, and those of another namespace's copy.
func RecordsOf(backup metav1.Object) []Record {
	var all, valid []Record
	if raw := backup.GetAnnotations()[mirrorv1alpha1.AnnotationCopies]; raw == "" || json.Unmarshal([]byte(raw), &all) != nil {
		return nil
	}
	seen := map[string]bool{}
	for _, r := range all {
		foreign := (r.State == mirrorv1alpha1.StateCopied || r.Stored != mirror.Stored{}) && r.Stored.Name.Namespace != backup.GetNamespace()
		if slices.Contains(states, r.State) && backupsv1alpha1.PossibleName(r.Mirror) && !foreign && !seen[r.Mirror] {
			valid, seen[r.Mirror] = append(valid, r), true
		}
	}
	return valid
}

// RecordOf returns the record of a Backup for one mirror. Its State is empty if there is none.
func RecordOf(backup metav1.Object, mirrorName string) Record {
	for _, r := range RecordsOf(backup) {
		if r.Mirror == mirrorName {
			return r
		}
	}
	return Record{Mirror: mirrorName}
}

// CopiesOf returns the records of the copies that a restore can use. All are in the Backup's own namespace.
func CopiesOf(backup metav1.Object) []Record {
	return slices.DeleteFunc(RecordsOf(backup), func(r Record) bool { return r.State != mirrorv1alpha1.StateCopied })
}

// OnlyInMirror reports whether a Backup was imported from a mirror, so that the primary store need not have its object.
func OnlyInMirror(backup metav1.Object) bool {
	return backupsv1alpha1.IsImported(backup) && len(CopiesOf(backup)) > 0
}

// HoldUntil returns until when the primary's retention keeps a Backup because a copy of it, or of the change log that follows it, is still
// to be written. It is zero if none is.
func HoldUntil(backup metav1.Object) (until time.Time) {
	for _, r := range RecordsOf(backup) {
		if Waiting(r.State) {
			until = latest(until, r.HoldUntil)
		}
		if Waiting(r.Log.State) {
			until = latest(until, r.Log.HoldUntil)
		}
	}
	return until
}

// SetCopy prepares a Backup that is imported from a mirror. It records the copy, and takes the Backup out of the verification of the
// primary store.
func SetCopy(b *backupsv1alpha1.Backup, mirrorName string, stored mirror.Stored) {
	delete(b.Labels, backupsv1alpha1.LabelProof)
	SetRecords(b, []Record{{Mirror: mirrorName, State: mirrorv1alpha1.StateCopied, Stored: stored}}, func(string) bool { return true })
}

// SetRecords replaces the records of a Backup, and derives its label and condition from those whose mirror exists.
func SetRecords(b *backupsv1alpha1.Backup, records []Record, exists func(mirrorName string) bool) {
	records = slices.SortedFunc(slices.Values(records), func(a, b Record) int { return cmp.Compare(a.Mirror, b.Mirror) })
	delete(b.Annotations, mirrorv1alpha1.AnnotationCopies)
	if raw, err := json.Marshal(records); err == nil && len(records) > 0 {
		metav1.SetMetaDataAnnotation(&b.ObjectMeta, mirrorv1alpha1.AnnotationCopies, string(raw))
	}
	records = slices.DeleteFunc(records, func(r Record) bool { return !exists(r.Mirror) })
	if len(records) == 0 {
		delete(b.Labels, mirrorv1alpha1.LabelMirror)
		meta.RemoveStatusCondition(&b.Status.Conditions, mirrorv1alpha1.ConditionMirrored)
		return
	}
	state, copied := StateOf(records), metav1.ConditionFalse
	if state == mirrorv1alpha1.StateCopied {
		copied = metav1.ConditionTrue
	}
	var messages []string
	for _, r := range records {
		messages = append(messages, r.describe())
	}
	metav1.SetMetaDataLabel(&b.ObjectMeta, mirrorv1alpha1.LabelMirror, state)
	conditions := status.Conditions{List: &b.Status.Conditions}
	conditions.Set(mirrorv1alpha1.ConditionMirrored, copied, reasons[state], "%s", strings.Join(messages, "; "))
}

// StateOf returns the value of the label for these records. It is empty if there are none.
func StateOf(records []Record) string {
	for _, state := range states {
		if slices.ContainsFunc(records, func(r Record) bool { return r.State == state }) {
			return state
		}
	}
	return ""
}

var reasons = map[string]string{
	mirrorv1alpha1.StateDamaged: backupsv1alpha1.ReasonCopyDamaged, mirrorv1alpha1.StateLimited: mirrorv1alpha1.ReasonDailyLimitReached,
	mirrorv1alpha1.StatePending: mirrorv1alpha1.ReasonCopyPending, mirrorv1alpha1.StateCopied: mirrorv1alpha1.ReasonCopied,
	mirrorv1alpha1.StateExpired: mirrorv1alpha1.ReasonCopyExpired,
}

// describe is read by tenants, so it names no endpoint or bucket.
func (r Record) describe() string {
	var message string
	switch r.State {
	case mirrorv1alpha1.StateCopied:
		message = fmt.Sprintf("BackupMirror %q holds the encrypted copy %s, %d bytes", r.Mirror, r.Stored.Name, r.Stored.Data.SizeBytes)
		if r.MissingKeys > 0 {
			message += ". It lacks the CA and service-account keys of " + text.Count(r.MissingKeys, "control plane")
		}
		return message + r.Log.describe()
	case mirrorv1alpha1.StateExpired:
		return fmt.Sprintf("BackupMirror %q keeps no copy, because the Backup is older than %s", r.Mirror, r.MaxAge)
	case mirrorv1alpha1.StateLimited:
		message = fmt.Sprintf("the copy to BackupMirror %q waits, because this namespace has used its daily limit", r.Mirror)
	case mirrorv1alpha1.StateDamaged:
		message = fmt.Sprintf("the copy in BackupMirror %q failed a check, and will be written again", r.Mirror)
	default:
		message = fmt.Sprintf("the copy to BackupMirror %q has not been written yet", r.Mirror)
	}
	if r.Attempts.Count >= MaxAttempts {
		message += ". The controller was killed while it wrote the copy. After a second kill, it waits for an edit of the BackupMirror"
	}
	if r.HoldUntil.After(r.Since) {
		message += ". Retention keeps the Backup for it until " + r.HoldUntil.UTC().Format(time.RFC3339)
	}
	return message
}

func (l LogRecord) describe() string {
	since := l.Since.UTC().Format(time.RFC3339)
	switch {
	case l.State == "":
		return ""
	case l.State == mirrorv1alpha1.StateCopied:
		return ". Its change log is copied too"
	case l.Since.IsZero():
		return ". Its change log is being copied"
	case l.State == mirrorv1alpha1.StateLimited:
		return ". The copy of its change log has waited since " + since + ", because this namespace has used its daily limit"
	}
	return ". The copy of its change log has failed since " + since + ". The controller's log has the cause"
}
