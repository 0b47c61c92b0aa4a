package mirroring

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

// Record is what a Backup says about its copy in one mirror. It is a stored format: a Backup has its records as JSON in
// an annotation. Tenants can edit that annotation, so a record never causes a deletion or an overwrite in a
// mirror.
type Record struct {
	Mirror string `json:"mirror"`
	State  string `json:"state"`
	// Since is when the Backup began to wait for its copy.
	Since time.Time `json:"since,omitzero"`
	// HoldUntil is the time until which retention keeps the Backup in the primary store, while it waits for its copy.
	HoldUntil time.Time `json:"holdUntil,omitzero"`
	// MaxAge is set if the copy has expired. It is the retention period that the mirror had then. If the period
	// changes, the Backup is considered for a copy again.
	MaxAge string `json:"maxAge,omitempty"`
	// Stored describes the copy. While the Backup waits for a new copy, Stored describes the missing or damaged copy
	// that is to be replaced, if any.
	Stored mirror.Stored `json:"stored,omitzero"`
	// MissingKeys counts the control planes whose keys were unavailable when the copy was written.
	MissingKeys int `json:"missingKeys,omitempty"`
	// Log is set if the Backup has been copied and is a base (see package changelog).
	Log LogRecord `json:"log,omitzero"`
	// Attempts is set while a worker writes the copy, and remains if the controller is killed.
	Attempts Attempts `json:"attempts,omitzero"`
}

// Attempts counts the attempts at a copy that were started and did not end. The count applies to one generation of the
// BackupMirror.
type Attempts struct {
	Count      int   `json:"count"`
	Generation int64 `json:"generation"`
}

// MaxAttempts limits the attempts at a copy during which the controller is killed. It is above 1, because a single kill
// may have nothing to do with the copy: the node may have been lost.
const MaxAttempts = 2

// LogRecord is the state of the copy of one part of a change log. That part reaches from a base to the next base, or to
// the end of the log.
type LogRecord struct {
	// State is Pending or Limited until that part has ended and the mirror has all of it, and Copied afterwards.
	State string `json:"state"`
	// Since is when a copy of segments first failed or was refused. It is zero while they are copied on schedule.
	Since time.Time `json:"since,omitzero"`
	// HoldUntil is the time until which retention keeps the Backup and its segments in the primary store.
	HoldUntil time.Time `json:"holdUntil,omitzero"`
}

// UntilCopied is the HoldUntil of a change log that is copied on schedule. The date stands for "no time limit".
var UntilCopied = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// MayLagInLog reports whether the change log after a Backup may be behind in a mirror. It is a cheap test that does not
// decode the Backup's records: a log can be behind only if some record has the field "since".
func MayLagInLog(backup metav1.Object) bool {
	return strings.Contains(backup.GetAnnotations()[mirrorv1alpha1.AnnotationCopies], `"since"`)
}

// statesByPriority lists the valid states. If a Backup's records have different states, its mirror label shows the
// state that comes first here.
var statesByPriority = []string{
	mirrorv1alpha1.StateDamaged,
	mirrorv1alpha1.StateLimited,
	mirrorv1alpha1.StatePending,
	mirrorv1alpha1.StateCopied,
	mirrorv1alpha1.StateExpired,
}

// Waiting reports whether a state, or a value of the mirror label, means that a copy has yet to be written.
func Waiting(state string) bool {
	switch state {
	case mirrorv1alpha1.StatePending, mirrorv1alpha1.StateLimited, mirrorv1alpha1.StateDamaged:
		return true
	}
	return false
}

// RecordsOf returns the records of a Backup, at most one for each mirror. It skips invalid records, and those that
// point at another namespace's copy.
func RecordsOf(backup metav1.Object) []Record {
	raw := backup.GetAnnotations()[mirrorv1alpha1.AnnotationCopies]
	if raw == "" {
		return nil
	}
	var all []Record
	if err := json.Unmarshal([]byte(raw), &all); err != nil {
		return nil
	}

	var valid []Record
	seen := map[string]bool{}
	for _, record := range all {
		if seen[record.Mirror] || !record.validIn(backup.GetNamespace()) {
			continue
		}
		seen[record.Mirror] = true
		valid = append(valid, record)
	}
	return valid
}

