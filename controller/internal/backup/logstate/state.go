// Package logstate holds what the controller, the writer, restores and the plugin share about change logs: one ConfigMap for each logged
// etcd and the signing keys, all in the controller's namespace, and the annotation of each base.
package logstate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// Why a log, or the window of a base, ended. They are stored. The writer has further causes of its own.
const (
	CauseSwitchedOff        = "SwitchedOff"
	CauseClusterChanged     = "ClusterChanged"
	CauseDestinationChanged = "DestinationChanged"
	CauseCompacted          = "Compacted"
	// CauseAuthChanged is found only in logs of earlier releases, which ended when etcd's users changed.
	CauseAuthChanged = "AuthChanged"
	// CauseSegmentsMissing means that the log continues, but the store lacks its next segments.
	CauseSegmentsMissing = "SegmentsMissing"
	// CauseLagging means that the log is open, but its head has fallen behind.
	CauseLagging = "Lagging"
	// CauseAuditMismatch means that the log continues, but failed an audit from there on.
	CauseAuditMismatch = "AuditMismatch"
	// CauseHeadLost means that the state no longer has the log's head, so its end is unknown.
	CauseHeadLost = "HeadLost"
)

const (
	// maxEnded bounds the heads of ended logs. The newest keepEnded always stay, because the writer's backoff counts them.
	maxEnded  = 32
	keepEnded = 8
	// maxAuthChanges bounds Log.AuthChanges.
	maxAuthChanges = 16
	// idleInterval is how often the writer moves the head of a log with nothing to record.
	idleInterval = time.Minute
)

// ErrMismatch means that a range of a log failed its audit.
var ErrMismatch = errors.New("the change log failed its audit")

// State is the content of one etcd's ConfigMap.
type State struct {
	Namespace, Application string
	// Assignment is nil if the log is switched off, or the EtcdCluster is gone. The controller writes it and the Ledger.
	Assignment *Assignment
	Ledger     Ledger
	// Logs are the writer's.
	Logs Logs
	// FlushRequest is the time that a restore has last asked the open log to reach. It is answered once the head is there.
	FlushRequest time.Time

	object  metav1.ObjectMeta // identifies the version of the ConfigMap that was read
	rawLogs string
}

// Assignment tells the writer to record an etcd.
type Assignment struct {
	ClusterUID    string                     `json:"clusterUID"`
	Lineage       string                     `json:"lineage"`
	Destination   backupstrategy.Destination `json:"destination"`
	FlushInterval metav1.Duration            `json:"flushInterval"`
}

// Logs are the heads of one etcd's logs.
type Logs struct {
	Open  *Log  `json:"open,omitempty"`
	Ended []Log `json:"ended,omitempty"` // oldest first
	// Problem says why the writer cannot advance. Tenants read it on their Plan.
	Problem string `json:"problem,omitempty"`
}

// Log is one unbroken run of revisions.
type Log struct {
	Head        changelog.Head             `json:"head"`
	ClusterUID  string                     `json:"clusterUID"`
	Destination backupstrategy.Destination `json:"destination"`
	// Filter is the one that the log started with.
	Filter changelog.FilterVersion `json:"filter,omitempty"`
	// Auth identifies the state of etcd's users and roles at the head. Only the writer interprets it.
	Auth string `json:"auth,omitempty"`
	// AuthChanges are the periods in which users or roles changed while authentication was on, oldest first. The log lacks such changes.
	AuthChanges []Period `json:"authChanges,omitempty"`
	// Last identifies the head's revision, so that the writer recognizes another history that has reached the same number.
	Last  Fingerprint `json:"last,omitzero"`
	Cause string      `json:"cause,omitempty"` // empty while the log is open
	// MergeFrom is the revision at which the writer continues to merge segments. It may be behind.
	MergeFrom int64 `json:"mergeFrom,omitempty"`
}

// Source returns an imaginary snapshot in the log's destination, for functions that open the store or the log beside a snapshot.
func (l Log) Source() location.Source {
	return location.Source{S3Object: l.Destination.Object(l.Destination.Prefix + "x.db")}
}

// Period is a span of time.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Fingerprint has checksums of the unfiltered events of one revision. Each is 0 if there are no such events.
type Fingerprint struct {
	Revision int64  `json:"revision"`
	Puts     uint32 `json:"puts,omitempty"`
	Deletes  uint32 `json:"deletes,omitempty"`
}

// WithAuthChange returns the log with another change of users or roles. If there are too many, it joins the oldest two.
func (l Log) WithAuthChange(p Period) Log {
	changes := append(slices.Clone(l.AuthChanges), p)
	if len(changes) > maxAuthChanges {
		changes[1].From = changes[0].From
		changes = changes[1:]
	}
	l.AuthChanges = changes
	return l
}

// AuthChangeBetween returns the last period in which users or roles may have changed after a base and before a target.
func (l Log) AuthChangeBetween(base, target time.Time) (Period, bool) {
	for _, p := range slices.Backward(l.AuthChanges) {
		if p.To.After(base) && p.From.Before(target) {
			return p, true
		}
	}
	return Period{}, false
}

