package changelogs

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults/mortallog"
)

type mortalStore struct {
	Store
	process mortallog.Process
}

func (m mortalStore) LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error) {
	dir, err := m.Store.LogDirectory(ctx, namespace, source)
	return m.process.Directory(dir), err
}

// Each step is killed after its first write, then after its second, and so on. The next controller always reaches the same result.
func TestKilledAfterEachWrite(t *testing.T) {
	server := startEtcd(t)
	writes := 0
	for dead := true; dead; {
		writes = writes + 1
		dead = false
		f := newFixture(t, server)
		step := func(reason string) {
			victim := mortallog.New(f, writes)
			err := f.run(t.Context(), f.reconciler(victim, mortalStore{f.verifier, victim}))
			if errors.Is(err, faults.ErrDead) {
				dead = true
			} else {
				require.NoError(t, err)
			}
			f.expect(reason)
		}
		step(backupsv1alpha1.ReasonChangeLogStarting)

		f.startLog()
		f.put("/a", "1", "1")
		f.flush()
		f.put("/a", "2", "2")
		f.flush()
		withoutBase := f.log.Head.LogID
		f.startLog()
		step(backupsv1alpha1.ReasonWaitingForBase)
		assert.Len(t, f.jobs(), 1, "killed after write %d", writes)
		assert.Empty(t, f.stored(withoutBase), "killed after write %d", writes)

		f.backUp("first")
		f.put("/a", "3", "wrong")
		f.backUp("second")
		f.flush()
		step(backupsv1alpha1.ReasonChangeLogMismatch)
		assert.Len(t, f.stored("bases/"), 2, "killed after write %d", writes)
		assert.Len(t, f.state().Ledger.Mismatches, 1, "killed after write %d", writes)
		assert.Equal(t, changelogstate.AuditMismatch, f.base("first").Audit, "killed after write %d", writes)
		assert.Zero(t, f.base("first").AuditAttempts, "killed after write %d", writes)
	}
	require.Greater(t, writes, 8)
}