// validIn reports whether a Backup of this namespace may have the record. A tenant could otherwise reach another
// tenant's copy by editing the record.
func (r Record) validIn(namespace string) bool {
	pointsAtCopy := r.State == mirrorv1alpha1.StateCopied || r.Stored != mirror.Stored{}
	if pointsAtCopy && r.Stored.Name.Namespace != namespace {
		return false
	}
	return slices.Contains(statesByPriority, r.State) && backupsv1alpha1.PossibleName(r.Mirror)
}

// RecordOf returns the record of a Backup for one mirror. Its State is empty if there is none.
func RecordOf(backup metav1.Object, mirrorName string) Record {
	for _, record := range RecordsOf(backup) {
		if record.Mirror == mirrorName {
			return record
		}
	}
	return Record{Mirror: mirrorName}
}

// CopiesOf returns the records of the copies that a restore can use. All are copies of the Backup's own namespace.
func CopiesOf(backup metav1.Object) []Record {
	return slices.DeleteFunc(RecordsOf(backup), func(r Record) bool { return r.State != mirrorv1alpha1.StateCopied })
}

// OnlyInMirror reports whether a Backup was imported from a mirror, so that the primary store need not have its object.
func OnlyInMirror(backup metav1.Object) bool {
	return backupsv1alpha1.IsImported(backup) && len(CopiesOf(backup)) > 0
}

// HoldUntil returns the time until which retention must keep a Backup in the primary store, because a mirror has yet to
// copy the Backup or its change log. It returns zero if no copy is pending.
func HoldUntil(backup metav1.Object) time.Time {
	var until time.Time
	for _, record := range RecordsOf(backup) {
		if Waiting(record.State) {
			until = later(until, record.HoldUntil)
		}
		if Waiting(record.Log.State) {
			until = later(until, record.Log.HoldUntil)
		}
	}
	return until
}

// SetCopy prepares a Backup that is imported from a mirror. It records the copy, and takes the Backup out of the
// verification of the primary store.
func SetCopy(b *backupsv1alpha1.Backup, mirrorName string, stored mirror.Stored) {
	delete(b.Labels, backupsv1alpha1.LabelVerification)

	record := Record{Mirror: mirrorName, State: mirrorv1alpha1.StateCopied, Stored: stored}
	mirrorExists := func(string) bool { return true }
	SetRecords(b, []Record{record}, mirrorExists)
}

// SetRecords replaces the records of a Backup. It also derives the mirror label and the condition Mirrored, but only
// from the records whose mirror exists.
func SetRecords(b *backupsv1alpha1.Backup, records []Record, exists func(mirrorName string) bool) {
	// This is a copy, so the caller's slice is not changed.
	sorted := slices.SortedFunc(slices.Values(records), func(a, b Record) int {
		return cmp.Compare(a.Mirror, b.Mirror)
	})
	setAnnotation(b, sorted)

	ofExistingMirrors := slices.DeleteFunc(sorted, func(r Record) bool { return !exists(r.Mirror) })
	setLabelAndCondition(b, ofExistingMirrors)
}

// setAnnotation stores the records in a Backup. Without records, the Backup has no such annotation.
func setAnnotation(b *backupsv1alpha1.Backup, records []Record) {
	delete(b.Annotations, mirrorv1alpha1.AnnotationCopies)
	if len(records) == 0 {
		return
	}
	raw, err := json.Marshal(records)
	if err != nil {
		return
	}
	metav1.SetMetaDataAnnotation(&b.ObjectMeta, mirrorv1alpha1.AnnotationCopies, string(raw))
}

