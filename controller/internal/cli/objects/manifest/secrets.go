package manifest

import (
	"reflect"
)

// These placeholders are not base64, so an API server rejects a Secret that has one.
const (
	hidden       = "<hidden>"
	hiddenBefore = "<hidden, before>"
	hiddenAfter  = "<hidden, after>"
)

// HideSecret replaces the values of a Secret with placeholders, and reports whether the object had any such values. It
// hides the annotations too, because several tools keep a copy of the object in an annotation.
func (o *Object) HideSecret() bool {
	if len(o.secretValues("data")) == 0 {
		return false
	}
	HideSecrets(o, nil)
	return true
}

// HideSecrets is like HideSecret for two states of a Secret, either of which may be nil. The placeholders differ where
// the values do, so that a diff still shows what has changed.
func HideSecrets(before, after *Object) {
	hideValues(before.secretValues("data"), after.secretValues("data"))
	hideValues(before.secretValues("metadata", "annotations"), after.secretValues("metadata", "annotations"))
}

// hideValues replaces all values in two states of a map. Either map may be nil.
func hideValues(before, after map[string]any) {
	for key := range after {
		if _, inBefore := before[key]; !inBefore {
			after[key] = hidden
		}
	}

	for key, oldValue := range before {
		newValue, inAfter := after[key]
		switch {
		case !inAfter:
			before[key] = hidden
		case reflect.DeepEqual(oldValue, newValue):
			before[key] = hidden
			after[key] = hidden
		default:
			before[key] = hiddenBefore
			after[key] = hiddenAfter
		}
	}
}

// secretValues returns the map at a path in a Secret. It returns nil for any other object, and for a nil object.
func (o *Object) secretValues(path ...string) map[string]any {
	if o == nil || o.GroupVersionKind().GroupKind().String() != "Secret" {
		return nil
	}
	return o.mapAt(path...)
}
