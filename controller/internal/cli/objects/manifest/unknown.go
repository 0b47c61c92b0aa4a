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

// mapValueField is the number of the value in the entries that protobuf encodes a map as.
const mapValueField = 2

// unknownFields returns the fields of a valid message that its Go type lacks, such as ".spec.#45". The generated decoders skip them
// silently, and a newer API server may have written them.
func unknownFields(message []byte, t reflect.Type, path string) (unknown []string) {
	fields := fieldsOf(t)
	for len(fields) > 0 && len(message) > 0 {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			break
		}
		var content []byte
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			content, _ = protowire.ConsumeBytes(message[tag:])
		}
		message = message[length:]
		switch f, known := fields[number]; {
		case known:
			unknown = append(unknown, unknownFields(content, f.content, path+f.path)...)
		case t.Kind() == reflect.Map: // the key
		case t == reflect.TypeFor[metav1.ObjectMeta]() && kind == protowire.BytesType && len(content) == 0: // clusterName, until 1.25
		default:
			unknown = append(unknown, fmt.Sprintf("%s.#%d", path, number))
		}
	}
	return unknown
}

type protobufField struct {
	path    string // a dot and the JSON name, or empty for an inline struct
	content reflect.Type
}

var fieldCache sync.Map // the results of fieldsOf

// fieldsOf returns the fields of a type by number. Scalars have none, and neither have types with their own encoding, such as Time.
func fieldsOf(t reflect.Type) map[protowire.Number]protobufField {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.(map[protowire.Number]protobufField)
	}
	fields := map[protowire.Number]protobufField{}
	if t.Kind() == reflect.Map {
		fields[mapValueField] = protobufField{content: elementOf(t.Elem())}
	}
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		f := t.Field(i)
		_, tag, _ := strings.Cut(f.Tag.Get("protobuf"), ",")
		digits, _, _ := strings.Cut(tag, ",")
		number, err := strconv.ParseInt(digits, 10, 32)
		if err != nil {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		fields[protowire.Number(number)] = protobufField{path: strings.TrimSuffix("."+name, "."), content: elementOf(f.Type)}
	}
	fieldCache.Store(t, fields)
	return fields
}

func elementOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}
