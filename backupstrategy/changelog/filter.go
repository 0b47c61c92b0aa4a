package changelog

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// FilterVersion says how a log recognizes the runtime state of API servers, which it leaves out. It is stored, and never changes within a
// log: two writers would otherwise disagree on the chain.
type FilterVersion int

const (
	// FilterByKey leaves out every change of a key for which Ignored is true, whoever wrote it.
	FilterByKey FilterVersion = iota
	// FilterByValue leaves out only the puts of those keys that have an API server's encoding. New logs use it.
	FilterByValue
)

// Ignored reports whether a key is named like runtime state of a control plane. The key includes its prefix.
func Ignored(key []byte) bool {
	rest, rooted := bytes.CutPrefix(key, []byte("/"))
	_, below, nested := bytes.Cut(rest, []byte("/"))
	if nested {
		return rooted && keyspace.OfServers(below)
	}
	return !rooted && keyspace.OfServers(key)
}

// Omits reports whether a log leaves out the change of a key to a value. A deletion has no value.
func (v FilterVersion) Omits(key, value []byte) bool {
	if !Ignored(key) {
		return false
	}
	// API servers store protobuf or encrypted objects, and a plain number in their compaction key.
	return v == FilterByKey || bytes.HasPrefix(value, []byte("k8s\x00")) || bytes.HasPrefix(value, []byte("k8s:enc:")) ||
		bytes.HasPrefix(key[bytes.LastIndexByte(key, '/')+1:], []byte("compact_rev_key"))
}

// Filter returns what a log records for an event, or false for nothing. Leased keys are not restored, so a put with a lease is recorded
// as a deletion, unless it creates the key.
func (v FilterVersion) Filter(e Event, leased bool) (Event, bool) {
	switch {
	case v.Omits(e.Key, e.Value), leased && !e.Deleted && e.Version == 1:
		return Event{}, false
	case leased, e.Deleted:
		return Event{Key: e.Key, Deleted: true}, true
	}
	return e, true
}

// Filter is FilterByKey.Filter.
func Filter(e Event, leased bool) (Event, bool) { return FilterByKey.Filter(e, leased) }
