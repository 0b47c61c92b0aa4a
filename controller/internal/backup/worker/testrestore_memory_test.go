package worker

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// The keys are deleted, but etcd indexes them until the next compaction.
func TestMemoryEstimateCountsKeyNames(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	require.NoError(t, snapshots.AwaitVersion(t.Context(), s, snapshots.V36))
	for i := range 8 {
		_, err := s.Put(t.Context(), fmt.Sprint("/", i, strings.Repeat("k", 950_000)), "")
		require.NoError(t, err)
	}
	_, err := s.Delete(t.Context(), "/", clientv3.WithPrefix())
	require.NoError(t, err)
	w, file, facts := load(t, snapshots.Of(t, s))
	d := newTestRestore(t)
	d.Memory = 56 << 20
	_, err = d.Run(t.Context(), w, file, facts)
	require.Equal(t, backupsv1alpha1.ReasonMemoryTooSmall, fault.ReasonOf(err, ""), "%v", err)
	require.ErrorContains(t, err, "was skipped")

	d.Memory = 176 << 20
	_, err = d.Run(t.Context(), w, file, facts)
	require.NoError(t, err)
}

// The estimate cannot cover everything that etcd loads.
func TestEtcdIsStoppedWhenItExceedsItsMemory(t *testing.T) {
	binary, err := newTestRestore(t).Tools.Etcd("3.6")
	require.NoError(t, err)
	ctx, exceeded := context.WithCancelCause(t.Context())
	defer exceeded(nil)
	s, err := startEtcd(ctx, binary, t.TempDir(), memoryLimit{bytes: 1 << 20, onExceeded: exceeded})
	require.NoError(t, err)
	defer s.stop()
	<-s.ended
	require.Equal(t, backupsv1alpha1.ReasonMemoryTooSmall, fault.ReasonOf(context.Cause(ctx), ""), s.output)
}
