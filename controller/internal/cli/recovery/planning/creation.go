package planning

import (
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// CreationObstacle returns why the command must not create the control plane, or "".
func (o *Options) CreationObstacle(cp *ControlPlane) string {
	switch {
	case !cp.InOwnNamespace:
		return "its namespace is missing or is not this tenant's: create its Tenant, or its namespace with the label " +
			cozystack.LabelNamespaceEtcd + "=" + cp.etcdNamespace
	case cp.Object == nil:
		return "its spec is not stored"
	case cp.Stored.Owner != "" && !o.ReturnsAsApplication(cp):
		return "a " + cp.Stored.Owner + " creates it"
	case cp.Listed.HalfRestored:
		return "it is half restored in this snapshot"
	case len(cp.Keys) == 0, cp.HasOtherKeys():
		return "it would not have its previous keys"
	case o.Full && len(cp.missingMounts) > 0:
		return "it mounts what no backup has: create " + strings.Join(cp.missingMounts, " and ")
	case o.ReturnsAsApplication(cp):
		// Its stored Pod settings are not used.
		return ""
	}

	access := cp.nodeAccess()
	if access != "" && cp.restoredPrivileged {
		return "it has " + access + ", and its namespace was restored as privileged: review it with --dry-run " +
			"and without --full, and then remove the namespace's label " + backupsv1alpha1.LabelImported
	}
	if access != "" && !cp.hasPodSecurity {
		return "it has " + access + ", and nothing limits the Pods of its namespace: give that the label " +
			labelPodSecurity
	}
	return ""
}

// nodeAccess names a setting with which the control plane's Pods could take over their node, or returns "". A stored
// spec can have such a setting even if Pod Security in the lost namespace never admitted those Pods.
func (cp *ControlPlane) nodeAccess() string {
	for _, field := range []string{"additionalContainers", "additionalInitContainers"} {
		containers, _, _ := unstructured.NestedSlice(cp.Object.Object, DeploymentPath(field)...)
		if len(containers) > 0 {
			return field
		}
	}
	hostPaths := fieldOfEach(cp.Object, DeploymentPath("additionalVolumes"), "hostPath", "path")
	if len(hostPaths) > 0 {
		return "a hostPath volume"
	}
	return ""
}

// StopUntilRestored leaves it to the live restore to start a new control plane. If that served without its data,
// surviving kubelets would remove their Pods. Until then, Backups record it as half restored.
func StopUntilRestored(object *unstructured.Unstructured) error {
	before := "absent"
	if replicas, isSet, _ := unstructured.NestedInt64(object.Object, DeploymentPath("replicas")...); isSet {
		before = strconv.FormatInt(replicas, 10)
	}
	annotations := object.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[backupsv1alpha1.AnnotationAsleepFor] = stoppedByRecover
	annotations[backupsv1alpha1.AnnotationReplicasBefore] = before
	object.SetAnnotations(annotations)
	return unstructured.SetNestedField(object.Object, int64(0), DeploymentPath("replicas")...)
}

// awaitsRestore reports whether a control plane is still as StopUntilRestored has left it.
func awaitsRestore(live *unstructured.Unstructured) bool {
	replicas, isSet, _ := unstructured.NestedInt64(live.Object, DeploymentPath("replicas")...)
	return isSet && replicas == 0 && live.GetAnnotations()[backupsv1alpha1.AnnotationAsleepFor] == stoppedByRecover
}

// ReturnsAsApplication reports whether the command has Cozystack create the control plane.
func (o *Options) ReturnsAsApplication(cp *ControlPlane) bool {
	createdByFull := o.Full && cp.IsApplication()
	return cp.Rebuilt || createdByFull
}
