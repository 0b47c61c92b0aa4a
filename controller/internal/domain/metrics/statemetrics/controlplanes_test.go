package statemetrics

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestUnreadableControlPlanesCostOnlyTheirOwnMetric(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no rule"))
	removed := apierrors.NewNotFound(schema.GroupResource{}, "")
	for name, c := range map[string]struct{ list, watch error }{
		"readable": {}, "a role without watch": {nil, forbidden}, "no permission": {forbidden, forbidden}, "no CRD": {removed, removed},
	} {
		t.Run(name, func(t *testing.T) {
			left := &metav1.PartialObjectMetadata{ObjectMeta: named("left", 1)}
			left.SetGroupVersionKind(kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane"))
			left.Annotations = map[string]string{backupsv1alpha1.AnnotationAsleepFor: "deleted"}
			scheme := metadatafake.NewTestScheme()
			require.NoError(t, metav1.AddMetaToScheme(scheme))
			kamaji := metadatafake.NewSimpleMetadataClient(scheme, left)
			kamaji.PrependReactor("list", "*", func(clienttesting.Action) (bool, runtime.Object, error) { return c.list != nil, nil, c.list })
			if c.watch != nil {
				kamaji.PrependWatchReactor("*", clienttesting.DefaultWatchReactor(nil, c.watch))
			}
			registry := prometheus.NewRegistry()
			collector := &Collector{
				Registry: registry, Kamaji: kamaji, Cache: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(cluster()).Build(),
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			done := make(chan error, 1)
			go func() { done <- collector.Start(ctx) }()
			require.Eventually(t, func() bool {
				families, err := registry.Gather()
				has := map[string]bool{}
				for _, family := range families {
					has[family.GetName()] = true
				}
				return err == nil && has["cozy_etcd_cluster_members_ready"] && has["cozy_etcd_control_plane_scaled_to_zero"] == (c.list == nil)
			}, 30*time.Second, time.Millisecond)
			stop()
			require.NoError(t, <-done)
		})
	}
}
