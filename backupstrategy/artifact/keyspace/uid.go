package keyspace

import (
	"bytes"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protowire"
)

// protobufMagic starts each value that an API server wrote as protobuf. A runtime.Unknown follows, whose second field
// is the object.
var protobufMagic = []byte("k8s\x00")

// Numbers of the protobuf fields that lead to an object's UID.
const (
	unknownRaw     protowire.Number = 2 // runtime.Unknown.raw
	objectMetadata protowire.Number = 1 // the metadata of any object
	objectMetaUID  protowire.Number = 5 // ObjectMeta.uid
)

// UIDOf returns the UID of a stored object, or "" if it has none or is encrypted.
func UIDOf(value []byte) string {
	if unknown, ok := bytes.CutPrefix(value, protobufMagic); ok {
		object := bytesField(unknown, unknownRaw)
		metadata := bytesField(object, objectMetadata)
		return string(bytesField(metadata, objectMetaUID))
	}

	var object struct {
		Metadata struct {
			UID string `json:"uid"`
		} `json:"metadata"`
	}
	if err := json.Unmarshal(value, &object); err != nil {
		return ""
	}
	return object.Metadata.UID
}

// bytesField returns a field of a protobuf message, or nil if it is missing or the message is invalid.
func bytesField(message []byte, wanted protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		message = message[n:]
		if number == wanted && kind == protowire.BytesType {
			text, _ := protowire.ConsumeBytes(message)
			return text
		}
		if n = protowire.ConsumeFieldValue(number, kind, message); n < 0 {
			return nil
		}
		message = message[n:]
	}
	return nil
}
