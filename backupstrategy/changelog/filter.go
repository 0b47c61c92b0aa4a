package changelog

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// FilterVersion selects the rule by which a log leaves out the runtime state of API servers. The version is stored, and
// never changes within a log, because two writers of the log would otherwise disagree on the chain.
type FilterVersion int

const (
	// FilterByKey leaves out every change of a key for which Ignored is true, whichever client made the change.
	FilterByKey FilterVersion = iota
	// FilterByValue leaves out a put of such a key only if the value has an API server's encoding. New logs use it.
	FilterByValue
)

// Ignored reports whether a key is named like runtime state of a control plane: a Lease, the address of an API server,
// or another key that keyspace.OfServers knows. The key includes its prefix. Omits decides whether a change of such a
// key is really left out.
func Ignored(key []byte) bool {
	// Only two forms of keys can match: /PREFIX/PATH, and a name without any slash, such as compact_rev_key.
	rest, startsWithSlash := bytes.CutPrefix(key, []byte("/"))
	_, belowPrefix, hasPrefix := bytes.Cut(rest, []byte("/"))
	if hasPrefix {
		return startsWithSlash && keyspace.OfServers(belowPrefix)
	}
	return !startsWithSlash && keyspace.OfServers(key)
}

// Omits reports whether a log leaves out the change of a key to a value. A deletion has no value.
func (v FilterVersion) Omits(key, value []byte) bool {
	if !Ignored(key) {
		return false
	}
	if v == FilterByKey {
		return true
	}
	// API servers store encoded objects in these keys, except for the compaction key, which holds a plain number.
	return hasAPIServerEncoding(value) || isCompactionKey(key)
}

func hasAPIServerEncoding(value []byte) bool {
	isProtobuf := bytes.HasPrefix(value, []byte("k8s\x00"))
	isEncrypted := bytes.HasPrefix(value, []byte("k8s:enc:"))
	return isProtobuf || isEncrypted
}

func isCompactionKey(key []byte) bool {
	lastPart := key[bytes.LastIndexByte(key, '/')+1:]
	return bytes.HasPrefix(lastPart, []byte("compact_rev_key"))
}

// Filter returns the event that a log records for a change, or false if the log records nothing. Leased keys are not
// restored, so a put with a lease is recorded as a deletion. If such a put creates the key, there is nothing to delete,
// and nothing is recorded.
func (v FilterVersion) Filter(e Event, leased bool) (Event, bool) {
	if v.Omits(e.Key, e.Value) {
		return Event{}, false
	}

	createsKey := !e.Deleted && e.Version == 1
	if leased && createsKey {
		return Event{}, false
	}
	if leased || e.Deleted {
		return Event{Key: e.Key, Deleted: true}, true
	}
	return e, true
}

// Filter is FilterByKey.Filter.
func Filter(e Event, leased bool) (Event, bool) { return FilterByKey.Filter(e, leased) }
