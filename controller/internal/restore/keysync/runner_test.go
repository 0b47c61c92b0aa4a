package keysync

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

func TestARestoreWithoutAPauseDeletesNoNamespaceThatIsNewerThanItsFirstCheck(t *testing.T) {
	t.Parallel()
	server, snapshot := startWithOneDifference(t)
	runner := runnerFor(server, server.Address)
	r := newTestRestore(t, runner, snapshot, Request{Prefix: prefix, KeepRunning: true})
	require.NoError(t, r.beginStep())
	recheck := func() error {
		_, err := r.connection.recheck(t.Context(), runner.addTask("job", func() {}), r.syncer)
		return err
	}
	require.NoError(t, recheck())

	putAll(t, server, `{"metadata":{"uid":"new"}}`, prefix+"namespaces/new")

	require.Equal(t, backupsv1alpha1.ReasonPauseNeeded, fault.ReasonOf(recheck(), ""))
}
