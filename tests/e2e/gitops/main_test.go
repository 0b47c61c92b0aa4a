// Package gitops has etcds follow what is committed to Git: real members, the shipped controller, and Helm between the two.
package gitops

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
	os.Exit(stage.Main(m, "gitops", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		return p.InstallBackupClass(ctx)
	}))
}
