// Package gitops tests GitOps mode with real etcd members, Helm and the controller binary.
package gitops

import (
	"context"
	"os"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is shared; each test uses its own namespace.
var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "gitops", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		return p.InstallBackupClass(ctx)
	}))
}
