package replay

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// If an import is killed at any write, the next one completes it.
func TestImportKilledAtEachWrite(t *testing.T) {
	p := acquire(t)
	ctx := t.Context()
	api, err := crash.NewAPI(p.Config, p.Token, p.journal)
	require.NoError(t, err)
	defer api.Close()
	config, err := p.KubeconfigVia(api.URL)
	require.NoError(t, err)
	tenant, err := p.InstallTenant(ctx, "crash-import", time.Hour, harness.Quick(1))
	require.NoError(t, err)
	defer func() { require.NoError(t, tenant.Uninstall(context.WithoutCancel(ctx))) }()
	_, err = tenant.AwaitWhole(ctx, 1, 2*time.Minute)
	require.NoError(t, err)
	s := &session{t: t, journal: p.journal, api: api, tenant: tenant, config: config}
	s.start(ctx)
	s.backUp(ctx)
	_, err = tenant.Backup(ctx, "another")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(ctx, "another", time.Minute)
	require.NoError(t, err)
	require.NoError(t, tenant.AwaitProof(ctx, "another", backupsv1alpha1.VerificationStored, time.Minute))
	s.controller.Kill()        // it would verify the imported Backups
	defer s.deleteBackups(ctx) // or else the next test's journal would have their verification

	want := s.reimport(ctx, crash.Point{})
	writes := p.journal.Writes()
	require.Greater(t, len(writes), 1)
	for _, at := range points.Of(writes) {
		require.Empty(t, crash.Difference(want, s.reimport(ctx, at)), "killed after %s", at)
	}
}

func (s *session) deleteBackups(ctx context.Context) {
	require.NoError(s.t, s.tenant.Client.DeleteAllOf(ctx, &backupsv1alpha1.Backup{}, client.InNamespace(s.tenant.Namespace)))
}

// reimport deletes the Backups and imports them. If the import is killed at a write, it is run again.
func (s *session) reimport(ctx context.Context, killedAt crash.Point) []string {
	s.t.Helper()
	s.deleteBackups(ctx)
	run := func(at crash.Point) (string, error) {
		cmd := exec.CommandContext(ctx, s.tenant.Binary, "import", "--class=etcd-s3", "--tenant="+s.tenant.Namespace,
			"--kubeconfig="+s.config)
		cmd.Env = process.Environ("AWS_ACCESS_KEY_ID="+s.tenant.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+s.tenant.S3.SecretKey)
		return runKilledAt(cmd, s.journal, at)
	}
	if killedAt.Nth > 0 {
		out, err := run(killedAt)
		requireKilled(s.t, err, out)
		require.True(s.t, s.journal.Disturbed())
	}
	out, err := run(crash.Point{})
	require.NoError(s.t, err, out)
	objects, err := crash.Dump(ctx, s.tenant)
	require.NoError(s.t, err)
	return objects
}
