package recreate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get;list

// StorageMigration moves the data to volumes of another StorageClass, which may also be smaller. It recreates the
// cluster, because the class of an EtcdCluster is immutable and volumes cannot shrink.
var StorageMigration = specChange{
	outcome:        "have their new volumes",
	field:          "spec.storage",
	describe:       describeNewVolumes,
	apply:          applyMigration,
	restoreOptions: migrationRestoreOptions,
	check:          admitMigration,
}.handler()

func describeNewVolumes(h *handler.Context) string {
	migration := h.Request.Spec.StorageMigration
	ofSize := ""
	if migration.Size != nil {
		ofSize = " of " + migration.Size.String()
	}
	return fmt.Sprintf("volumes%s of StorageClass %q", ofSize, migration.StorageClassName)
}

func applyMigration(request *opsv1alpha1.EtcdOpsRequestSpec, cluster *etcdv1alpha2.EtcdClusterSpec) {
	cluster.Storage.StorageClassName = &request.StorageMigration.StorageClassName
	if size := request.StorageMigration.Size; size != nil {
		cluster.Storage.Size = *size
	}
}

func migrationRestoreOptions(request *opsv1alpha1.EtcdOpsRequestSpec) map[string]any {
	options := map[string]any{"storageClassName": request.StorageMigration.StorageClassName}
	if size := request.StorageMigration.Size; size != nil {
		options["storageSize"] = size.String()
	}
	return options
}

// admitMigration refuses a StorageClass that does not exist, a request that changes nothing, and volumes that are
// smaller than the quota.
func admitMigration(
	ctx context.Context, h *handler.Context, changed *etcdv1alpha2.EtcdCluster,
) (*handler.Refusal, error) {
	className := *changed.Spec.Storage.StorageClassName
	err := h.Uncached.Get(ctx, client.ObjectKey{Name: className}, &storagev1.StorageClass{})
	if apierrors.IsNotFound(err) {
		return refuseUnknownClass(ctx, h, className)
	}
	if err != nil {
		return nil, fmt.Errorf("read StorageClass %q: %w", className, err)
	}

	size := changed.Spec.Storage.Size
	classChanges := slices.ContainsFunc(h.Members, func(m *handler.Member) bool { return !m.HasClass(className) })
	sizeChanges := size.Cmp(h.Cluster.Spec.Storage.Size) != 0
	if !classChanges && !sizeChanges {
		return handler.Refuse(opsv1alpha1.ReasonNothingToChange,
			"all volumes already have StorageClass %q and size %s", className, size.String()), nil
	}

	if quota := rolloutdiff.Quota(changed.Spec.Options); size.CmpInt64(quota) < 0 {
		return handler.Refuse(opsv1alpha1.ReasonQuotaTooLarge,
			"spec.storageMigration.size is %s, and etcd may grow to %d bytes (quotaBackendBytes): "+
				"lower that first, or request a larger size",
			size.String(), quota), nil
	}
	return nil, nil
}

// refuseUnknownClass returns a refusal that lists the StorageClasses that do exist.
func refuseUnknownClass(ctx context.Context, h *handler.Context, className string) (*handler.Refusal, error) {
	classes := &storagev1.StorageClassList{}
	if err := h.Uncached.List(ctx, classes); err != nil {
		return nil, fmt.Errorf("list StorageClasses: %w", err)
	}

	var available []string
	for i := range classes.Items {
		available = append(available, classes.Items[i].Name)
	}
	return handler.Refuse(backupsv1alpha1.ReasonStorageClassNotFound,
		"spec.storageMigration.storageClassName: there is no StorageClass %q; available: %s",
		className, strings.Join(available, ", ")), nil
}
