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
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// If an import is killed at any write, the next one completes it.
func TestImportKilledAtEachWrite(t *testing.T) {
	ctx := t.Context()
	journal.Arm(crash.Point{}, "", nil)
	api, err := crash.NewAPI(platform.Config, platform.Token, journal)
	require.NoError(t, err)
	defer api.Close()
	config, err := platform.KubeconfigVia(api.URL)
	require.NoError(t, err)
	tenant, err := platform.InstallTenant(ctx, "crash-import", time.Hour, harness.Quick(1))
	require.NoError(t, err)
	defer func() { require.NoError(t, tenant.Uninstall(context.WithoutCancel(ctx))) }()
	_, err = tenant.AwaitWhole(ctx, 1, 2*time.Minute)
	require.NoError(t, err)
	s := &session{t: t, api: api, tenant: tenant, config: config}
	s.start(ctx)
	s.backUp(ctx)
	_, err = tenant.Backup(ctx, "another")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(ctx, "another", time.Minute)
	require.NoError(t, err)
	require.NoError(t, tenant.AwaitProof(ctx, "another", backupsv1alpha1.ProofStored, time.Minute))
	s.controller.Kill() // it would verify the imported Backups

	want := s.reimport(ctx, crash.Point{})
	writes, nth := journal.Writes(), map[string]int{}
	require.Greater(t, len(writes), 1)
	for _, write := range writes {
		nth[write]++
		require.Empty(t, crash.Difference(want, s.reimport(ctx, crash.Point{Write: write, Nth: nth[write]})), "killed after %s", write)
	}
}

// reimport deletes the Backups and imports them. If the import is killed at a write, it is run again.
func (s *session) reimport(ctx context.Context, killedAt crash.Point) []string {
	s.t.Helper()
	require.NoError(s.t, s.tenant.Client.DeleteAllOf(ctx, &backupsv1alpha1.Backup{}, client.InNamespace(s.tenant.Namespace)))
	run := func(at crash.Point) (string, error) {
		cmd := exec.CommandContext(ctx, platform.Binary, "import", "--class=etcd-s3", "--tenant="+s.tenant.Namespace,
			"--kubeconfig="+s.config)
		cmd.Env = []string{"AWS_ACCESS_KEY_ID=" + platform.S3.AccessKey, "AWS_SECRET_ACCESS_KEY=" + platform.S3.SecretKey}
		journal.Arm(at, crash.Kill, func() { _ = cmd.Process.Kill() })
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if killedAt.Nth > 0 {
		out, err := run(killedAt)
		require.Error(s.t, err, out)
		require.True(s.t, journal.Disturbed())
	}
	out, err := run(crash.Point{})
	require.NoError(s.t, err, out)
	objects, err := crash.Dump(ctx, s.tenant)
	require.NoError(s.t, err)
	return objects
}
