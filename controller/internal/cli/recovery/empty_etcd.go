package recovery

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
)

// permitEmptyEtcd lets the chart install the lost etcd although its DataStore still lists control planes. Those are
// stopped, or were deleted with their namespace.
func (s *session) permitEmptyEtcd(ctx context.Context, t *execution.Etcd) error {
	if !t.MayStartEmpty() {
		return nil
	}
	return s.annotateEmptyEtcd(ctx, t, `"true"`, func(dataStore *kamajiv1alpha1.DataStore) bool {
		return len(dataStore.Status.UsedBy) > 0
	})
}

// revokeEmptyEtcd removes that permission, so that the chart protects the control planes again.
func (s *session) revokeEmptyEtcd(ctx context.Context, t *execution.Etcd) error {
	return s.annotateEmptyEtcd(ctx, t, "null", func(dataStore *kamajiv1alpha1.DataStore) bool {
		return dataStore.Annotations[kamajiv1alpha1.AnnotationAllowEmptyEtcd] != ""
	})
}

// annotateEmptyEtcd sets the permission to a JSON value, on those DataStores of the etcd that need it.
func (s *session) annotateEmptyEtcd(
	ctx context.Context, t *execution.Etcd, value string, needsIt func(*kamajiv1alpha1.DataStore) bool,
) error {
	dataStores, err := s.DataStoresOf(ctx, t.EtcdPlan)
	if err != nil {
		return err
	}

	const annotation = kamajiv1alpha1.AnnotationAllowEmptyEtcd
	patch := client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, annotation, value))
	for i := range dataStores {
		dataStore := &dataStores[i]
		if !needsIt(dataStore) {
			continue
		}
		if err := s.client.Patch(ctx, dataStore, patch); err != nil {
			return fmt.Errorf("change annotation %s of DataStore %s: %w", annotation, dataStore.Name, err)
		}
	}
	return nil
}
