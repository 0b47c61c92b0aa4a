// Package manifest turns what an API server stored in etcd into objects that can be compared, printed and applied.
package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	cbor "k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// The first bytes of a stored value identify its encoding.
var (
	protobufMagic = []byte("k8s\x00")
	cborMagic     = []byte{0xd9, 0xd9, 0xf7}
)

// Object is a decoded value.
type Object struct {
	unstructured.Unstructured
	// Losses describe stored data that the decoded object lacks. Each is a sentence about the object without its
	// subject, such as "contains text that is not UTF-8".
	Losses []string
}

// EncryptedError reports a value that the API server encrypted at rest.
type EncryptedError struct{ Provider, Key string }

// Error implements error.
func (e *EncryptedError) Error() string {
	return fmt.Sprintf(
		"it is encrypted at rest with provider %s and key %q, so only an API server that has this key can read it",
		e.Provider, e.Key)
}

// Decode decodes a value in protobuf, JSON or CBOR. Its errors never quote the value, which may be a Secret.
func Decode(value []byte) (*Object, error) {
	// An encryption key is named PROVIDER:VERSION:KEY, as in aescbc:v1:key1.
	if parts := strings.SplitN(database.EncryptionKeyOf(value), ":", 3); len(parts) == 3 {
		return nil, &EncryptedError{Provider: parts[0] + ":" + parts[1], Key: parts[2]}
	}

	o := &Object{}
	if err := o.unmarshal(value); err != nil {
		return nil, err
	}
	hasType := o.GetAPIVersion() != "" && o.GetKind() != ""
	if !hasType || o.GetName() == "" {
		return nil, errors.New("its value is not a Kubernetes object: apiVersion, kind or metadata.name is missing")
	}

	if !validText(o.Object) {
		o.Losses = append(o.Losses, "contains text that is not UTF-8. Such bytes are printed as U+FFFD")
	}
	o.upgradeToV1()
	return o, nil
}

// unmarshal fills the object from a value in any of the encodings. It drops the errors of the decoders, because they
// may quote the value.
func (o *Object) unmarshal(value []byte) error {
	switch {
	case bytes.HasPrefix(value, protobufMagic):
		return o.decodeProtobuf(value[len(protobufMagic):])
	case bytes.HasPrefix(value, cborMagic):
		if cbor.Unmarshal(value, &o.Object) != nil {
			return errors.New("its value is not valid CBOR")
		}
	default:
		if json.Unmarshal(value, &o.Object) != nil {
			return errors.New("its value is not an object in protobuf, JSON or CBOR")
		}
	}
	return nil
}

// decodeProtobuf fills the object from a protobuf envelope. The plugin must have the Go type of its kind.
func (o *Object) decodeProtobuf(data []byte) error {
	var envelope runtime.Unknown
	if envelope.Unmarshal(data) != nil {
		return errors.New("its value is not valid protobuf")
	}

	kind := envelope.GroupVersionKind()
	// For an unknown kind, typed is nil, so the type assertion fails.
	typed, _ := scheme.Scheme.New(kind)
	message, known := typed.(interface{ Unmarshal([]byte) error })
	if !known {
		return fmt.Errorf(
			"it is stored as protobuf of kind %.100q in version %.100q, which this plugin does not know. "+
				"Use a release of the plugin that supports the control plane's Kubernetes version",
			envelope.Kind, envelope.APIVersion)
	}

	err := message.Unmarshal(envelope.Raw)
	if err == nil {
		o.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	}
	if err != nil {
		return fmt.Errorf("its value is not a valid %s", kind.Kind)
	}
	o.SetGroupVersionKind(kind)
	o.recordUnknownFields(unknownFields(envelope.Raw, reflect.TypeOf(typed).Elem(), ""))
	return nil
}

// recordUnknownFields adds a loss for the protobuf fields at these paths. Fields of the status do not count, because
// the status is not printed anyway.
func (o *Object) recordUnknownFields(paths []string) {
	paths = slices.DeleteFunc(paths, func(path string) bool { return strings.HasPrefix(path, ".status.") })
	if len(paths) == 0 {
		return
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)

	const maxListed = 10
	listed := strings.Join(paths[:min(len(paths), maxListed)], ", ")
	o.Losses = append(o.Losses,
		"has protobuf fields that this plugin does not know and leaves out: "+listed+". Use a newer plugin to get them")
}

// validText reports whether all strings in a value are UTF-8. Protobuf and CBOR can store other bytes in a string, but
// JSON and YAML cannot.
func validText(value any) bool {
	switch value := value.(type) {
	case string:
		return utf8.ValidString(value)
	case []any:
		for _, item := range value {
			if !validText(item) {
				return false
			}
		}
	case map[string]any:
		for key, item := range value {
			if !utf8.ValidString(key) || !validText(item) {
				return false
			}
		}
	}
	return true
}

// field returns the value at a path, or nil.
func (o *Object) field(path ...string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, path...)
	return value
}

// mapAt returns the map at a path, or nil. Changes to the map change the object.
func (o *Object) mapAt(path ...string) map[string]any {
	m, _ := o.field(path...).(map[string]any)
	return m
}

// remove deletes keys from the map at a dotted path. If that leaves the map empty, it deletes the map too.
func (o *Object) remove(path string, keys ...string) {
	parts := strings.Split(path, ".")
	fields := o.mapAt(parts...)
	if len(fields) == 0 {
		return
	}

	for _, key := range keys {
		delete(fields, key)
	}
	if len(fields) == 0 {
		unstructured.RemoveNestedField(o.Object, parts...)
	}
}

// mapsOf returns the maps in a list.
func mapsOf(list any) (all []map[string]any) {
	items, _ := list.([]any)
	for _, item := range items {
		if m, ok := item.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}
