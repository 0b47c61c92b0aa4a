package cluster

import (
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestStaging(t *testing.T) {
	t.Run("rollback", testRollback)
	t.Run("read-only-store", testRollbackWhoseStagingFails)
}

func testRollback(t *testing.T) {
	tn, end := restoreThatCannotStart(t, &atomic.Bool{})
	require.Equal(t, backupsv1alpha1.ReasonRolledBack, end.reason, end.message)
	tn.checkData(tn, false)
}

func testRollbackWhoseStagingFails(t *testing.T) {
	var refuseRollback atomic.Bool
	refuseRollback.Store(true)
	tn, end := restoreThatCannotStart(t, &refuseRollback)
	require.Equal(t, backupsv1alpha1.ReasonRollbackFailed, end.reason, end.message)
	command := regexp.MustCompile(`kubectl cozy-etcd (restore [^"]*)`).FindStringSubmatch(end.message)
	require.NotNil(t, command, end.message)

	refuseRollback.Store(false)
	failed := &etcdv1alpha2.EtcdCluster{ObjectMeta: tn.meta(release)}
	require.NoError(t, tn.Delete(t.Context(), failed), "the failed cluster was kept")
	tn.newPlugin().mustRun(strings.Fields(command[1])...)
	tn.checkData(tn, false)
}

// restoreThatCannotStart runs a Replace whose first member cannot download the staged Backup. While refuseRollback is
// set, the store also refuses to store the staged safety snapshot.
func restoreThatCannotStart(t *testing.T, refuseRollback *atomic.Bool) (*tenant, progress) {
	c := connectParallel(t)
	proxy := c.startSlowStore(t)
	forward := proxy.forward
	proxy.forward = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		original, _, staged := strings.Cut(path.Base(r.URL.Path), ".prepared-")
		refused := r.Method == http.MethodGet
		if isSafety := strings.HasPrefix(original, "restore-"); isSafety {
			refused = r.Method == http.MethodPut && refuseRollback.Load()
		}
		if staged && refused {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	})

	class := c.newClass(t, backupsv1alpha1.VerificationStored, proxy.endpoint)
	tn := c.installLight(t, map[string]any{"replicas": 1})
	tn.put("changed", "before")
	backup := tn.backUpWithClass(class.Name, nil)
	tn.mustSucceed(backup)
	tn.put("changed", "after")
	tn.put("added", "after")

	options := map[string]any{"method": "Replace", "skipDownloadCheck": true, "restoreTimeoutSeconds": 60}
	return tn, tn.awaitEnd(tn.restore(backup.name, options))
}
