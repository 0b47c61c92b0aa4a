package report

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdrestorereports,verbs=create;patch

// Publish writes the EtcdRestoreReport of a job, unless that kind is not served.
func Publish(ctx context.Context, c client.Client, job *backupsv1alpha1.RestoreJob, data map[string]string) error {
	published := apis.Unstructured(protectionv1alpha1.GroupVersion.WithKind("EtcdRestoreReport"))
	published.SetNamespace(job.Namespace)
	published.SetName(job.Name)
	published.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))})
	if err := unstructured.SetNestedStringMap(published.Object, data, "data"); err != nil {
		return err
	}
	err := c.Apply(ctx, client.ApplyConfigurationFromUnstructured(published), client.FieldOwner(fieldmanager.Restore), client.ForceOwnership)
	if err == nil || meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("write EtcdRestoreReport %q: %w", job.Name, err)
}
