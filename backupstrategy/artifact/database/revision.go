package database

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	revisionSize = 17 // main, an underscore, sub
	tombstone    = 't'
)

// revision takes an entry of the key space: a revision, and the key and value that it wrote.
func (r *report) revision(key, value []byte, at int64) error {
	main, deleted, ok := parseRevision(key)
	if !ok {
		return broken(at, "%s is no revision of a key", short(key))
	}
	kv, err := keyValue(value)
	if err != nil {
		return broken(at, "what revision %d wrote cannot be read: %v", main, err)
	}
	r.facts.Revision = max(r.facts.Revision, main)
	r.facts.Revisions++
	if len(kv.key) == 0 {
		// What a restore with a bump leaves behind: it moves the revision and is no key.
		return nil
	}
	prefix := r.prefixes.number(kv.key)
	r.nodes.written(kv.key, deleted)
	if deleted {
		return r.tally.remove(kv.key, prefix)
	}
	s := keyState{bytes: int64(len(kv.key) + len(kv.value)), prefix: prefix, trait: r.traits.number(kv.key, kv.value)}
	if kv.leased {
		s.flags = stateLeased
	}
	return r.tally.put(kv.key, s)
}

func parseRevision(b []byte) (main int64, deleted, ok bool) {
	if len(b) != revisionSize && (len(b) != revisionSize+1 || b[revisionSize] != tombstone) || b[8] != '_' || b[0] > 0x7f {
		return 0, false, false
	}
	return int64(binary.BigEndian.Uint64(b)), len(b) > revisionSize, true //nolint:gosec // the sign bit is clear
}

// storedKey is the part of a mvccpb.KeyValue that is counted.
type storedKey struct {
	key, value []byte
	leased     bool
}

func keyValue(b []byte) (kv storedKey, err error) {
	err = fields(b, func(number protowire.Number, text []byte, n uint64) {
		switch number {
		case 1:
			kv.key = text
		case 5:
			kv.value = text
		case 6:
			kv.leased = n != 0
		}
	})
	return kv, err
}

// fields calls back for each field of a protobuf message: text for bytes, value for numbers.
func fields(b []byte, each func(number protowire.Number, text []byte, value uint64)) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		var text []byte
		var value uint64
		switch kind {
		case protowire.BytesType:
			text, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			value, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(number, kind, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		each(number, text, value)
		b = b[n:]
	}
	return nil
}
