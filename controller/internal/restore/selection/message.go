package selection

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// message is an encoded protobuf message. A field that is missing, or follows invalid bytes, has its zero value.
type message []byte

// each calls yield with the encoded value of each field of a number and type, until that returns false.
func (m message) each(number protowire.Number, kind protowire.Type, yield func([]byte) bool) {
	for len(m) > 0 {
		foundNumber, foundKind, tag := protowire.ConsumeTag(m)
		if tag < 0 || foundKind == protowire.StartGroupType { // groups nest, and Kubernetes has none
			return
		}
		size := protowire.ConsumeFieldValue(foundNumber, foundKind, m[tag:])
		if size < 0 || (foundNumber == number && foundKind == kind && !yield(m[tag:tag+size])) {
			return
		}
		m = m[tag+size:]
	}
}

// children returns the items of a repeated field. It stops at one more than maxItems.
func (m message) children(number protowire.Number) (all []message) {
	m.each(number, protowire.BytesType, func(encoded []byte) bool {
		value, _ := protowire.ConsumeBytes(encoded)
		all = append(all, value)
		return len(all) <= maxItems
	})
	return all
}

func (m message) child(number protowire.Number) (value message) {
	m.each(number, protowire.BytesType, func(encoded []byte) bool {
		value, _ = protowire.ConsumeBytes(encoded)
		return false
	})
	return value
}

func (m message) text(number protowire.Number) string { return string(m.child(number)) }

func (m message) integer(number protowire.Number) int64 {
	var value uint64
	m.each(number, protowire.VarintType, func(encoded []byte) bool {
		value, _ = protowire.ConsumeVarint(encoded)
		return false
	})
	return int64(value) //nolint:gosec // protobuf encodes negative integers as their two's complement
}

// hasInteger tells a field that is 0 from one that is missing.
func (m message) hasInteger(number protowire.Number) (found bool) {
	m.each(number, protowire.VarintType, func([]byte) bool {
		found = true
		return false
	})
	return found
}

// without returns a copy that lacks a field.
func (m message) without(number protowire.Number) (out message) {
	for len(m) > 0 {
		foundNumber, foundKind, tag := protowire.ConsumeTag(m)
		if tag < 0 || foundKind == protowire.StartGroupType {
			break
		}
		size := protowire.ConsumeFieldValue(foundNumber, foundKind, m[tag:])
		if size < 0 {
			break
		}
		if foundNumber != number {
			out = append(out, m[:tag+size]...)
		}
		m = m[tag+size:]
	}
	return out
}

// edit returns a copy in which change has replaced the encoded value of each field of a number and type. Unknown fields are kept.
func (m message) edit(number protowire.Number, kind protowire.Type, change func(encoded []byte) []byte) (out message) {
	for len(m) > 0 {
		foundNumber, foundKind, tag := protowire.ConsumeTag(m)
		if tag < 0 || foundKind == protowire.StartGroupType {
			break
		}
		size := protowire.ConsumeFieldValue(foundNumber, foundKind, m[tag:])
		if size < 0 {
			break
		}
		value := m[tag : tag+size]
		if foundNumber == number && foundKind == kind {
			value = change(value)
		}
		out, m = append(append(out, m[:tag]...), value...), m[tag+size:]
	}
	return out
}

func (m message) editChildren(number protowire.Number, change func(message) message) message {
	return m.edit(number, protowire.BytesType, func(encoded []byte) []byte {
		value, _ := protowire.ConsumeBytes(encoded)
		return protowire.AppendBytes(nil, change(value))
	})
}

// with returns a copy in which a field has another value.
func (m message) with(number protowire.Number, value []byte) message {
	out := m.editChildren(number, func(message) message { return value })
	if m.child(number) == nil {
		return protowire.AppendBytes(protowire.AppendTag(out, number, protowire.BytesType), value)
	}
	return out
}

// bodyOf returns the object in a stored value, or nil if that is not protobuf.
func bodyOf(value []byte) message {
	if envelope, ok := bytes.CutPrefix(value, []byte(protobufMagic)); ok {
		return message(envelope).child(2)
	}
	return nil
}

// withBody returns a stored protobuf value with another object in it.
func withBody(value []byte, body message) []byte {
	return append([]byte(protobufMagic), message(value[len(protobufMagic):]).with(2, body)...)
}
