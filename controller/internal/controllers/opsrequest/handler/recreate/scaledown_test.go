package recreate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

func controlPlane(name string, replicas int32, scaledDownFor types.UID) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: name}
	if scaledDownFor != "" {
		p.Annotations = map[string]string{backupsv1alpha1.AnnotationAsleepFor: string(scaledDownFor)}
	}
	p.Spec.ControlPlane.Deployment.Replicas = new(replicas)
	return p
}

// A half-restored control plane keeps all others running: a backup of its data would count as complete and scale it back up. One that an
// administrator has stopped stays stopped.
func TestWhichControlPlanesAreScaledDownAndUp(t *testing.T) {
	for name, c := range map[string]struct {
		other      types.UID
		message    string
		scaledDown bool
	}{"half restored": {"restore", "control plane a/other is half restored", false}, "stopped manually": {"", "have stopped", true}} {
		t.Run(name, func(t *testing.T) {
			objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(controlPlane("kube", 2, ""),
				controlPlane("other", 0, c.other)).Build()
			h := &handler.Context{
				Common: depstest.New(objects, nil, nil), Request: &opsv1alpha1.EtcdOpsRequest{
					UID: "request",
				},
			}
			load := func() (controlPlanes []*kamaji.ControlPlane) {
				for _, name := range []string{"a/kube", "a/other"} {
					p, err := h.Scaler().Get(t.Context(), name)
					require.NoError(t, err)
					controlPlanes = append(controlPlanes, p)
				}
				return controlPlanes
			}
			h.ControlPlanes = load()
			require.ErrorContains(t, scaleDown(t.Context(), h), c.message)
			h.ControlPlanes = load()
			require.Equal(t, c.scaledDown, h.ScaledDown())
			if c.scaledDown {
				require.NoError(t, scaleDown(t.Context(), h))
				require.True(t, h.ControlPlanes[0].Observed.Paused && h.ControlPlanes[1].Observed.Paused)
				require.NoError(t, h.ScaleUp(t.Context()))
				require.Equal(t, []bool{true, false}, []bool{load()[0].Observed.WantsServers, load()[1].Observed.WantsServers})
				require.False(t, load()[0].Observed.Paused || load()[1].Observed.Paused)
			}
		})
	}
}

// A cluster that another client created in the meantime has none of the control planes' data.
func TestControlPlanesAreScaledUpOnlyOnTheirOwnData(t *testing.T) {
	started := metav1.Now()
	for name, c := range map[string]struct {
		created  time.Duration
		restored string
		id       string
		fenced   bool
		hasData  bool
	}{
		"the original one":      {created: -time.Hour, id: "1", hasData: true},
		"a restored one":        {created: time.Minute, id: "1", restored: "job", hasData: true},
		"one that never formed": {created: time.Minute, restored: "job"},
		"an empty one":          {created: time.Minute, id: "1"},
		"one with wrong data":   {created: time.Minute, id: "1", restored: "job", fenced: true},
		"a fenced original one": {created: -time.Hour, id: "1", fenced: true, hasData: true},
	} {
		cluster := &etcdv1alpha2.EtcdCluster{CreationTimestamp: metav1.NewTime(started.Add(c.created))}
		if cluster.Status.ClusterID = c.id; c.restored != "" {
			cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoredBy: c.restored}
		}
		h := &handler.Context{
			Cluster: cluster, Request: &opsv1alpha1.EtcdOpsRequest{Status: opsv1alpha1.EtcdOpsRequestStatus{StartedAt: &started}},
		}
		require.Equal(t, c.hasData, h.HasData(c.fenced), name)
	}
	require.False(t, (&handler.Context{Request: &opsv1alpha1.EtcdOpsRequest{}}).HasData(false))
}
