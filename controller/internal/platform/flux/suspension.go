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
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// SuspendedByRestore reports whether a restore suspended the release and it has not been resumed since. The annotation
// is not enough, because "flux resume" leaves it behind and a later suspension would look like ours. The managed fields
// show who last set spec.suspend.
func SuspendedByRestore(release *unstructured.Unstructured) bool {
	if release.GetAnnotations()[backupsv1alpha1.AnnotationSuspendedBy] == "" {
		return false
	}
	return slices.ContainsFunc(release.GetManagedFields(), isRestoresSuspension)
}

// isRestoresSuspension reports whether an entry of the managed fields shows that a restore owns spec.suspend.
func isRestoresSuspension(entry metav1.ManagedFieldsEntry) bool {
	writtenByRestore := entry.Manager == backupsv1alpha1.RestoreFieldManager && entry.Subresource == ""
	if !writtenByRestore || entry.FieldsV1 == nil {
		return false
	}

	var fields fieldpath.Set
	if err := fields.FromJSON(entry.FieldsV1.GetRawReader()); err != nil {
		return false
	}
	return fields.Has(fieldpath.MakePathOrDie("spec", "suspend"))
}

// SuspendPatch returns the patch that suspends a release and adds our finalizer. by is the restore's UID, and goes into
// an annotation. An empty UID means that a user or another controller had suspended the release before the restore.
// suspended says whether the release is suspended now.
func SuspendPatch(finalizers []string, by types.UID, suspended bool) map[string]any {
	if !slices.Contains(finalizers, backupsv1alpha1.RestoreFinalizer) {
		finalizers = append(slices.Clone(finalizers), backupsv1alpha1.RestoreFinalizer)
	}
	annotations := map[string]any{backupsv1alpha1.AnnotationSuspendedBy: string(by)}
	if by == "" {
		// An earlier restore may have left the annotation behind, so it is removed.
		annotations[backupsv1alpha1.AnnotationSuspendedBy] = nil
	}

	patch := map[string]any{"metadata": map[string]any{"finalizers": finalizers, "annotations": annotations}}
	// While another party's suspension lasts, the patch leaves spec.suspend alone.
	suspendedByOther := by == "" && suspended
	if !suspendedByOther {
		patch["spec"] = map[string]any{"suspend": true}
	}
	return patch
}

// ForeignFinalizers returns the finalizers that no restore has added.
func ForeignFinalizers(release *unstructured.Unstructured) []string {
	return slices.DeleteFunc(slices.Clone(release.GetFinalizers()), func(f string) bool {
		return f == backupsv1alpha1.RestoreFinalizer || f == backupsv1alpha1.UninstallFinalizer
	})
}

// PatchRelease applies a merge patch with an optimistic lock, and logs a change of spec.suspend. The patch must have
// the key "metadata". verb names the change in an error, as in "suspend".
func PatchRelease(
	ctx context.Context,
	c client.Client,
	release *unstructured.Unstructured,
	patch map[string]any,
	verb string,
) error {
	metadata, _ := patch["metadata"].(map[string]any)
	metadata["resourceVersion"] = release.GetResourceVersion()
	raw, err := json.Marshal(patch)
	if err != nil {
		return err
	}

	target := apis.Unstructured(release.GroupVersionKind())
	target.SetNamespace(release.GetNamespace())
	target.SetName(release.GetName())
	err = c.Patch(ctx, target, client.RawPatch(types.MergePatchType, raw),
		client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if err != nil {
		action := fmt.Sprintf("%s HelmRelease %q", verb, target.GetName())
		return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonReleaseUnsafe, action)
	}

	if spec, changed := patch["spec"].(map[string]any); changed {
		name := actionlog.Object("HelmRelease", release)
		if suspend, _ := spec["suspend"].(bool); suspend {
			actionlog.Log(ctx, actionlog.Suspend, name, "suspended "+name)
		} else {
			actionlog.Log(ctx, actionlog.Resume, name, "resumed "+name)
		}
	}
	return nil
}
