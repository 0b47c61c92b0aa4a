// Package apis reads kinds without their Go types, and finds out whether the API server serves an optional kind.
package apis

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Served reports whether the API server serves the kind of an object.
func Served(c client.Client, o client.Object) (bool, error) {
	kind, err := c.GroupVersionKindFor(o)
	if err != nil {
		return false, err
	}
	_, err = c.RESTMapper().RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look up kind %s: %w", kind.Kind, err)
	}
	return true, nil
}

// Missing reports whether the API server is known not to serve a kind. A discovery error counts as served, so that no
// watch is skipped by mistake.
func Missing(mapper meta.RESTMapper, kind schema.GroupVersionKind) bool {
	_, err := mapper.RESTMapping(kind.GroupKind(), kind.Version)
	return meta.IsNoMatchError(err)
}
