// Package depstest builds the dependencies of reconcilers for tests.
package depstest

import (
	"time"

	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// New returns dependencies that read and write only through c. The recorder and the clock may be nil if the test does
// not use them.
func New(c client.Client, recorder events.EventRecorder, now func() time.Time) deps.Common {
	return deps.Common{
		Client:   c,
		Uncached: deps.Uncached{Reader: c},
		Cached:   deps.Cached{Reader: c},
		Events:   recorder,
		Now:      now,
	}
}
