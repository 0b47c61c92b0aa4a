package recreate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

func plane(name string, replicas int32, sleepsFor types.UID) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name}}
	if sleepsFor != "" {
		p.Annotations = map[string]string{backupsv1alpha1.AnnotationAsleepFor: string(sleepsFor)}
	}
	p.Spec.ControlPlane.Deployment.Replicas = ptr.To(replicas)
	return p
}

// A control plane that a restore has left half restored keeps all others awake: a copy of its data would be taken for whole, and wake it. One that an administrator
// has stopped is not woken in the end.
func TestWhoSleepsForARequest(t *testing.T) {
	for name, c := range map[string]struct {
		other  types.UID
		say    string
		asleep bool
	}{"half restored": {"restore", "control plane a/other is half restored", false}, "stopped by hand": {"", "have stopped", true}} {
		t.Run(name, func(t *testing.T) {
			objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plane("kube", 2, ""), plane("other", 0, c.other)).Build()
			w := &handler.Context{Dependencies: handler.Dependencies{Client: objects, Reader: objects}, Request: &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{UID: "request"}}}
			look := func() (planes []*kamaji.Plane) {
				for _, name := range []string{"a/kube", "a/other"} {
					p, err := w.Keeper().Look(t.Context(), name)
					require.NoError(t, err)
					planes = append(planes, p)
				}
				return planes
			}
			w.Planes = look()
			require.ErrorContains(t, sleepFirst(t.Context(), w), c.say)
			w.Planes = look()
			require.Equal(t, c.asleep, w.Asleep())
			if c.asleep {
				require.ErrorContains(t, sleepFirst(t.Context(), w), "a/kube have stopped", "not before Kamaji is paused")
				w.Planes = look()
				require.NoError(t, sleepFirst(t.Context(), w))
				require.True(t, w.Planes[0].Seen.Paused && w.Planes[1].Seen.Paused)
				require.NoError(t, w.Wake(t.Context()))
				require.Equal(t, []bool{true, false}, []bool{look()[0].Seen.Wanted, look()[1].Seen.Wanted})
				require.False(t, look()[0].Seen.Paused || look()[1].Seen.Paused)
			}
		})
	}
}

// An etcd that somebody has made while there was none has nothing of what the control planes know.
func TestControlPlanesWakeOnTheirOwnData(t *testing.T) {
	began := metav1.Now()
	for name, c := range map[string]struct {
		made     time.Duration
		restored string
		id       string
		kept     bool
	}{
		"that of before":      {made: -time.Hour, id: "1", kept: true},
		"a restored one":      {made: time.Minute, id: "1", restored: "job", kept: true},
		"one that never came": {made: time.Minute, restored: "job"},
		"an empty one":        {made: time.Minute, id: "1"},
	} {
		cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(began.Add(c.made))}}
		if cluster.Status.ClusterID = c.id; c.restored != "" {
			cluster.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoredBy: c.restored}
		}
		w := &handler.Context{Cluster: cluster, Request: &opsv1alpha1.EtcdOpsRequest{Status: opsv1alpha1.EtcdOpsRequestStatus{StartedAt: &began}}}
		require.Equal(t, c.kept, w.Kept(), name)
	}
	require.False(t, (&handler.Context{Request: &opsv1alpha1.EtcdOpsRequest{}}).Kept())
}
