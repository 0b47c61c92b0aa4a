package assessment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAControlPlaneIsDownAlsoWhenItsEtcdHasNoMembers(t *testing.T) {
	for name, test := range map[string]struct {
		health    protectionv1alpha1.Health
		state     string
		disrupted bool
		down      bool
	}{
		"missing":                      {health: protectionv1alpha1.Missing, state: "NotReady", down: true},
		"scaled to zero":               {health: protectionv1alpha1.ScaledToZero, state: "NotReady", down: true},
		"missing during an operation":  {health: protectionv1alpha1.Missing, state: "NotReady", disrupted: true},
		"the outage is already listed": {health: protectionv1alpha1.Unavailable, state: "NotReady"},
	} {
		t.Run(name, func(t *testing.T) {
			e := &Etcd{
				Health:        test.health,
				now:           time.Unix(1000, 0),
				disrupted:     test.disrupted,
				controlPlanes: []controlPlane{{name: "a/kube", state: test.state}},
			}
			found := e.controlPlaneProblems()
			if !test.down {
				assert.Empty(t, found)
				return
			}
			if assert.Len(t, found, 1) {
				assert.Equal(t, string(protectionv1alpha1.ControlPlaneDown), found[0].Reason)
				assert.False(t, found[0].Warning)
			}
		})
	}
}

func TestAControlPlaneIsDownOnceCozystacksRestoreHasLeftItStopped(t *testing.T) {
	for _, running := range []bool{true, false} {
		tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kubernetes-prod"}
		cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(builder.RestoredByCozystack(tcp, false))
		if running {
			cluster.WithObjects(builder.CozystackRestoreJob("a", "prod", "{}"))
		}
		restore, err := ReadRestoreState(t.Context(), cluster.Build(), tcp)
		assert.NoError(t, err)

		e := &Etcd{now: time.Unix(1000, 0), controlPlanes: []controlPlane{controlPlaneOf(tcp, restore)}}
		found := e.controlPlaneProblems()
		assert.False(t, e.Expires.IsZero(), "no watch shows the end of that state")
		if running {
			assert.Empty(t, found)
		} else if assert.Len(t, found, 1) {
			assert.Contains(t, found[0].Message, "a/kubernetes-prod was left stopped by a restore of Cozystack's")
		}
	}
}

func TestAControlPlaneStartedByHandAfterCozystacksRestoreCanKeepItsData(t *testing.T) {
	const command = "kubectl -n a annotate kamajicontrolplane kubernetes-prod " +
		"kubernetes.strategy.backups.cozystack.io/replicas-before-restore-"
	for name, test := range map[string]struct {
		replicas         int32
		running, offered bool
	}{
		"started by hand":        {replicas: 2, offered: true},
		"still stopped":          {replicas: 0},
		"not yet scaled to zero": {replicas: 2, running: true},
	} {
		t.Run(name, func(t *testing.T) {
			tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kubernetes-prod"}
			cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(builder.RestoredByCozystack(tcp, false))
			if test.running {
				cluster.WithObjects(builder.CozystackRestoreJob("a", "prod", "{}"))
			}
			tcp.Spec.ControlPlane.Deployment.Replicas = &test.replicas
			restore, err := ReadRestoreState(t.Context(), cluster.Build(), tcp)
			assert.NoError(t, err)

			e := &Etcd{now: time.Unix(1000, 0), controlPlanes: []controlPlane{controlPlaneOf(tcp, restore)}}
			_, ofApplication := Application{ControlPlane: tcp, Restore: restore}.controlPlaneHealth(e)
			found := append(e.controlPlaneProblems(), ofApplication...)
			if !test.offered {
				for _, p := range found {
					assert.NotContains(t, p.Message, "annotate")
				}
				return
			}
			assert.Len(t, found, 2)
			for _, p := range found {
				assert.Contains(t, p.Message, command)
				assert.NotContains(t, p.Message, "left stopped")
			}

			e.controlPlanes[0].name = ""
			redacted := e.controlPlaneProblems()
			if assert.Len(t, redacted, 1) {
				assert.Contains(t, redacted[0].Message, "kubectl -n NAMESPACE annotate kamajicontrolplane NAME ")
			}
		})
	}
}
