package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Without a change log, the newest Backup from before a restore has the damage that the restore has repaired. The etcd is
// lost twice: before it has a Plan, and after the Plan's run has followed a restore.
func TestGoodStateAfterARestore(t *testing.T) {
	c := connectParallel(t)
	needMirror(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	recovery := tn.newRecovery(tn.createBackupMirror())
	owner := tn.newPlugin()
	loseAndRestoreAsAdvised := func(wantBackup string) {
		cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: tn.meta(release)}
		tn.patch(cluster, `{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`)
		require.NoError(t, tn.Delete(t.Context(), cluster))
		advice := owner.awaitAdvice("restore ", "status")
		require.Equal(t, wantBackup, advice[1])
		owner.mustRun(advice...)
		require.Equal(t, "intact", tn.get("note"))
	}

	tn.put("note", "intact")
	monday := tn.backUp()
	tn.mustSucceed(monday)
	tn.put("note", "damaged")
	tn.mustSucceed(tn.backUp())
	owner.mustRun("restore", monday.name, "--method", "Replace")
	_, status := owner.runForExit("status")
	require.Regexp(t, "Last good Backup: +"+monday.name, status)

	tn.createPlanNeverDue("never", setting("BACKUP_CLASS", "etcd-s3"), map[string]string{"cozy-etcd.io/retention.maxCount": "1"})
	loseAndRestoreAsAdvised(monday.name)

	run := tn.awaitJobOfPlan()
	tn.mustSucceed(run)
	backups := owner.mustRun("backups")
	require.Regexp(t, run.name+" .*AfterRestore.*newest good Backup", backups)
	require.Regexp(t, monday.name+" .*restored since the last Backup", backups)
	tn.awaitCopy(run.name)
	plan, err := recovery.run("--dry-run", "--overwrite")
	require.NoError(t, err, plan)
	require.Contains(t, plan, "Backup "+run.name)
	loseAndRestoreAsAdvised(run.name)
}