// ID returns the ID of the log.
func (l Log) ID() string { return l.Head.LogID }

// Ledger is what the controller remembers.
type Ledger struct {
	// Plans are the Plans whose Backups become bases.
	Plans []string `json:"plans,omitempty"`
	// Requests are the BackupJobs that were recently requested to take a base, oldest first.
	Requests []Request `json:"requests,omitempty"`
	// Swept are the ended logs of which nothing is left in the store.
	Swept []string `json:"swept,omitempty"`
	// Mismatches are the ranges that failed their audit, oldest first.
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	// AuditFailed means that the last audit found a mismatch. It outlasts the deletion of the bases.
	AuditFailed bool `json:"auditFailed,omitempty"`
	// Holes are the ranges that the store lacked when it was last listed, in the order of each log.
	Holes []Hole `json:"holes,omitempty"`
	// KeysChanged is when a control plane last joined the etcd, or got a new CA or service-account key.
	KeysChanged time.Time `json:"keysChanged,omitzero"`
	// Retention is the longest changeLog.retention of the Plans.
	Retention metav1.Duration `json:"retention,omitzero"`
	// Trimmed has, by log ID, the revision below which bases have expired for good. It is saved before anything of them is deleted.
	Trimmed map[string]int64 `json:"trimmed,omitempty"`
}

// Hole is a range of a log whose segments are missing.
type Hole struct {
	LogID string `json:"logID"`
	changelog.Hole
	Found time.Time `json:"found"`
}

// Request is the intent to create a BackupJob for a log.
type Request struct {
	LogID string    `json:"logID"`
	Job   string    `json:"job"`
	At    time.Time `json:"at"`
	// Refresh means that the log had a base, but its keys or users were outdated.
	Refresh bool `json:"refresh,omitempty"`
}

// Mismatch says that the base at revision From plus the log differs from the base at revision To.
type Mismatch struct {
	LogID string `json:"logID"`
	From  int64  `json:"from"`
	To    int64  `json:"to"`
	// Since is the start of the first base's window.
	Since time.Time `json:"since"`
	// Finding holds counts and key names, and never a value.
	Finding string `json:"finding"`
	// Damaged means that the log could not be read. A restore detects that too, and may succeed from a mirror.
	Damaged bool `json:"damaged,omitempty"`
}

// All returns the ended logs and the open one, oldest first.
func (s State) All() []Log {
	if s.Logs.Open == nil {
		return s.Logs.Ended
	}
	return append(slices.Clip(s.Logs.Ended), *s.Logs.Open)
}

// Log returns the open or ended log with the ID.
func (s State) Log(id string) (Log, bool) {
	for _, l := range s.All() {
		if l.ID() == id {
			return l, true
		}
	}
	return Log{}, false
}

// Outdated returns the cause for which the assignment ends the open log, or "".
func (s State) Outdated() string {
	open, a := s.Logs.Open, s.Assignment
	switch {
	case open == nil:
		return ""
	case a == nil && len(s.Ledger.Plans) == 0:
		return CauseSwitchedOff
	case a == nil, a.ClusterUID != open.ClusterUID, a.Lineage != open.Head.Lineage:
		return CauseClusterChanged
	case a.Destination != open.Destination:
		return CauseDestinationChanged
	}
	return ""
}

// End returns the logs with the open one ended. If there are too many, it drops one that was swept, or else the oldest.
func (s State) End(cause string) Logs {
	logs := Logs{Ended: slices.Clone(s.Logs.Ended), Problem: s.Logs.Problem}
	if s.Logs.Open == nil {
		return logs
	}
	ended := *s.Logs.Open
	ended.Cause = cause
	logs.Ended = append(logs.Ended, ended)
	if n := len(logs.Ended); n > maxEnded {
		drop := max(0, slices.IndexFunc(logs.Ended[:n-keepEnded], func(l Log) bool { return slices.Contains(s.Ledger.Swept, l.ID()) }))
		logs.Ended = slices.Delete(logs.Ended, drop, drop+1)
	}
	return logs
}

// Audited returns an ErrMismatch if the revisions after a base, up to the target, include some whose audit found different keys.
func (s State) Audited(logID string, base, target int64) error {
	for _, m := range s.Ledger.Mismatches {
		if m.LogID == logID && !m.Damaged && max(base, m.From) < min(target, m.To) {
			return fmt.Errorf("%w between revisions %d and %d: %s. Choose a target before %s, or a later Backup as the base",
				ErrMismatch, m.From, m.To, m.Finding, formatTime(m.Since))
		}
	}
	return nil
}

// MaxLag returns how far a head may be behind before the log counts as lagging: two missed moves, and time for the upload.
func MaxLag(flushInterval time.Duration) time.Duration {
	return 2*max(flushInterval, idleInterval) + time.Minute
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
