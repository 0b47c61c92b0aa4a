// Package readable decodes objects that pass the CRD schema but do not fit their Go type. Without it, one such object
// fails an entire typed list or watch, and so blocks the controller for all tenants.
package readable

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// annotation holds the decoding problem of an object in memory. It never reaches the API server, because the controller
// only patches.
const annotation = "cozy-etcd.io/unreadable"

// Into implements UnmarshalJSON for a kind. into is the object, converted to a type without that method, and o is its
// metadata. Fields that cannot be decoded stay empty, and Problem reports the first of them.
func Into(data []byte, into any, o *metav1.ObjectMeta) error {
	err := utiljson.Unmarshal(data, into)
	if err == nil {
		return nil
	}
	if !json.Valid(data) {
		return err
	}

	if problem := salvage(data, reflect.ValueOf(into).Elem(), ""); problem != "" {
		metav1.SetMetaDataAnnotation(o, annotation, problem)
	}
	return nil
}

// Problem names the first field that could not be decoded and the expected format. It is empty if all fields were
// decoded.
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

// salvage decodes what it can and returns the first problem. It tries each level in one piece first, so the cost is at
// most the object's size times its depth.
func salvage(data []byte, into reflect.Value, path string) string {
	into.SetZero()
	if utiljson.Unmarshal(data, into.Addr().Interface()) == nil {
		return ""
	}

	into.SetZero() // The failed attempt may have set some fields.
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
		return salvageValue(data, into, path)
	}
	switch t.Kind() {
	case reflect.Struct:
		return salvageStruct(data, into, path)
	case reflect.Slice:
		return salvageSlice(data, into, path)
	case reflect.Map:
		return salvageMap(data, into, path)
	}
	return describeProblem(t, path, data)
}

// salvageValue decodes a type that has its own UnmarshalJSON. It accepts a timestamp in lower case, which RFC 3339
// allows and Go does not, and every spelling of a duration.
func salvageValue(data []byte, into reflect.Value, path string) string {
	target := into.Addr().Interface()
	if duration, isDuration := target.(*metav1.Duration); isDuration {
		if parsed, ok := parseDuration(data); ok {
			duration.Duration = parsed
			return ""
		}
	}

	isTime := strings.HasSuffix(into.Type().Name(), "Time")
	if isTime && utiljson.Unmarshal(bytes.ToUpper(data), target) == nil {
		return ""
	}

	into.SetZero()
	return describeProblem(into.Type(), path, data)
}

// parseDuration parses a JSON string that holds any spelling of a duration.
func parseDuration(data []byte) (time.Duration, bool) {
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return 0, false
	}
	return spelling.Duration(text)
}

// describeProblem returns the message for a value that does not fit type t.
func describeProblem(t reflect.Type, path string, data []byte) string {
	field := strings.TrimPrefix(path, ".")
	return fmt.Sprintf("%s%s cannot be read: write %s", field, quoteValue(data), expectedFormat(t))
}

func expectedFormat(t reflect.Type) string {
	if example := examples[t]; example != "" {
		return example
	}

	kind := t.Kind()
	isInteger := kind >= reflect.Int && kind <= reflect.Uint64
	switch {
	case isInteger:
		return fmt.Sprintf("a whole number that fits into %d bits", t.Bits())
	case kind == reflect.Struct, kind == reflect.Map:
		return "an object"
	case kind == reflect.Slice:
		return "a list"
	}
	return "a " + kind.String()
}

// maxShownBytes is the length of the longest value that a message quotes.
const maxShownBytes = 40

// quoteValue returns a short scalar value with a leading space, and "" for any other value. A JSON string contains no
// line breaks, so it is safe in a message.
func quoteValue(data []byte) string {
	if len(data) > maxShownBytes || bytes.ContainsAny(data[:1], "{[") {
		return ""
	}
	return " " + string(data)
}

// salvageStruct decodes each field of a struct separately, and returns the first problem.
func salvageStruct(data []byte, into reflect.Value, path string) (first string) {
	var parts map[string]json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return describeProblem(into.Type(), path, data)
	}

	for i := range into.NumField() {
		field := into.Type().Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		part, found := parts[name]
		isInline := name == "" && field.Anonymous
		switch {
		case isInline:
			first = cmp.Or(first, salvage(data, into.Field(i), path))
		case found:
			first = cmp.Or(first, salvage(part, into.Field(i), path+"."+name))
		}
	}
	return first
}

// salvageSlice decodes a list. It drops list items that have a problem: a partial item may mean something else, and the
// API server may reject it.
func salvageSlice(data []byte, into reflect.Value, path string) (first string) {
	var parts []json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return describeProblem(into.Type(), path, data)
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

// salvageMap decodes a map, and drops entries that have a problem. A map has no order, so it returns the problem that
// sorts first, which keeps the message stable.
func salvageMap(data []byte, into reflect.Value, path string) (first string) {
	var parts map[string]json.RawMessage
	if utiljson.Unmarshal(data, &parts) != nil {
		return describeProblem(into.Type(), path, data)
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