// setLabelAndCondition summarizes the records for users. Without records, it removes the label and the condition.
func setLabelAndCondition(b *backupsv1alpha1.Backup, records []Record) {
	if len(records) == 0 {
		delete(b.Labels, mirrorv1alpha1.LabelMirror)
		meta.RemoveStatusCondition(&b.Status.Conditions, mirrorv1alpha1.ConditionMirrored)
		return
	}

	state := StateOf(records)
	metav1.SetMetaDataLabel(&b.ObjectMeta, mirrorv1alpha1.LabelMirror, state)

	mirrored := metav1.ConditionFalse
	if state == mirrorv1alpha1.StateCopied {
		mirrored = metav1.ConditionTrue
	}
	var messages []string
	for _, record := range records {
		messages = append(messages, record.describe())
	}
	conditions := status.Conditions{List: &b.Status.Conditions}
	conditions.Set(mirrorv1alpha1.ConditionMirrored, mirrored, reasonOfState[state], "%s", strings.Join(messages, "; "))
}

// StateOf returns the value of the mirror label for these records. It is empty if there are none.
func StateOf(records []Record) string {
	for _, state := range statesByPriority {
		for _, record := range records {
			if record.State == state {
				return state
			}
		}
	}
	return ""
}

// reasonOfState has the reason of the condition Mirrored for each state.
var reasonOfState = map[string]string{
	mirrorv1alpha1.StateDamaged: backupsv1alpha1.ReasonCopyDamaged,
	mirrorv1alpha1.StateLimited: mirrorv1alpha1.ReasonDailyLimitReached,
	mirrorv1alpha1.StatePending: mirrorv1alpha1.ReasonCopyPending,
	mirrorv1alpha1.StateCopied:  mirrorv1alpha1.ReasonCopied,
	mirrorv1alpha1.StateExpired: mirrorv1alpha1.ReasonCopyExpired,
}

// describe returns the record's part of the condition's message. Tenants read that message, so it names no endpoint or
// bucket.
func (r Record) describe() string {
	switch r.State {
	case mirrorv1alpha1.StateCopied:
		return r.describeCopy()
	case mirrorv1alpha1.StateExpired:
		return fmt.Sprintf("BackupMirror %q keeps no copy, because the Backup is older than %s", r.Mirror, r.MaxAge)
	}
	return r.describeWait()
}

func (r Record) describeCopy() string {
	message := fmt.Sprintf("BackupMirror %q holds the encrypted copy %s, %d bytes",
		r.Mirror, r.Stored.Name, r.Stored.Data.SizeBytes)
	if r.MissingKeys > 0 {
		message += ". It lacks the CA and service-account keys of " + text.Count(r.MissingKeys, "control plane")
	}
	return message + r.Log.describe()
}

func (r Record) describeWait() string {
	var message string
	switch r.State {
	case mirrorv1alpha1.StateLimited:
		message = fmt.Sprintf("the copy to BackupMirror %q waits, because this namespace has used its daily limit",
			r.Mirror)
	case mirrorv1alpha1.StateDamaged:
		message = fmt.Sprintf("the copy in BackupMirror %q failed a check, and will be written again", r.Mirror)
	default:
		message = fmt.Sprintf("the copy to BackupMirror %q has not been written yet", r.Mirror)
	}

	if r.Attempts.Count >= MaxAttempts {
		message += ". The controller was killed while it wrote the copy. " +
			"After a second kill, it waits for an edit of the BackupMirror"
	}
	if heldByRetention := r.HoldUntil.After(r.Since); heldByRetention {
		message += ". Retention keeps the Backup for it until " + text.Time(r.HoldUntil)
	}
	return message
}

// describe returns the sentences about the change log that follow the description of a copy, or "".
func (l LogRecord) describe() string {
	since := text.Time(l.Since)
	switch {
	case l.State == "":
		return ""
	case l.State == mirrorv1alpha1.StateCopied:
		return ". Its change log is copied too"
	case l.Since.IsZero():
		return ". Its change log is being copied"
	case l.State == mirrorv1alpha1.StateLimited:
		return ". The copy of its change log has waited since " + since +
			", because this namespace has used its daily limit"
	}
	return ". The copy of its change log has failed since " + since + ". The controller's log has the cause"
}
