package recreate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAMigrationMarksItsControlPlanesAndStopsNoneThatCozystackRestores(t *testing.T) {
	namespace := &corev1.Namespace{Name: "a"}
	backup := builder.Backup("a", "b").Of("Kubernetes", "prod").WithStrategy("s").Build()
	backup.Spec.StrategyRef.Kind = "Kubernetes"
	other := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "other"}
	other.Spec.BackupRef.Name = backup.Name
	other.Status.StartedAt = new(metav1.Now())
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(namespace, backup, other, controlPlane("kubernetes-prod", 2, "")).Build()
	request := &opsv1alpha1.EtcdOpsRequest{Namespace: "etcds", Name: "move", UID: "1"}
	request.Status.StartedAt = other.Status.StartedAt
	h := &handler.Context{Common: depstest.New(objects, nil, nil), Request: request, Timeout: time.Hour}
	prod, err := h.Scaler().Get(t.Context(), "a/kubernetes-prod")
	require.NoError(t, err)
	h.ControlPlanes = []*kamaji.ControlPlane{prod}

	err = specChange{}.takeStep(t.Context(), h)

	require.Equal(t, fault.Terminal, fault.ClassOf(err))
	require.ErrorContains(t, err, `Cozystack's RestoreJob "other"`)
	require.NoError(t, objects.Get(t.Context(), client.ObjectKeyFromObject(namespace), namespace))
	require.Equal(t, map[string]string{"restoring.cozy-etcd.io/1": "EtcdOpsRequest etcds/move kubernetes-prod"}, namespace.Annotations)
}
