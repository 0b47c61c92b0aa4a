// Package changelog writes, verifies and reads the change log of an etcd. The log holds the revisions between the
// etcd's snapshots, so that a restore can rebuild the state at a chosen time. The format is described in
// docs/reference/stored-formats.md.
//
// The package uses these terms:
//   - A log is one unbroken run of revisions. After a gap, the writer starts another log with a new ID.
//   - A segment is an object in the store that holds a range of the log's revisions. Segments may overlap.
//   - A base is a snapshot to which the log can be applied. A base record in the store binds the snapshot to the log.
//   - The head says how far the log has been written. It is kept outside the store.
//   - The chain is a running hash over the log's revisions. It shows whether two segments continue each other.
//
// Other tenants may be able to write to the store. Every object therefore has a signed name that includes its size and
// hash, and nothing is parsed or decompressed before both match. An object is called genuine if a trusted key has
// signed its name.
package changelog

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"time"
)

const (
	// formatVersion is the version of segment headers and base records.
	formatVersion = 1
	// idBytes is the length of a log ID or a key ID before it is encoded in hex.
	idBytes = 8
)

// idPattern matches a log ID or a key ID.
var idPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

// Identity names a log: one unbroken run of revisions of one etcd.
type Identity struct {
	Namespace   string `json:"namespace"`
	Application string `json:"application"`
	Lineage     string `json:"lineage"`
	ClusterID   string `json:"clusterID"`
	LogID       string `json:"logID"`
}

// NewLogID returns a random log ID.
func NewLogID() string {
	var id [idBytes]byte
	_, _ = rand.Read(id[:]) // Read never fails.
	return hex.EncodeToString(id[:])
}

func checkLogID(id string) error {
	if !idPattern.MatchString(id) {
		return fmt.Errorf("the change log ID %.40q is not 16 lowercase hex digits", id)
	}
	return nil
}

// Chain is a running SHA-256 over a log's identity and its recorded revisions. It leaves out the times of the revisions
// and the boundaries of segments, so that all writers of a log compute the same value.
type Chain [sha256.Size]byte

// String returns the value in hex.
func (c Chain) String() string { return hex.EncodeToString(c[:]) }

// MarshalText implements encoding.TextMarshaler.
func (c Chain) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Chain) UnmarshalText(text []byte) error {
	raw, err := hex.DecodeString(string(text))
	wellFormed := err == nil && len(raw) == len(c)
	if !wellFormed {
		return fmt.Errorf("the chain value %.80q is not 64 hex digits", text)
	}
	copy(c[:], raw)
	return nil
}

// next returns the chain's value after a record.
func (c Chain) next(record []byte) (next Chain) {
	hash := sha256.New()
	_, _ = hash.Write(c[:])
	_, _ = hash.Write(record[bothTimesBytes:])
	hash.Sum(next[:0])
	return next
}

// Event is the change of one key.
type Event struct {
	Key, Value []byte
	// CreateRevision and Version are the values that etcd reports for the key. A deletion has neither, and no value.
	CreateRevision, Version int64
	Deleted                 bool
}

// Revision is what one etcd transaction changed.
type Revision struct {
	Number int64
	// Received is when the writer received the revision.
	Received time.Time
	// NotBefore is the earliest time at which the revision can have happened. It is zero if the revision happened when
	// the writer received it.
	NotBefore time.Time
	Events    []Event
}

// Head says how far a log has been written. It is kept outside the store, so that a reader notices when the last
// segments are missing.
type Head struct {
	Identity
	// Start is the revision after which the log begins, and Started is the time at which the log began.
	Start   int64     `json:"start"`
	Started time.Time `json:"started"`
	// Stored is the last revision that a segment covers, and Chain is the chain's value at that revision.
	Stored int64 `json:"stored"`
	Chain  Chain `json:"chain"`
	// Revision is the last revision that the writer has seen. The revisions after Stored had nothing to record.
	Revision int64 `json:"revision"`
	// Through is the time up to which the log is complete.
	Through time.Time `json:"through"`
}

// NewHead returns the head of an empty log that begins after a revision.
func NewHead(id Identity, revision int64, now time.Time) Head {
	var chainSeed []byte
	for _, field := range []string{id.Namespace, id.Application, id.Lineage, id.ClusterID, id.LogID} {
		chainSeed = appendBytes(chainSeed, []byte(field))
	}

	now = now.UTC()
	return Head{
		Identity: id,
		Start:    revision,
		Started:  now,
		Stored:   revision,
		Chain:    sha256.Sum256(chainSeed),
		Revision: revision,
		Through:  now,
	}
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
