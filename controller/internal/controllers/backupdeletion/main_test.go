package backupdeletion

import (
	"os"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var platform = shared.ControlPlane{Name: "backupdeletion", S3: true}

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	code := m.Run()
	platform.Stop()
	os.Exit(code)
}
