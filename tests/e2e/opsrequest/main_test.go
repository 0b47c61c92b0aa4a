// Package ops has real etcd members restarted and changed by the shipped controller, while clients write.
package ops

import (
	"context"
	"os"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is shared: each test has a namespace of its own.
var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "ops", func(_ context.Context, p *harness.Platform) error {
		platform = p
		return nil
	}))
}
