package manifest

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RemoveServerFields removes the status, and the bookkeeping of API servers and controllers. The definition is nil for
// a built-in kind.
func (o *Object) RemoveServerFields(definition *Definition) {
	o.remove("metadata", "uid", "resourceVersion", "generation", "selfLink", "managedFields",
		"creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds")
	// kubectl writes its own last-applied annotation, and the old annotation of a Secret would reveal its values.
	o.remove("metadata.annotations", corev1.LastAppliedConfigAnnotation, "deployment.kubernetes.io/revision",
		"autoscaling.alpha.kubernetes.io/conditions", "autoscaling.alpha.kubernetes.io/current-metrics")
	if !definition.statusIsData() {
		delete(o.Object, "status")
	}
}

// PrepareForApply does what RemoveServerFields does. It also removes the fields that would keep the object from being
// created again, or would get it deleted afterwards. Each warning is a sentence about the object without its subject,
// such as "was being deleted".
func (o *Object) PrepareForApply(definition *Definition) (warnings []string) {
	if o.field("metadata", "deletionTimestamp") != nil {
		warnings = append(warnings, "was being deleted when the snapshot was taken")
		o.SetFinalizers(slices.DeleteFunc(o.GetFinalizers(), isGarbageCollectorFinalizer))
	}

	for _, owner := range mapsOf(o.field("metadata", "ownerReferences")) {
		warnings = append(warnings, fmt.Sprintf("was owned by %v %q. The reference is left out, "+
			"because the garbage collector would delete the object if that owner is gone or was recreated",
			owner["kind"], owner["name"]))
	}
	o.remove("metadata", "ownerReferences")

	o.RemoveServerFields(definition)
	warnings = append(warnings, o.checkSize()...)

	if definition != nil {
		return append(warnings, o.useServedVersion(definition)...)
	}
	if prepare := prepareByKind[o.GroupVersionKind().GroupKind().String()]; prepare != nil {
		warnings = append(warnings, prepare(o)...)
	}
	return append(warnings, o.checkBuiltInVersion()...)
}

// isGarbageCollectorFinalizer recognizes the finalizers that a deletion adds for the garbage collector.
func isGarbageCollectorFinalizer(finalizer string) bool {
	return finalizer == metav1.FinalizerDeleteDependents || finalizer == metav1.FinalizerOrphanDependents
}

// checkSize warns if client-side apply would fail. Client-side apply stores a copy of the object in an annotation, and
// the size of annotations is limited.
func (o *Object) checkSize() []string {
	annotations := map[string]string{}
	maps.Copy(annotations, o.GetAnnotations())
	// If the object cannot be encoded, the user gets that error when it is printed.
	data, _ := json.Marshal(o.Object)
	annotations[corev1.LastAppliedConfigAnnotation] = string(data)

	if validation.ValidateAnnotationsSize(annotations) == nil {
		return nil
	}
	return []string{"is too large for client-side apply. Use kubectl apply --server-side"}
}

// prepareByKind has the further preparation that some built-in kinds need. Each function returns its warnings.
var prepareByKind = map[string]func(*Object) []string{
	"Job.batch":             prepareJob,
	"Service":               prepareService,
	"Pod":                   preparePod,
	"Secret":                prepareSecret,
	"PersistentVolume":      prepareVolume,
	"PersistentVolumeClaim": prepareClaim,
}

// prepareJob removes the generated selector and labels. They contain the old UID, so the API server would reject them.
func prepareJob(o *Object) []string {
	if o.field("spec", "manualSelector") != true {
		o.remove("spec", "selector")
		for _, labels := range []string{"metadata.labels", "spec.template.metadata.labels"} {
			o.remove(labels, batchv1.ControllerUidLabel, "controller-uid")
		}
	}
	return []string{"will run again if it is created, even if it had finished"}
}

// prepareService removes the cluster IP, so that the API server assigns a free one. Node ports stay, because firewalls
// and load balancers depend on them.
func prepareService(o *Object) []string {
	ip, _ := o.field("spec", "clusterIP").(string)
	if ip == "" || ip == corev1.ClusterIPNone {
		return nil
	}
	o.remove("spec", "clusterIP", "clusterIPs")
	return []string{
		"had the cluster IP " + ip + ", which may be taken now. Set spec.clusterIP if clients depend on it",
	}
}

// preparePod removes the Pod's node and its ephemeral containers.
func preparePod(o *Object) (warnings []string) {
	if node := o.field("spec", "nodeName"); node != nil {
		warnings = append(warnings,
			fmt.Sprintf("ran on node %q. spec.nodeName is left out, so that the Pod is scheduled again", node))
	}
	if o.field("spec", "ephemeralContainers") != nil {
		warnings = append(warnings, "had ephemeral containers. They are left out, because a new Pod cannot have any")
	}
	o.remove("spec", "nodeName", "ephemeralContainers")
	return warnings
}

// prepareSecret lets Kubernetes issue the token of a ServiceAccount again. Kubernetes would delete a token Secret that
// names another UID, and would reject the old token of a recreated ServiceAccount.
func prepareSecret(o *Object) []string {
	if o.field("type") != string(corev1.SecretTypeServiceAccountToken) {
		return nil
	}
	o.remove("metadata.annotations", corev1.ServiceAccountUIDKey)
	o.remove("metadata.labels", "kubernetes.io/legacy-token-last-used")
	o.remove("data", corev1.ServiceAccountTokenKey)
	// Kubernetes could not write the new token into an immutable Secret.
	delete(o.Object, "immutable")

	serviceAccount := o.GetAnnotations()[corev1.ServiceAccountNameKey]
	return []string{fmt.Sprintf("gets a new token, so update the clients that have the old one. "+
		"Kubernetes deletes the Secret unless ServiceAccount %q exists first", serviceAccount)}
}

// prepareVolume reserves a PersistentVolume for its claim by name only. With the UID of a deleted claim, Kubernetes
// would release and reclaim the volume.
func prepareVolume(o *Object) []string {
	o.remove("spec.claimRef", "uid", "resourceVersion")
	o.remove("metadata.annotations", "pv.kubernetes.io/bound-by-controller")
	return nil
}

// prepareClaim lets a PersistentVolumeClaim bind again. With the annotation bind-completed, Kubernetes would report the
// claim as lost unless its volume still refers to it.
func prepareClaim(o *Object) []string {
	o.remove("metadata.annotations", "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller")
	volume := o.field("spec", "volumeName")
	if volume == nil {
		return nil
	}
	return []string{fmt.Sprintf("binds only to PersistentVolume %q. "+
		"If that volume is Released, remove its spec.claimRef.uid. "+
		"If it is gone, remove spec.volumeName to get an empty one", volume)}
}
