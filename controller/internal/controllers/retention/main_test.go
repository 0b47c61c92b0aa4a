package retention

import (
	"os"
	"testing"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

const day = 24 * time.Hour

var now = time.Date(2026, 11, 20, 3, 0, 0, 0, time.UTC)

var platform = shared.ControlPlane{Name: "retention"}

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	code := m.Run()
	platform.Stop()
	os.Exit(code)
}
