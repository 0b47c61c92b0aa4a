package changelogstate

import (
	"bytes"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// SystemNamespaceKey follows a control plane's schema in the key of its namespace kube-system. No API server deletes
// that namespace, so the key disappears only together with all data of the control plane.
const SystemNamespaceKey = "/namespaces/kube-system"

// Deletion is the deletion of a control plane's data, as a change log shows it.
//
// A deletion is final, unless a later snapshot lists the control plane intact. The API server outlives its data by
// some seconds, and writes kube-system again, so later writes prove nothing.
type Deletion struct {
	Schema   backupstrategy.Schema
	Revision int64
	// At is when the writer received the deletion.
	At time.Time
	// Before is the last moment at which the data certainly existed. After an outage of the writer, that can be long
	// before At.
	Before time.Time
}

// Follows reports whether the deletion happened after a snapshot, which therefore cannot undo it. The revision is zero
// if it is unknown.
func (d Deletion) Follows(takenAt time.Time, revision int64) bool {
	return !takenAt.After(d.At) && revision < d.Revision
}

// DeletionsIn returns the control planes whose data a revision deletes. A restore may write them again, which only
// Wipes can tell.
func DeletionsIn(revision changelog.Revision) []Deletion {
	var deletions []Deletion
	for _, event := range revision.Events {
		if !event.Deleted {
			continue
		}
		schema, rest := SplitKey(event.Key)
		if string(rest) != SystemNamespaceKey {
			continue
		}
		deletions = append(deletions, Deletion{
			Schema:   backupstrategy.Schema(schema),
			Revision: revision.Number,
			At:       revision.Received,
			Before:   earliestTimeOf(revision).Add(-time.Millisecond),
		})
	}
	return deletions
}

// earliestTimeOf returns the earliest time at which a revision can have happened.
func earliestTimeOf(revision changelog.Revision) time.Time {
	if revision.NotBefore.IsZero() {
		return revision.Received
	}
	return revision.NotBefore
}

// SplitKey splits an etcd key of the form /SCHEMA/PATH into SCHEMA and /PATH. Both are empty for any other key.
func SplitKey(key []byte) (schema, rest []byte) {
	trimmed, startsWithSlash := bytes.CutPrefix(key, []byte("/"))
	end := bytes.IndexByte(trimmed, '/')
	if !startsWithSlash || end < 0 {
		return nil, nil
	}
	return trimmed[:end], trimmed[end:]
}
