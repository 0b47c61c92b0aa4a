// Package storagemigration is the operation that brings the members onto volumes of another StorageClass, which may be smaller.
package storagemigration

import (
	"context"
	"fmt"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/recreate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// Operation makes the cluster anew: the API server lets nobody change the class of an EtcdCluster, and no volume shrinks.
var Operation = recreate.Change{
	Did:   "have their new volumes",
	Field: "spec.storage",
	Wish: func(w *handler.Context) string {
		to, size := w.Request.Spec.StorageMigration, ""
		if to.Size != nil {
			size = " of " + to.Size.String()
		}
		return fmt.Sprintf("volumes%s of StorageClass %q", size, to.StorageClassName)
	},
	Apply: func(from *opsv1alpha1.EtcdOpsRequestSpec, to *etcdv1alpha2.EtcdClusterSpec) {
		to.Storage.StorageClassName = &from.StorageMigration.StorageClassName
		if size := from.StorageMigration.Size; size != nil {
			to.Storage.Size = *size
		}
	},
	Options: func(from *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
		options := map[string]any{"storageClassName": from.StorageMigration.StorageClassName}
		if size := from.StorageMigration.Size; size != nil {
			options["storageSize"] = size.String()
		}
		return options
	},
	Admit: admit,
}.Operation()

func admit(ctx context.Context, w *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	name, size := *changed.Spec.Storage.StorageClassName, changed.Spec.Storage.Size
	class := &storagev1.StorageClass{}
	err := w.Reader.Get(ctx, client.ObjectKey{Name: name}, class)
	if apierrors.IsNotFound(err) {
		return unknown(ctx, w, name)
	}
	if err != nil {
		return nil, fmt.Errorf("read StorageClass %q: %w", name, err)
	}
	if has(w, name) && size.Cmp(w.Cluster.Spec.Storage.Size) == 0 {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonNothingToChange, Message: fmt.Sprintf("all volumes of this etcd are of StorageClass %q and %s already", name, size.String())}, nil
	}
	if quota := specdiff.Quota(changed.Spec.Options); size.CmpInt64(quota) < 0 {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonQuotaTooLarge, Message: fmt.Sprintf(
			"spec.storageMigration.size is %s, and etcd may grow to %d bytes (quotaBackendBytes): lower that first, or ask for more", size.String(), quota)}, nil
	}
	return nil, nil
}

// has tells that each member has a volume of the class.
func has(w *handler.Context, class string) bool {
	for _, m := range w.Members {
		if !m.HasClass(class) {
			return false
		}
	}
	return true
}

func unknown(ctx context.Context, w *handler.Context, name string) (*handler.Refusal, error) {
	classes := &storagev1.StorageClassList{}
	if err := w.Reader.List(ctx, classes); err != nil {
		return nil, fmt.Errorf("list StorageClasses: %w", err)
	}
	var there []string
	for i := range classes.Items {
		there = append(there, classes.Items[i].Name)
	}
	return &handler.Refusal{Reason: backupsv1alpha1.ReasonStorageClassNotFound, Message: fmt.Sprintf(
		"spec.storageMigration.storageClassName: there is no StorageClass %q, but %s", name, strings.Join(there, ", "))}, nil
}
