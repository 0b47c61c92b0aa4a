package changelogs

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestARecreatedApplicationGetsItsFirstBaseOnlyWithItsData(t *testing.T) {
	held := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kubernetes-shop"}
	held.Annotations = map[string]string{backupsv1alpha1.AnnotationAwaitsDataOf: "old"}
	held.Spec.ControlPlane.Deployment.Replicas = new(int32(0))
	r, e, jobs := requests(t, held)
	r.Kamaji = true
	e.key = requestForOwnEtcd(t.Context(), held)[0].NamespacedName
	require.Zero(t, jobs())

	restored := held.DeepCopy()
	restored.Annotations = nil
	require.NoError(t, r.Update(t.Context(), restored))
	require.True(t, holdEnded(held, restored))
	require.Equal(t, 1, jobs())
}
