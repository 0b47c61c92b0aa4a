package liverestore

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A tenant whose only etcd is its application's own needs no flag, and no restore replaces that etcd.
func TestATenantRestoresAnApplicationWithItsOwnEtcd(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Application(t, platform, "own")
	etcd := stage.Login(t, tenant)
	plugin := pluginOf(t, tenant)
	stage.KubernetesClass(t, platform.Client, "etcd-s3", "own-clusters")
	f := &family{t: t, etcd: etcd, child: tenant, prod: stage.ControlPlane(t, tenant, tenant.Release(), "prod")}
	before, err := tenant.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(t, err)

	stage.Plan(t, platform.Client, client.ObjectKey{Namespace: "own", Name: "prod"}, "Kubernetes", "own-clusters")
	f.awaitPlan(tenant, "prod", "Scheduled")

	t.Log("a snapshot from before the first start protects nothing, and another one follows once the control plane is ready")
	require.Contains(t, plugin(3, "", "backup --wait --name early"), "has not started yet")
	f.awaitVerdict("Starting NoBackup")
	f.put("prod", "old")
	f.setState("Ready")
	f.awaitVerdict("Healthy Protected")

	plugin(0, "", "backup --wait --name mine")
	job, err := tenant.BackupJob(ctx, "mine")
	require.NoError(t, err)
	require.Equal(t, "Kubernetes", job.Spec.ApplicationRef.Kind)

	_, err = etcd.Delete(ctx, "/prod"+noteKey)
	require.NoError(t, err)
	plugin(0, "own/prod", "undelete cm/note -N kube-system")
	require.Contains(t, f.get("prod"), "old")

	f.put("prod", "new")
	output := plugin(0, "own/prod", "restore mine")
	require.Contains(t, f.get("prod"), "old")
	undo := regexp.MustCompile(`To undo the restore, run:\n +kubectl cozy-etcd (.*)\n`).FindStringSubmatch(output)
	require.NotNil(t, undo)
	plugin(0, "own/prod", undo[1])
	require.Contains(t, f.get("prod"), "new")

	after, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, before.UID, after.UID)
}
