package kamaji

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// APIServerContainer is the name of the API server's container in a control plane's Pod.
const APIServerContainer = "kube-apiserver"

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
	if p.Observed.NeedsPause() {
		add(p.object, s.pauseAnnotations(p), replicasPatch(int64(0)))
		add(p.object, unchanged, nil)
	}
	return patches
}

// ObjectsToStop returns the objects that stopping the control plane would patch.
func (p *ControlPlane) ObjectsToStop() []*unstructured.Unstructured {
	var objects []*unstructured.Unstructured
	if p.Observed.OwnerActive() {
		objects = append(objects, p.owner)
	}
	if p.Observed.NeedsPause() {
		objects = append(objects, p.object)
	}
	return objects
}

// APIServers returns the control plane's Pods that have not ended.
func (p *ControlPlane) APIServers() []corev1.Pod {
	var servers []corev1.Pod
	for _, pod := range p.pods {
		servers = append(servers, *pod)
	}
	return servers
}

// NextAPIServer returns the Pod that would replace an API server, for a dry run. It returns nil if no API server runs,
// or if the Deployment is at zero.
func (p *ControlPlane) NextAPIServer() *corev1.Pod {
	if p.Observed.Deployed == 0 || len(p.pods) == 0 {
		return nil
	}
	// A Pod that was handed over has another owner than its replacement.
	inReplicaSet := slices.IndexFunc(p.pods, func(pod *corev1.Pod) bool { return ControlledBy(pod, "ReplicaSet") })
	current := p.pods[max(inReplicaSet, 0)]
	template := p.template.DeepCopy()
	next := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	next.Namespace = current.Namespace

	// A policy may look at what the ReplicaSet adds to the template.
	if hash := current.Labels[appsv1.DefaultDeploymentUniqueLabelKey]; hash != "" {
		metav1.SetMetaDataLabel(&next.ObjectMeta, appsv1.DefaultDeploymentUniqueLabelKey, hash)
	}
	owner := metav1.GetControllerOf(current)
	// The admission plugin OwnerReferencesPermissionEnforcement would require another permission for this field.
	owner.BlockOwnerDeletion = nil
	next.OwnerReferences = []metav1.OwnerReference{*owner}
	return next
}
