// Package readable decodes objects that pass the CRD schema but do not fit their Go type. Without it, one such object fails an entire typed
// list or watch, and so blocks the controller for all tenants.
package readable

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// annotation holds the decoding problem of an object in memory. It never reaches the API server, because the controller only patches.
const annotation = "cozy-etcd.io/unreadable"

// Into implements UnmarshalJSON for a kind. into is the object, converted to a type without that method, and o is its metadata. Fields that
// cannot be decoded stay empty, and Problem reports the first of them.
func Into(data []byte, into any, o *metav1.ObjectMeta) error {
	err := utiljson.Unmarshal(data, into)
	if err == nil || !json.Valid(data) {
		return err
	}
	if problem := salvage(data, reflect.ValueOf(into).Elem(), ""); problem != "" {
		metav1.SetMetaDataAnnotation(o, annotation, problem)
	}
	return nil
}

// Problem names the first field that could not be decoded and the expected format. It is empty if all fields were decoded.
func Problem(o metav1.Object) string { return o.GetAnnotations()[annotation] }

var (
	unmarshaler = reflect.TypeFor[json.Unmarshaler]()
	examples    = map[reflect.Type]string{
		reflect.TypeFor[metav1.Time]():       "a time such as 2026-01-31T23:59:59Z",
		reflect.TypeFor[metav1.MicroTime]():  "a time such as 2026-01-31T23:59:59.000000Z",
		reflect.TypeFor[metav1.Duration]():   "a duration such as 1h30m",
		reflect.TypeFor[resource.Quantity](): "a quantity such as 10Gi",
	}
)

// salvage decodes what it can and returns the first problem. It tries each level in one piece first, so the cost is at most the object's
// size times its depth.
func salvage(data []byte, into reflect.Value, path string) string {
	into.SetZero()
	if utiljson.Unmarshal(data, into.Addr().Interface()) == nil {
		return ""
	}
	into.SetZero()
	t := into.Type()
	if t.Kind() == reflect.Pointer {
		pointee := reflect.New(t.Elem())
		problem := salvage(data, pointee.Elem(), path)
		if problem == "" || !pointee.Elem().IsZero() {
			into.Set(pointee)
		}
		return problem
	}
	if reflect.PointerTo(t).Implements(unmarshaler) {
		return value(data, into, path)
	}
	switch t.Kind() {
	case reflect.Struct:
		return fields(data, into, path)
	case reflect.Slice:
		return elements(data, into, path)
	case reflect.Map:
		return entries(data, into, path)
	}
	return advice(t, path, data)
}

// value accepts a timestamp in lower case, which RFC 3339 allows and Go does not, and every spelling of a duration.
func value(data []byte, into reflect.Value, path string) string {
	var text string
	if target, isDuration := into.Addr().Interface().(*metav1.Duration); isDuration && json.Unmarshal(data, &text) == nil {
		if d, ok := spelling.Duration(text); ok {
			target.Duration = d
			return ""
		}
	}
	if strings.HasSuffix(into.Type().Name(), "Time") && utiljson.Unmarshal(bytes.ToUpper(data), into.Addr().Interface()) == nil {
		return ""
	}
	into.SetZero()
	return advice(into.Type(), path, data)
}

func advice(t reflect.Type, path string, data []byte) string {
	example := examples[t]
	switch kind := t.Kind(); {
	case example != "":
	case kind >= reflect.Int && kind <= reflect.Uint64:
		example = fmt.Sprintf("a whole number that fits into %d bits", t.Bits())
	case kind == reflect.Struct, kind == reflect.Map:
		example = "an object"
	case kind == reflect.Slice:
		example = "a list"
	default:
		example = "a " + kind.String()
	}
	return fmt.Sprintf("%s%s cannot be read: write %s", strings.TrimPrefix(path, "."), shown(data), example)
}

// maxShownBytes is the length of the longest value that a message quotes.
const maxShownBytes = 40

// shown returns a short scalar value for a message. JSON strings contain no line breaks.
func shown(data []byte) string {
	if len(data) > maxShownBytes || bytes.ContainsAny(data[:1], "{[") {
		return ""
	}
	return " " + string(data)
}

func fields(data []byte, into reflect.Value, path string) (first string) {
	var parts map[string]json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return advice(into.Type(), path, data)
	}
	for i := range into.NumField() {
		name, _, _ := strings.Cut(into.Type().Field(i).Tag.Get("json"), ",")
		part, found := parts[name]
		switch {
		case name == "" && into.Type().Field(i).Anonymous:
			first = cmp.Or(first, salvage(data, into.Field(i), path))
		case found:
			first = cmp.Or(first, salvage(part, into.Field(i), path+"."+name))
		}
	}
	return first
}

// elements drops list items that have a problem: a partial item may mean something else, and the API server may reject it.
func elements(data []byte, into reflect.Value, path string) (first string) {
	var parts []json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return advice(into.Type(), path, data)
	}
	for i, part := range parts {
		element := reflect.New(into.Type().Elem()).Elem()
		problem := salvage(part, element, fmt.Sprintf("%s[%d]", path, i))
		if problem == "" {
			into.Set(reflect.Append(into, element))
		} else if first == "" {
			first = problem
		}
	}
	return first
}

func entries(data []byte, into reflect.Value, path string) (first string) {
	var parts map[string]json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return advice(into.Type(), path, data)
	}
	into.Set(reflect.MakeMap(into.Type()))
	for key, part := range parts {
		element := reflect.New(into.Type().Elem()).Elem()
		problem := salvage(part, element, path+"."+key)
		if problem == "" {
			into.SetMapIndex(reflect.ValueOf(key).Convert(into.Type().Key()), element)
		} else if first == "" || problem < first {
			first = problem
		}
	}
	return first
}
