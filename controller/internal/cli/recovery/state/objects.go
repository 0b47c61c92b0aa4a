package state

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// FillFromStored fills an empty object with one from a recovery document.
func FillFromStored(u *unstructured.Unstructured, stored sealing.Object) error {
	errInvalid := fmt.Errorf("the stored %s %q is not valid", u.GetKind(), stored.Name)
	var spec map[string]any
	if err := utiljson.Unmarshal(stored.Spec, &spec); err != nil {
		return errInvalid
	}
	if spec == nil || !backupsv1alpha1.PossibleName(stored.Name) {
		return errInvalid
	}

	u.Object["spec"] = spec
	u.SetNamespace(stored.Namespace)
	u.SetName(stored.Name)
	u.SetLabels(stored.Labels)
	u.SetAnnotations(stored.Annotations)
	return nil
}

// ValuesOf returns the values in a stored HelmRelease. They are empty if it has none, or cannot be decoded.
func ValuesOf(release *sealing.Object) json.RawMessage {
	spec := struct{ Values json.RawMessage }{Values: json.RawMessage("{}")}
	_ = json.Unmarshal(release.Spec, &spec)
	return spec.Values
}

// GetIfExists reads an object, and reports whether it exists. An object whose kind is not served does not exist.
func GetIfExists(ctx context.Context, reader client.Reader, key client.ObjectKey, into client.Object) (bool, error) {
	err := reader.Get(ctx, key, into)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}
