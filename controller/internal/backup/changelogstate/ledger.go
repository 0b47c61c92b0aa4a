package changelogstate

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// Ledger is what the controller remembers about the logs of one etcd.
type Ledger struct {
	// Plans are the names of the Plans whose Backups become bases.
	Plans []string `json:"plans,omitempty"`
	// Requests are the BackupJobs that were recently requested to take a base, oldest first.
	Requests []Request `json:"requests,omitempty"`
	// Swept are the IDs of the ended logs that have been deleted from the store.
	Swept []string `json:"swept,omitempty"`
	// Mismatches are the ranges that failed their audit, oldest first.
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	// AuditFailed means that the last audit found a mismatch. It stays set even if the audited bases are deleted.
	AuditFailed bool `json:"auditFailed,omitempty"`
	// Holes are the ranges that the store lacked when it was last listed. The holes of each log are in order.
	Holes []Hole `json:"holes,omitempty"`
	// KeysChanged is when a control plane last joined the etcd, or got a new CA or service-account key.
	KeysChanged time.Time `json:"keysChanged,omitzero"`
	// Retention is the longest changeLog.retention of the Plans.
	Retention metav1.Duration `json:"retention,omitzero"`
	// Trimmed has, by log ID, the revision below which all bases have expired for good. The controller saves it before
	// it deletes any of their records or segments.
	Trimmed map[string]int64 `json:"trimmed,omitempty"`
}

// Hole is a range of a log whose segments are missing.
type Hole struct {
	LogID string `json:"logID"`
	changelog.Hole
	// Found is when the controller first noticed the hole.
	Found time.Time `json:"found"`
}

// Request is the intent to create a BackupJob that takes a base for a log.
type Request struct {
	LogID string    `json:"logID"`
	Job   string    `json:"job"`
	At    time.Time `json:"at"`
	// Refresh means that the log had a base already, but the keys or users in that base were outdated.
	Refresh bool `json:"refresh,omitempty"`
}

// Mismatch is a failed audit: applying the log to the base at revision From did not give the base at revision To.
type Mismatch struct {
	LogID string `json:"logID"`
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	// Since is the start of the first base's window.
	Since time.Time `json:"since"`
	// Finding describes the difference with counts and key names. It never has a value.
	Finding string `json:"finding"`
	// Damaged means that the log could not be read. A restore detects that too, and may succeed from a mirror.
	Damaged bool `json:"damaged,omitempty"`
}
