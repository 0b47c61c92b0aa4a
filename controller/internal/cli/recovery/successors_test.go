package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

func TestASuccessorWithANewPrefixGetsItsDataOnceAndOnlyIfNamed(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, withControlPlane(none, "a", "kube", `{"dataStore":"a"}`), func(m *backupstrategy.Manifest) {
		m.ControlPlanes[0].UID, m.ControlPlanes[0].DataStoreSchema = "old", "old"
	})
	moves := func() (from []any) {
		jobs := &backupsv1alpha1.RestoreJobList{}
		f.names(jobs)
		for i := range jobs.Items {
			if prefix := restoreflags.Of(&jobs.Items[i])[restoreflags.FromPrefix]; prefix != nil {
				from = append(from, prefix)
			}
		}
		return from
	}
	f.run(0, options{}, "recover\n")
	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: a, name: kube, uid: new},
		spec: {dataStore: a}, status: {storage: {dataStoreName: a, setup: {schema: new}}}}`)
	require.Contains(t, f.run(command.ExitFailed, options{}, "recover\n").stderr.String(), "--include-control-planes=a/kube")
	require.Empty(t, moves())
	for range 2 {
		f.run(0, options{RestoreOptions: restoreflags.Options{restoreflags.IncludeControlPlanes: []string{"a/kube"}}}, "recover\n")
		require.Equal(t, []any{"old"}, moves())
	}
}
