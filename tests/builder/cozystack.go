package builder

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// RestoredByCozystack gives a control plane what a restore of Cozystack's leaves on it, and returns its
// KamajiControlPlane. As with Cluster API's provider, the control plane keeps its copy of the annotation after the
// restore has finished.
func RestoredByCozystack(tcp *kamajiv1alpha1.TenantControlPlane, finished bool) *unstructured.Unstructured {
	const annotation = "kubernetes.strategy.backups.cozystack.io/replicas-before-restore"
	owner := &unstructured.Unstructured{}
	owner.SetAPIVersion("controlplane.cluster.x-k8s.io/v1alpha1")
	owner.SetKind("KamajiControlPlane")
	owner.SetNamespace(tcp.Namespace)
	owner.SetName(tcp.Name)

	tcp.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())}
	metav1.SetMetaDataAnnotation(&tcp.ObjectMeta, annotation, "2")
	tcp.Spec.ControlPlane.Deployment.Replicas = new(int32(2))
	if !finished {
		owner.SetAnnotations(map[string]string{annotation: "2"})
		tcp.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
	}
	return owner
}

// CozystackRestoreJob returns a Backup of Cozystack's Kubernetes strategy, and a running RestoreJob of it.
func CozystackRestoreJob(
	namespace, application, options string,
) (*backupsv1alpha1.Backup, *backupsv1alpha1.RestoreJob) {
	backup := &backupsv1alpha1.Backup{Namespace: namespace, Name: "of-cozystack"}
	backup.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Kubernetes", Name: application}
	backup.Spec.StrategyRef = corev1.TypedLocalObjectReference{
		APIGroup: new("strategy.backups.cozystack.io"), Kind: "Kubernetes", Name: "cozy-default-kubernetes",
	}

	job := &backupsv1alpha1.RestoreJob{Namespace: namespace, Name: "of-cozystack"}
	job.Spec.BackupRef.Name = backup.Name
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	job.Status.Phase = "Running"
	job.Status.StartedAt = new(metav1.Unix(1, 0))
	return backup, job
}
