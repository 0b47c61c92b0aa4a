package stage

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const stopGrace = 10 * time.Second

// Controller runs the controller binary for one test, and prints its log if the test fails. The test must not be
// parallel, because a controller serves all namespaces.
func Controller(t *testing.T, p *harness.Platform, extra ...string) *harness.Controller {
	t.Helper()
	c, err := p.StartController(t.Context(), extra...)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Stop(stopGrace)
		checkLog(t, c)
	})
	return c
}

// shared is the controller of the package's parallel tests. It runs while any of them does.
var shared struct {
	sync.Mutex
	controller *harness.Controller
	users      int
}

// Parallel marks a test as parallel, and returns the controller that all such tests share. The test must change nothing
// that applies to other namespaces, and must not stop the controller.
func Parallel(t *testing.T, p *harness.Platform) *harness.Controller {
	t.Helper()
	t.Parallel()
	shared.Lock()
	defer shared.Unlock()
	if shared.users == 0 {
		var err error
		shared.controller, err = p.StartController(context.Background())
		require.NoError(t, err)
	}
	shared.users++
	t.Cleanup(func() {
		shared.Lock()
		defer shared.Unlock()
		if shared.users--; shared.users == 0 {
			shared.controller.Stop(stopGrace)
		}
		checkLog(t, shared.controller)
	})
	return shared.controller
}

func checkLog(t *testing.T, c *harness.Controller) {
	t.Helper()
	assert.NotContains(t, c.LogTail(1<<24), "is forbidden: User", "the chart's RBAC permissions are insufficient")
	if t.Failed() {
		t.Logf("the controller's log ends with:\n%s", c.LogTail(16384))
	}
}
