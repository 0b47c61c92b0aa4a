package kamaji

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// PlannedPatch is a merge patch of a control plane or its owner, for a dry run.
type PlannedPatch struct {
	Object *unstructured.Unstructured
	Change map[string]any
}

// UndoneIn reports whether the patch scales to zero, but the patched object has replicas.
func (p PlannedPatch) UndoneIn(patched *unstructured.Unstructured) bool {
	_, scalesToZero := p.Change["spec"]
	replicas, _, _ := unstructured.NestedInt64(patched.Object, replicasPath...)
	return scalesToZero && replicas > 0
}

// PlannedPatches returns a patch for each state through which a control plane passes while it is stopped and scaled
// back up. A dry run stores nothing, so each patch starts from the current object. The patch that leads back to that
// object is therefore empty.
func (s Scaler) PlannedPatches(p *ControlPlane) []PlannedPatch {
	var patches []PlannedPatch
	add := func(object *unstructured.Unstructured, annotations, spec map[string]any) {
		change := map[string]any{"metadata": map[string]any{"annotations": annotations}}
		if spec != nil {
			change["spec"] = spec
		}
		patches = append(patches, PlannedPatch{Object: object, Change: change})
	}
	unchanged := map[string]any{}

	if p.Observed.OwnerActive() {
		add(p.owner, s.ownerPauseAnnotations(), nil)
		add(p.owner, unchanged, nil)
	}
	if p.Observed.NeedsScaleDown() {
		add(p.object, s.scaleDownAnnotations(p), replicasPatch(int64(0)))
	}
	if !p.Observed.Paused {
		add(p.object, s.pauseAnnotations(p), replicasPatch(int64(0)))
		add(p.object, unchanged, nil)
	}
	return patches
}
