package fleet

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

type controlPlane struct {
	name, state           string
	stopped, halfRestored bool // by a job
}

// controlPlanes indexes Kamaji's objects, so that no DataStore is compared with each etcd.
type controlPlanes struct {
	known   bool
	stores  map[string][]kamajiv1alpha1.DataStore // by each DNS label of their endpoints, one of which is the etcd's namespace
	byStore map[string][]controlPlane
}

func (all *controlPlanes) read(ctx context.Context, r client.Reader) error {
	all.stores, all.byStore = map[string][]kamajiv1alpha1.DataStore{}, map[string][]controlPlane{}
	err := command.Each(ctx, r, &kamajiv1alpha1.DataStoreList{}, func(s *kamajiv1alpha1.DataStore) {
		kept := kamajiv1alpha1.DataStore{ObjectMeta: metav1.ObjectMeta{Name: s.Name}}
		kept.Spec.Driver, kept.Spec.Endpoints = s.Spec.Driver, s.Spec.Endpoints
		for _, label := range slices.Compact(slices.Sorted(strings.SplitSeq(strings.Join(s.Spec.Endpoints, "."), "."))) {
			all.stores[label] = append(all.stores[label], kept)
		}
	})
	if err == nil {
		err = command.Each(ctx, r, &kamajiv1alpha1.TenantControlPlaneList{}, func(p *kamajiv1alpha1.TenantControlPlane) {
			store := cmp.Or(p.Status.Storage.DataStoreName, p.Spec.DataStore)
			all.byStore[store] = append(all.byStore[store], controlPlane{
				name: kamaji.QualifiedName(p), state: p.Status.Kubernetes.Version.Status,
				stopped:      metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationAsleepFor),
				halfRestored: metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored),
			})
		})
	}
	if all.known = err == nil || meta.IsNoMatchError(err); all.known { // Kamaji is optional
		return nil
	}
	return err
}

func (all *controlPlanes) of(etcd client.ObjectKey) (found []controlPlane) {
	for _, s := range kamaji.DataStoresOf(all.stores[etcd.Namespace], etcd.Namespace, etcd.Name) {
		found = append(found, all.byStore[s.Name]...)
	}
	return found
}
