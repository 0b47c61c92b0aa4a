package flux

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// LeftSuspended tells that a restore suspended the release, and nobody has lifted that since. The mark alone does not: flux resume leaves it behind, and with it
// a later suspension would count as ours. Who set spec.suspend last, the API server knows.
func LeftSuspended(release *unstructured.Unstructured) bool {
	if release.GetAnnotations()[backupsv1alpha1.AnnotationSuspendedBy] == "" {
		return false
	}
	return slices.ContainsFunc(release.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		if e.Manager != fieldmanager.Restore || e.Subresource != "" || e.FieldsV1 == nil {
			return false
		}
		var fields struct {
			Spec map[string]json.RawMessage `json:"f:spec"`
		}
		err := json.Unmarshal(e.FieldsV1.GetRawBytes(), &fields)
		return err == nil && fields.Spec["f:suspend"] != nil
	})
}

// Suspension is the patch that pauses a release with these finalizers, marked as that of a restore; without a UID the suspension was somebody else's before.
func Suspension(finalizers []string, by types.UID, suspended bool) map[string]any {
	if !slices.Contains(finalizers, backupsv1alpha1.RestoreFinalizer) {
		finalizers = append(slices.Clone(finalizers), backupsv1alpha1.RestoreFinalizer)
	}
	mark := map[string]any{backupsv1alpha1.AnnotationSuspendedBy: string(by)}
	if by == "" {
		mark[backupsv1alpha1.AnnotationSuspendedBy] = nil // of a restore whose suspension was lifted since
	}
	patch := map[string]any{"metadata": map[string]any{"finalizers": finalizers, "annotations": mark}}
	if by != "" || !suspended {
		patch["spec"] = map[string]any{"suspend": true}
	}
	return patch
}

// OthersFinalizers are those that are not ours, of this restore or of an earlier one.
func OthersFinalizers(release *unstructured.Unstructured) []string {
	return slices.DeleteFunc(slices.Clone(release.GetFinalizers()), func(f string) bool {
		return f == backupsv1alpha1.RestoreFinalizer || f == backupsv1alpha1.UninstallFinalizer
	})
}

// PatchRelease changes exactly the version that was read.
func PatchRelease(ctx context.Context, c client.Client, release *unstructured.Unstructured, patch map[string]any, verb string) error {
	metadata, _ := patch["metadata"].(map[string]any)
	metadata["resourceVersion"] = release.GetResourceVersion()
	raw, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	target := &unstructured.Unstructured{}
	target.SetGroupVersionKind(release.GroupVersionKind())
	target.SetNamespace(release.GetNamespace())
	target.SetName(release.GetName())
	err = c.Patch(ctx, target, client.RawPatch(types.MergePatchType, raw), client.FieldOwner(fieldmanager.Restore))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonReleaseUnsafe, fmt.Sprintf("%s HelmRelease %q", verb, target.GetName()))
}
