// Package shared provides one control plane for all tests of a package. It runs no fakes, so each test simulates the
// other components itself and controls their timing.
package shared

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// ControlPlane starts with the first test that needs it.
type ControlPlane struct {
	Name string
	S3   bool // also start an S3 server

	once sync.Once
	env  *Env
	err  error
	mu   sync.Mutex
	n    int
}

// Env returns the running control plane. It skips the test as servers.Need does.
func (c *ControlPlane) Env(t *testing.T) *Env {
	t.Helper()
	servers.Need(t)
	c.once.Do(func() { c.env, c.err = Start(context.Background(), c.Name, c.S3) })
	require.NoError(t, c.err)
	return c.env
}

// Namespace creates a unique namespace for a test.
func (c *ControlPlane) Namespace(t *testing.T) string {
	t.Helper()
	e := c.Env(t)
	c.mu.Lock()
	c.n++
	name := fmt.Sprintf("tenant-%d", c.n)
	c.mu.Unlock()
	require.NoError(t, e.Namespace(t.Context(), name))
	return name
}

// Stop stops the control plane. Call it from TestMain.
func (c *ControlPlane) Stop() {
	if c.env != nil {
		c.env.Stop()
	}
}
