// Package replay disturbs the controller binary at one write per run, and compares the outcome with that of an undisturbed run.
package replay

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// platform is an environment whose S3 writes pass through a journal. Each run kills its controller, and a controller serves all
// namespaces, so tests that run in parallel need a platform each.
type platform struct {
	*harness.Platform
	journal *crash.Journal
	store   *crash.Store
	runs    int // gives each run its own namespace
}

// idle holds the platforms that no test is using.
var idle struct {
	sync.Mutex
	platforms []*platform
}

func TestMain(m *testing.M) {
	if servers.SkipPackage() {
		return
	}
	stage.Silence()
	code := m.Run()
	for _, p := range idle.platforms {
		p.store.Close()
		p.Stop()
	}
	os.Exit(code)
}

// acquire marks a test as parallel, and returns a platform that is its own until it ends.
func acquire(t *testing.T) *platform {
	t.Helper()
	t.Parallel()
	var p *platform
	idle.Lock()
	if len(idle.platforms) > 0 {
		p = idle.platforms[0]
		idle.platforms = idle.platforms[1:]
	}
	idle.Unlock()
	if p == nil {
		p = start(t)
	}
	t.Cleanup(func() {
		idle.Lock()
		defer idle.Unlock()
		idle.platforms = append(idle.platforms, p)
	})
	p.journal.Arm(crash.Point{}, "", nil)
	return p
}

func start(t *testing.T) *platform {
	t.Helper()
	ctx := context.Background()
	p := &platform{journal: &crash.Journal{}}
	var err error
	p.Platform, err = stage.Start(ctx, "crash")
	require.NoError(t, err)
	p.store, err = crash.NewStore(p.S3.Endpoint, p.journal)
	require.NoError(t, err)
	require.NoError(t, p.InstallBackupClassAt(ctx, p.store.URL))
	require.NoError(t, p.Operator.InstallStorageClasses(ctx))
	for _, name := range []string{expandableClass, migrationClass} {
		require.NoError(t, p.Client.Create(ctx, &storagev1.StorageClass{
			Name: name, Provisioner: "cozy-etcd.test/loopback", AllowVolumeExpansion: new(name == expandableClass),
		}))
	}
	return p
}
