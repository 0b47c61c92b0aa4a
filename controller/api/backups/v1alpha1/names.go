package v1alpha1

import "k8s.io/apimachinery/pkg/api/validate/content"

// PossibleName reports whether name is valid as an object name. References are free text, and a Get with an empty name
// or a slash always returns an error other than NotFound.
func PossibleName(name string) bool { return name != "" && len(content.IsPathSegmentName(name)) == 0 }
