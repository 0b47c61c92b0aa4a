package replay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

var restoreInJobs = scenario{name: "workers", flags: []string{harness.AllInJobs}, create: restore.create, await: restore.await}

// A restore whose snapshot is verified and staged by a Job has the same outcome, and leaves no Job or Pod.
func TestWorkerJobsDisturbedAtEachWrite(t *testing.T) {
	const creation, deletion = "POST jobs", "DELETE jobs/etcd-worker-<job>"
	p := acquire(t)
	var want outcome
	if points.All() {
		want = p.replay(t, restoreInJobs, 1)
	} else {
		want = p.run(t, restoreInJobs, disturbance{}, nil)
		p.disturb(t, restoreInJobs, want, []disturbance{{mode: crash.Kill, at: crash.Point{Write: creation, Nth: 1}}})
	}
	require.Subset(t, want.writes, []string{creation, deletion})
}
