// Package changelog writes, verifies and reads the change log of an etcd: the revisions between its snapshots, from which a restore
// rebuilds the state at a chosen time. The format is described in docs/reference/change-log-format.md.
//
// Other tenants may be able to write the store. Every object therefore has a signed name that includes its size and hash, and nothing is
// parsed or decompressed before both match.
package changelog

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"time"
)

// formatVersion is the version of segment headers and base records.
const formatVersion = 1

var logIDPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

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
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

func checkLogID(id string) error {
	if !logIDPattern.MatchString(id) {
		return fmt.Errorf("the change log ID %.40q is not 16 lowercase hex digits", id)
	}
	return nil
}

// Chain is a running SHA-256 over a log's identity and its recorded revisions. It leaves out their times and the boundaries of segments,
// so that all writers of a log compute the same value.
type Chain [sha256.Size]byte

// String returns the value in hex.
func (c Chain) String() string { return hex.EncodeToString(c[:]) }

// MarshalText implements encoding.TextMarshaler.
func (c Chain) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Chain) UnmarshalText(text []byte) error {
	raw, err := hex.DecodeString(string(text))
	if err != nil || len(raw) != len(c) {
		return fmt.Errorf("the chain value %.80q is not 64 hex digits", text)
	}
	copy(c[:], raw)
	return nil
}

// Event is the change of one key.
type Event struct {
	Key, Value []byte
	// CreateRevision and Version are etcd's. A deletion has neither, and no value.
	CreateRevision, Version int64
	Deleted                 bool
}

// Revision is what one etcd transaction changed.
type Revision struct {
	Number int64
	// Received is when the writer received it.
	Received time.Time
	// NotBefore is the earliest time at which it can have happened. It is zero if that is the time of receipt.
	NotBefore time.Time
	Events    []Event
}

// Head is how far a log has been written. It is kept outside the store, so that a reader notices when the last segments are missing.
type Head struct {
	Identity
	// Start is the revision after which the log begins, and Started the time at which it did.
	Start   int64     `json:"start"`
	Started time.Time `json:"started"`
	// Stored is the last revision that a segment covers, and Chain the chain's value there.
	Stored int64 `json:"stored"`
	Chain  Chain `json:"chain"`
	// Revision is the last revision that the writer has seen. Those after Stored had nothing to record.
	Revision int64 `json:"revision"`
	// Through is the time up to which the log is complete.
	Through time.Time `json:"through"`
}

// NewHead returns the head of an empty log that begins after a revision.
func NewHead(id Identity, revision int64, now time.Time) Head {
	var seed []byte
	for _, field := range []string{id.Namespace, id.Application, id.Lineage, id.ClusterID, id.LogID} {
		seed = appendBytes(seed, []byte(field))
	}
	now = now.UTC()
	return Head{Identity: id, Start: revision, Started: now, Stored: revision, Chain: sha256.Sum256(seed), Revision: revision, Through: now}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
