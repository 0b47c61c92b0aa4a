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

// HideSecret replaces the values of a Secret with placeholders, and reports whether it had any. Annotations are hidden too, because
// several tools keep a copy of the object in one.
func (o *Object) HideSecret() bool {
	if len(o.secretValues("data")) == 0 {
		return false
	}
	HideSecrets(o, nil)
	return true
}

// HideSecrets is HideSecret for two states of a Secret, with placeholders that differ where the values do. Either may be nil.
func HideSecrets(before, after *Object) {
	for _, path := range [][]string{{"data"}, {"metadata", "annotations"}} {
		a, b := before.secretValues(path...), after.secretValues(path...)
		for key := range b {
			if _, both := a[key]; !both {
				b[key] = hidden
			}
		}
		for key, value := range a {
			switch other, both := b[key]; {
			case !both:
				a[key] = hidden
			case reflect.DeepEqual(value, other):
				a[key], b[key] = hidden, hidden
			default:
				a[key], b[key] = hiddenBefore, hiddenAfter
			}
		}
	}
}

func (o *Object) secretValues(path ...string) map[string]any {
	if o == nil || o.GroupVersionKind().GroupKind().String() != "Secret" {
		return nil
	}
	return o.mapAt(path...)
}
