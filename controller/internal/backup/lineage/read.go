package lineage

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// RunningCluster reads the EtcdCluster of an application. It returns nil if there is none.
func RunningCluster(ctx context.Context, reader client.Reader, namespace, application string) (*unstructured.Unstructured, error) {
	if !backupsv1alpha1.PossibleName(application) {
		return nil, nil
	}
	cluster := etcdv1alpha2.WholeCluster()
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: application}, cluster)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read EtcdCluster %s/%s: %w", namespace, application, err)
	}
	return cluster, nil
}
