package manifest

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// mapValueField is the field number of a map's value. Protobuf encodes a map as a list of messages, each with the key
// in field 1 and the value in field 2.
const mapValueField = 2

// unknownFields finds the fields of a valid message that its Go type lacks, and returns paths such as ".spec.#45". A
// newer API server may have written such fields, and the generated decoders skip them silently.
func unknownFields(message []byte, goType reflect.Type, path string) (unknown []string) {
	fields := fieldsOf(goType)
	if len(fields) == 0 {
		return nil
	}

	for len(message) > 0 {
		number, wireType, length := protowire.ConsumeField(message)
		if length < 0 {
			break
		}
		var content []byte
		if wireType == protowire.BytesType {
			_, _, tagLength := protowire.ConsumeTag(message)
			content, _ = protowire.ConsumeBytes(message[tagLength:])
		}
		message = message[length:]

		if field, known := fields[number]; known {
			unknown = append(unknown, unknownFields(content, field.content, path+field.path)...)
		} else if !isHarmless(goType, wireType, content) {
			unknown = append(unknown, fmt.Sprintf("%s.#%d", path, number))
		}
	}
	return unknown
}

// isHarmless takes a field that fieldsOf does not list, and reports whether decoding loses nothing by it.
func isHarmless(goType reflect.Type, wireType protowire.Type, content []byte) bool {
	// fieldsOf lists only the value of a map's entry. The other field is the key, which the decoder keeps.
	if goType.Kind() == reflect.Map {
		return true
	}
	// Until Kubernetes 1.25, API servers stored an empty metadata.clusterName in every object.
	isEmptyString := wireType == protowire.BytesType && len(content) == 0
	return goType == reflect.TypeFor[metav1.ObjectMeta]() && isEmptyString
}

// protobufField describes one field of a message.
type protobufField struct {
	// path is a dot and the field's JSON name. It is empty for an inline struct.
	path string
	// content is the Go type of the field, or of its elements.
	content reflect.Type
}

// fieldCache has the result of fieldsOf for each type.
var fieldCache sync.Map

// fieldsOf returns the protobuf fields of a Go type by number. Scalars have no fields, and neither have types with
// their own encoding, such as Time.
func fieldsOf(goType reflect.Type) map[protowire.Number]protobufField {
	if cached, ok := fieldCache.Load(goType); ok {
		return cached.(map[protowire.Number]protobufField)
	}

	fields := map[protowire.Number]protobufField{}
	switch goType.Kind() {
	case reflect.Map:
		fields[mapValueField] = protobufField{content: elementOf(goType.Elem())}
	case reflect.Struct:
		for field := range goType.Fields() {
			if number, ok := protobufNumber(field); ok {
				fields[number] = protobufField{path: jsonPath(field), content: elementOf(field.Type)}
			}
		}
	}
	fieldCache.Store(goType, fields)
	return fields
}

// protobufNumber returns the number in a tag such as `protobuf:"bytes,2,opt,name=spec"`.
func protobufNumber(field reflect.StructField) (protowire.Number, bool) {
	_, afterWireType, _ := strings.Cut(field.Tag.Get("protobuf"), ",")
	digits, _, _ := strings.Cut(afterWireType, ",")
	number, err := strconv.ParseInt(digits, 10, 32)
	return protowire.Number(number), err == nil
}

// jsonPath returns the value of protobufField.path.
func jsonPath(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return strings.TrimSuffix("."+name, ".")
}

// elementOf returns the type behind any pointers and slices.
func elementOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}
