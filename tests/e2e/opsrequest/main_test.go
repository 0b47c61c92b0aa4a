// Package opsrequest tests EtcdOpsRequests with the controller binary and real etcd members, while clients write.
package opsrequest

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is shared; each test uses its own namespace.
var platform *harness.Platform

func TestMain(m *testing.M) {
	os.Exit(stage.Main(m, "ops", func(ctx context.Context, p *harness.Platform) error {
		platform = p
		return errors.Join(p.InstallBackupClass(ctx), p.Operator.InstallStorageClasses(ctx))
	}))
}
