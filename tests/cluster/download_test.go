package cluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// TestDownload keeps new members from downloading their snapshot. The subtests run one after the other, because the
// firewall may block other namespaces too, and because the last one measures time.
func TestDownload(t *testing.T) {
	c := connect(t)
	t.Run("blocked", func(t *testing.T) { testPodsBlockedFromStore(t, c) })
	t.Run("migration", func(t *testing.T) { testMigrationWhileBlocked(t, c) })
	t.Run("recover", func(t *testing.T) { testRecoverWhileBlocked(t, c) })
	t.Run("if-match", func(t *testing.T) { testStoreRefusesIfMatch(t, c) })
	t.Run("proxy", func(t *testing.T) { testStoreBehindProxy(t, c) })
	t.Run("duration", func(t *testing.T) { printReplaceDuration(t, c) })
}

func testPodsBlockedFromStore(t *testing.T, c *cluster) {
	needStoreFirewall(t)
	tn := c.installLight(t, nil)
	backup := tn.backUpThenChange(tn)
	tn.awaitVerified(backup)

	unblock := tn.blockStore()
	defer unblock()
	tn.requireDownloadRefused(backup, "cannot reach the store")

	unblock()
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(tn, true)
}

// testMigrationWhileBlocked checks that a blocked migration fails before it stops the control plane.
func testMigrationWhileBlocked(t *testing.T, c *cluster) {
	needStoreFirewall(t)
	c.needKamaji(t)
	if setting("LOCAL_CLASS", "") == "" {
		t.Skip("needs LOCAL_CLASS")
	}
	tn := c.installLight(t, map[string]any{"replicas": 1})
	plane := tn.startControlPlane()
	plane.put("note", "before the migration")
	migration := opsv1alpha1.EtcdOpsRequestSpec{
		Type:             opsv1alpha1.StorageMigration,
		StorageMigration: &opsv1alpha1.StorageMigrationSpec{StorageClassName: setting("LOCAL_CLASS", "")},
		BackupClassName:  setting("BACKUP_CLASS", "etcd-s3"),
		Confirm:          tn.namespace + "/" + release,
	}

	unblock := tn.blockStore()
	defer unblock()
	observer := &cell{tenant: tn}
	undisturbed := observer.inventory()
	end := tn.awaitEnd(tn.request(migration))
	require.False(t, end.succeeded)
	require.Contains(t, end.message, "cannot reach the store")
	require.Equal(t, undisturbed, observer.inventory())

	unblock()
	tn.mustSucceed(tn.request(migration))
	require.Equal(t, "before the migration", plane.get("note"))
}

// testRecoverWhileBlocked checks that a blocked recover --overwrite leaves the running etcd alone.
func testRecoverWhileBlocked(t *testing.T, c *cluster) {
	needStoreFirewall(t)
	needMirror(t)
	tn := c.installLight(t, map[string]any{"replicas": 1})
	recovery := tn.newRecovery(tn.createBackupMirror())
	tn.awaitCopy(tn.backUpThenChange(tn))

	unblock := tn.blockStore()
	defer unblock()
	observer := &cell{tenant: tn}
	undisturbed := observer.inventory()
	output, err := recovery.run("--yes", "--overwrite")
	require.Error(t, err, output)
	require.Contains(t, output, "cannot reach the store")
	require.Equal(t, undisturbed, observer.inventory())
	tn.checkData(tn, false)

	unblock()
	recovery.mustRun("--yes", "--overwrite")
	tn.checkData(tn, true)
}

// testStoreRefusesIfMatch simulates SeaweedFS 3.97 to 3.99 with a proxy.
func testStoreRefusesIfMatch(t *testing.T, c *cluster) {
	address := setting("LOCAL_ADDRESS", "")
	if address == "" {
		t.Skip("needs LOCAL_ADDRESS")
	}
	proxy, err := s3.StartProxyOn(address, c.classEntry(t).Parameters["endpoint"])
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	class := c.newClass(t, backupsv1alpha1.VerificationStored, proxy.Endpoint)
	t.Setenv("TEST_CLUSTER_BACKUP_CLASS", class.Name)

	// The operator sends If-Match only for a snapshot above 5 MiB.
	tn := c.installLight(t, nil)
	for name := range strings.SplitSeq("abcdefgh", "") {
		tn.put("large-"+name, strings.Repeat(name, 1<<20))
	}
	backup := tn.backUpThenChange(tn)

	repair := proxy.Inject(s3.Fault{
		Match:  func(r *http.Request) bool { return r.Header.Get("If-Match") != "" },
		Status: http.StatusPreconditionFailed,
		Code:   "PreconditionFailed",
	})
	tn.requireDownloadRefused(backup, "412 for If-Match")

	repair()
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(tn, true)
}

// requireDownloadRefused checks that a dry run and both kinds of Replace are refused, and that the same members keep
// serving the same data.
func (tn *tenant) requireDownloadRefused(backup, cause string) {
	tn.t.Helper()
	observer := &cell{tenant: tn}
	undisturbed := observer.inventory()
	for _, options := range []map[string]any{
		{"method": "Replace", "dryRun": true},
		{"method": "Replace", "safetySnapshot": false},
		{"method": "Replace"},
	} {
		end := tn.awaitEnd(tn.restore(backup, options))
		require.Equal(tn.t, backupsv1alpha1.ReasonDownloadFailed, end.reason, "with %v: %s", options, end)
		require.Contains(tn.t, end.message, cause)
		require.Equal(tn.t, undisturbed, observer.inventory())
		tn.checkData(tn, false)
	}
}

// printReplaceDuration prints the median of five Replaces of a small etcd with a safety snapshot. It uses nothing of the
// download check, so that it also runs against a controller without one.
func printReplaceDuration(t *testing.T, c *cluster) {
	tn := c.installLight(t, map[string]any{"replicas": 1})
	backup := tn.backUpThenChange(tn)
	tn.awaitVerified(backup)

	var totals, preparations []time.Duration
	for range 5 {
		total, preparation := tn.timeReplace(backup)
		totals = append(totals, total)
		preparations = append(preparations, preparation)
		tn.awaitHealthy()
	}
	tn.checkData(tn, true)
	t.Logf("RESULT a Replace takes %s (median of %v)", medianDuration(totals), totals)
	t.Logf("RESULT the old member runs for the first %s of that (median of %v)", medianDuration(preparations), preparations)
}

// timeReplace returns how long a Replace takes, and after how much of that the old member is deleted.
func (tn *tenant) timeReplace(backup string) (total, preparation time.Duration) {
	tn.t.Helper()
	const resolution = 100 * time.Millisecond
	oldMember := tn.members()[0].UID
	began := time.Now()
	restore := tn.restore(backup, map[string]any{"method": "Replace"})

	for ; total < patience; time.Sleep(resolution) {
		now, err := restore.progress(tn.t.Context())
		require.NoError(tn.t, err)
		total = time.Since(began).Round(resolution)
		if now.ended {
			require.True(tn.t, now.succeeded, "%s", now)
			return total, preparation
		}

		for _, pod := range tn.members() {
			if pod.UID == oldMember && pod.DeletionTimestamp.IsZero() {
				preparation = total
			}
		}
	}
	tn.t.Fatalf("%s did not end within %s", restore.name, patience)
	return 0, 0
}

func medianDuration(durations []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(durations))[len(durations)/2]
}
