package restorejob

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestTheDowntimeIsForecastFromMeasuredRestarts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	keys := &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data")), wrote: func() {}}
	keys.fill(t, "good")
	keys.snapshot = snapshots.Of(t, keys.Server)
	keys.fill(t, "bad")
	f.keySync = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}
	k := f.setupLive()
	ns, _ := k.createKube("a", 1)
	start := func(name, options string) {
		job := newJob(name)
		job.Spec.Options = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"controlPlane":"%s/kube","safetySnapshot":false%s}`, ns, options)}
		f.create(job)
	}
	forecast := func(name, options string) string {
		start(name, `,"dryRun":true`+options)
		f.finish(name)
		_, cm := f.report(name)
		return cm.Data[report.KeyText]
	}
	require.Contains(t, forecast("first", ""), "Downtime:  unknown")

	start("real", "")
	f.run("real", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
	})
	f.clockOffset = 4 * time.Minute
	rs := k.sets[ns+"/kube"]
	k.pod(rs, rs.Spec.Template.Labels, true)
	require.Equal(t, phaseSucceeded, f.finish("real").Status.Phase)

	require.Regexp(t, `Downtime:  about [4-9]m.*restarts of 1 earlier restore\n`, forecast("second", ""))
	require.Contains(t, forecast("third", `,"pauseControlPlane":false`), "Downtime:  none")
}

func TestReplaceFailsIfARestartedAPIServerDoesNotBecomeReady(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	k := f.dataStore()
	k.createControlPlane(f.ns+"-a", "kube", 1, refersTo(f.ns))
	job := k.drive("again", 0, func() { // no Pod is replaced
		if count(f.writes, "patch Pod") > 0 {
			f.clockOffset += time.Minute
		}
	})
	require.Equal(t, "False/"+backupsv1alpha1.ReasonControlPlaneNotReady, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "the data was restored, but the API server of "+f.ns+"-a/kube")
	require.Empty(t, clusterspec.CreatedBy(f.cluster()), "the old volumes must not expire")
	require.Nil(t, f.suspended(), "the release is resumed")
	require.Empty(t, f.checkpoints())
}
