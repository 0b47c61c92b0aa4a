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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdrestorereports,verbs=create;patch

// Publish writes the EtcdRestoreReport of a job. It does nothing if the API server does not serve that kind.
func Publish(ctx context.Context, c client.Client, job *backupsv1alpha1.RestoreJob, data map[string]string) error {
	owner := metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))

	published := apis.Unstructured(protectionv1alpha1.GroupVersion.WithKind("EtcdRestoreReport"))
	published.SetNamespace(job.Namespace)
	published.SetName(job.Name)
	published.SetOwnerReferences([]metav1.OwnerReference{*owner})
	if err := unstructured.SetNestedStringMap(published.Object, data, "data"); err != nil {
		return err
	}

	configuration := client.ApplyConfigurationFromUnstructured(published)
	err := c.Apply(ctx, configuration, client.FieldOwner(backupsv1alpha1.RestoreFieldManager), client.ForceOwnership)
	kindNotServed := meta.IsNoMatchError(err) || apierrors.IsNotFound(err)
	if kindNotServed {
		return nil
	}
	if err != nil {
		return fmt.Errorf("write EtcdRestoreReport %q: %w", job.Name, err)
	}
	return nil
}
