package kube

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// protobufMagic starts each value that an API server wrote as protobuf.
const protobufMagic = "k8s\x00"

// message is an encoded protobuf message. A field that is missing, or that follows invalid bytes, has its zero value.
//
// The package edits objects in this form, because Kubernetes' Go types would drop the fields that they do not know.
type message []byte

// wireField is one field of a message.
type wireField struct {
	number   protowire.Number
	wireType protowire.Type
	// tag and value are still encoded. Together they are all bytes of the field.
	tag   []byte
	value []byte
}

// cutField splits a message after its first field. It returns false at the end of the message, and at invalid bytes.
func (m message) cutField() (field wireField, rest message, ok bool) {
	number, wireType, tagSize := protowire.ConsumeTag(m)
	if tagSize < 0 {
		return wireField{}, nil, false
	}
	if wireType == protowire.StartGroupType {
		// Groups can nest deeply, and no Kubernetes type has a group.
		return wireField{}, nil, false
	}

	valueSize := protowire.ConsumeFieldValue(number, wireType, m[tagSize:])
	if valueSize < 0 {
		return wireField{}, nil, false
	}

	end := tagSize + valueSize
	return wireField{number: number, wireType: wireType, tag: m[:tagSize], value: m[tagSize:end]}, m[end:], true
}

// findField returns the encoded value of the first field with a number and type, and the fields that follow it.
func (m message) findField(number protowire.Number, wireType protowire.Type) ([]byte, message, bool) {
	for {
		field, rest, ok := m.cutField()
		if !ok {
			return nil, nil, false
		}
		if field.number == number && field.wireType == wireType {
			return field.value, rest, true
		}
		m = rest
	}
}

// children returns the items of a repeated field. It stops after MaxItems+1 items, so that a caller can still see that
// the list is too long.
func (m message) children(number protowire.Number) []message {
	var items []message
	for len(items) <= MaxItems {
		encoded, rest, found := m.findField(number, protowire.BytesType)
		if !found {
			break
		}
		item, _ := protowire.ConsumeBytes(encoded)
		items = append(items, item)
		m = rest
	}
	return items
}

// child returns a field that holds a message, a string or bytes. It returns nil only if the field is missing.
func (m message) child(number protowire.Number) message {
	encoded, _, found := m.findField(number, protowire.BytesType)
	if !found {
		return nil
	}
	value, _ := protowire.ConsumeBytes(encoded)
	return value
}

func (m message) text(number protowire.Number) string {
	return string(m.child(number))
}

func (m message) integer(number protowire.Number) int64 {
	encoded, _, found := m.findField(number, protowire.VarintType)
	if !found {
		return 0
	}
	value, _ := protowire.ConsumeVarint(encoded)
	return int64(value) //nolint:gosec // protobuf encodes negative integers as their two's complement
}

// hasInteger reports whether an integer field is present, even if its value is 0.
func (m message) hasInteger(number protowire.Number) bool {
	_, _, found := m.findField(number, protowire.VarintType)
	return found
}

// without returns a copy of the message that lacks a field.
func (m message) without(number protowire.Number) message {
	var out message
	for {
		field, rest, ok := m.cutField()
		if !ok {
			return out
		}
		if field.number != number {
			out = append(out, field.tag...)
			out = append(out, field.value...)
		}
		m = rest
	}
}

// edit returns a copy of the message in which replace has changed the encoded value of each field with a number and
// type. All other fields are kept, including unknown ones.
func (m message) edit(number protowire.Number, wireType protowire.Type, replace func(encoded []byte) []byte) message {
	var out message
	for {
		field, rest, ok := m.cutField()
		if !ok {
			return out
		}
		if field.number == number && field.wireType == wireType {
			field.value = replace(field.value)
		}
		out = append(out, field.tag...)
		out = append(out, field.value...)
		m = rest
	}
}

// editChildren is edit for the fields that hold a message, a string or bytes. It passes them without their length.
func (m message) editChildren(number protowire.Number, replace func(message) message) message {
	return m.edit(number, protowire.BytesType, func(encoded []byte) []byte {
		value, _ := protowire.ConsumeBytes(encoded)
		return protowire.AppendBytes(nil, replace(value))
	})
}

// with returns a copy of the message in which a field has the given value. A missing field is added.
func (m message) with(number protowire.Number, value []byte) message {
	out := m.editChildren(number, func(message) message { return value })
	if m.child(number) == nil {
		return appendChild(out, number, value)
	}
	return out
}

// appendChild appends a field that holds a message, a string or bytes.
func appendChild(m message, number protowire.Number, value []byte) message {
	m = protowire.AppendTag(m, number, protowire.BytesType)
	return protowire.AppendBytes(m, value)
}

// IsProtobuf reports whether an API server wrote a stored value as protobuf.
func IsProtobuf(value []byte) bool {
	return bytes.HasPrefix(value, []byte(protobufMagic))
}

// envelopeOf returns the message that wraps the object in a stored value. The value must be protobuf.
func envelopeOf(value []byte) message {
	return value[len(protobufMagic):]
}

// bodyOf returns the object in a stored value, or nil if the value is not protobuf.
func bodyOf(value []byte) message {
	if !IsProtobuf(value) {
		return nil
	}
	return envelopeOf(value).child(envelopeRaw)
}

// withBody returns a copy of a stored protobuf value that holds another object.
func withBody(value []byte, body message) []byte {
	envelope := envelopeOf(value).with(envelopeRaw, body)
	return append([]byte(protobufMagic), envelope...)
}
