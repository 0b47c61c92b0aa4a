package assessment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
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
