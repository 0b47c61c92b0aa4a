package verification

import (
	"os"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "verify"}

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}
