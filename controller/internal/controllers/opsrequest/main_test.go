package opsrequest

import (
	"os"
	"testing"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	log.SetLogger(logr.Discard())
	os.Exit(m.Run())
}
