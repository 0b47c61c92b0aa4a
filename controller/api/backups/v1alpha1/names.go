package v1alpha1

import "k8s.io/apimachinery/pkg/api/validate/content"

// PossibleName reports whether name is valid as an object name. Callers check a name from a reference before they read
// the object, because a reference can hold any text. Reading an object with an empty name, or with a slash in its name,
// fails with an error other than NotFound.
func PossibleName(name string) bool { return name != "" && len(content.IsPathSegmentName(name)) == 0 }
