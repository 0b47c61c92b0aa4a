package apis

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Metadata returns an empty object of a kind, into which only the metadata are read.
func Metadata(kind schema.GroupVersionKind) *metav1.PartialObjectMetadata {
	return withKind(&metav1.PartialObjectMetadata{}, kind)
}

// MetadataList returns an empty list for the metadata of a kind's objects.
func MetadataList(kind schema.GroupVersionKind) *metav1.PartialObjectMetadataList {
	return withKind(&metav1.PartialObjectMetadataList{}, kind.GroupVersion().WithKind(kind.Kind+"List"))
}

// Unstructured returns an empty object of a kind, which keeps the fields that our types do not know.
func Unstructured(kind schema.GroupVersionKind) *unstructured.Unstructured {
	return withKind(&unstructured.Unstructured{}, kind)
}

// UnstructuredList returns an empty list for the unstructured objects of a kind.
func UnstructuredList(kind schema.GroupVersionKind) *unstructured.UnstructuredList {
	return withKind(&unstructured.UnstructuredList{}, kind.GroupVersion().WithKind(kind.Kind+"List"))
}

func withKind[T runtime.Object](o T, kind schema.GroupVersionKind) T {
	o.GetObjectKind().SetGroupVersionKind(kind)
	return o
}

// CachedMetadata lists the metadata of a kind's objects. They are the cache's own, and must not be modified.
func CachedMetadata(
	ctx context.Context, cache client.Reader, kind schema.GroupVersionKind, options ...client.ListOption,
) ([]metav1.PartialObjectMetadata, error) {
	list := MetadataList(kind)
	if err := cache.List(ctx, list, append(options, client.UnsafeDisableDeepCopy)...); err != nil {
		return nil, fmt.Errorf("list %ss: %w", kind.Kind, err)
	}
	return list.Items, nil
}
