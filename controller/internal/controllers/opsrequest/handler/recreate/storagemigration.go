package recreate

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// StorageMigration moves the data to volumes of another StorageClass, which may be smaller. It recreates the cluster because the class of
// an EtcdCluster is immutable and volumes cannot shrink.
var StorageMigration = specChange{
	outcome: "have their new volumes",
	field:   "spec.storage",
	describe: func(h *handler.Context) string {
		to, size := h.Request.Spec.StorageMigration, ""
		if to.Size != nil {
			size = " of " + to.Size.String()
		}
		return fmt.Sprintf("volumes%s of StorageClass %q", size, to.StorageClassName)
	},
	apply: func(from *opsv1alpha1.EtcdOpsRequestSpec, to *etcdv1alpha2.EtcdClusterSpec) {
		to.Storage.StorageClassName = &from.StorageMigration.StorageClassName
		if size := from.StorageMigration.Size; size != nil {
			to.Storage.Size = *size
		}
	},
	restoreOptions: func(from *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
		options := map[string]any{"storageClassName": from.StorageMigration.StorageClassName}
		if size := from.StorageMigration.Size; size != nil {
			options["storageSize"] = size.String()
		}
		return options
	},
	check: admitMigration,
}.handler()

func admitMigration(ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster) (*handler.Refusal, error) {
	name, size := *changed.Spec.Storage.StorageClassName, changed.Spec.Storage.Size
	class := &storagev1.StorageClass{}
	err := h.Reader.Get(ctx, client.ObjectKey{Name: name}, class)
	if apierrors.IsNotFound(err) {
		return unknownClass(ctx, h, name)
	}
	if err != nil {
		return nil, fmt.Errorf("read StorageClass %q: %w", name, err)
	}
	if h.FindMember(func(m *handler.Member) bool { return !m.HasClass(name) }) == nil && size.Cmp(h.Cluster.Spec.Storage.Size) == 0 {
		return handler.Refuse(opsv1alpha1.ReasonNothingToChange, "all volumes already have StorageClass %q and size %s", name, size.String()), nil
	}
	if quota := specdiff.Quota(changed.Spec.Options); size.CmpInt64(quota) < 0 {
		return handler.Refuse(opsv1alpha1.ReasonQuotaTooLarge,
			"spec.storageMigration.size is %s, and etcd may grow to %d bytes (quotaBackendBytes): lower that first, or request a larger size",
			size.String(), quota), nil
	}
	return nil, nil
}

func unknownClass(ctx context.Context, h *handler.Context, name string) (*handler.Refusal, error) {
	classes := &storagev1.StorageClassList{}
	if err := h.Reader.List(ctx, classes); err != nil {
		return nil, fmt.Errorf("list StorageClasses: %w", err)
	}
	var names []string
	for i := range classes.Items {
		names = append(names, classes.Items[i].Name)
	}
	return handler.Refuse(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storageMigration.storageClassName: there is no StorageClass %q; available: %s", name, strings.Join(names, ", ")), nil
}
