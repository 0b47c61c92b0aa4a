package why

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestANodeIsAdvisedOnlyForAPodThatFitsNone(t *testing.T) {
	for reason, want := range map[string]string{
		corev1.PodReasonUnschedulable:  "Add or uncordon one",
		corev1.PodReasonSchedulerError: "Fix the error that it reports",
	} {
		pod := &corev1.Pod{}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: reason}}
		require.Contains(t, schedulingRemedy(pod), want)
	}
}

func TestTheRemedyForACrashBeginsWithItsCause(t *testing.T) {
	oomKilled := strings.Replace(crashed, "exitCode: 1", "exitCode: 137, reason: OOMKilled", 1)
	volumeFullPanic := "panic: write db: no space left on device" + strings.Repeat("\nstack frame", 20)
	for name, c := range map[string]struct{ pod, log, want string }{
		"memory":  {oomKilled, "starting", `Remedy:\n.*resources.memory.*allowDowntime`},
		"corrupt": {crashed, "panic: freepages: failed" + strings.Repeat("\nstack frame", 20), `\| panic: freepages`},
		"volume":  {crashed, volumeFullPanic, `no space left on device\s+Remedy:\n.*Raise the chart value size`},
	} {
		t.Run(name, func(t *testing.T) {
			objects := []string{cluster(0, "False", "QuorumLost"), unreadyMember, `Pod m {` + c.pod + `}`}
			_, output := scene{log: c.log, objects: objects}.explain(t, "etcdcluster/etcd")
			require.Regexp(t, c.want, output)
		})
	}
}

func TestNoRestoreIsAdvisedForAnOnlyMemberThatNeedsMemory(t *testing.T) {
	for reason, advisesRestore := range map[string]bool{"OOMKilled": false, "Error": true} {
		pod := strings.Replace(crashed, "exitCode: 1", "exitCode: 137, reason: "+reason, 1)
		objects := []string{cluster(0, "False", "QuorumLost"), lostVoter, `Pod m {` + pod + `}`}
		_, output := scene{objects: objects}.explain(t, "etcdcluster/etcd")
		require.Equal(t, advisesRestore, strings.Contains(output, "restore"), output)
	}
}

func TestAnOutageIsNotDescribedAsAHealthyQuorum(t *testing.T) {
	objects := []string{cluster(0, "True", "QuorumHealthy"), unreadyMember, `Pod m {` + crashed + `}`}
	_, output := scene{objects: objects}.explain(t, "etcdcluster/etcd")
	require.Contains(t, output, "0 of 3 members ready")
	require.NotContains(t, output, "QuorumHealthy")
}

func TestAnExitIsNotBlamedIfThePodWasReadyAfterIt(t *testing.T) {
	ago := func(d time.Duration) string { return now.Add(-d).Format(time.RFC3339) }
	for unreadyFor, blamed := range map[time.Duration]bool{20 * time.Second: false, 55 * time.Second: true} {
		pod := fmt.Sprintf(`Pod m {status: {phase: Running,
			conditions: [{type: ContainersReady, status: "False", lastTransitionTime: %q}],
			containerStatuses: [{name: etcd, state: {running: {startedAt: %q}}, lastState: {terminated: {exitCode: 1}}}]}}`,
			ago(unreadyFor), ago(50*time.Second))
		objects := []string{cluster(0, "False", "QuorumLost"), unreadyMember, pod}
		_, output := scene{log: "no leader", objects: objects}.explain(t, "etcdcluster/etcd")
		require.Equal(t, blamed, strings.Contains(output, "Fix the error in the log"), output)
	}
}

func TestNoNodeIsAdvisedForAMissingStorageClass(t *testing.T) {
	_, output := scene{objects: []string{
		cluster(2, "True", "QuorumAvailable"), unreadyMember,
		`Pod m {spec: {volumes: [{persistentVolumeClaim: {claimName: data}}]}, status: {phase: Pending, ` +
			`conditions: [{type: PodScheduled, status: "False", reason: Unschedulable, message: unbound claims}]}}`,
		`PersistentVolumeClaim data {status: {phase: Pending}}`,
		`Event e {type: Warning, reason: ProvisioningFailed, message: no such class, involvedObject: {uid: data}}`,
	}}.explain(t, "etcdcluster/etcd")

	require.Contains(t, output, "Fix its StorageClass")
	require.NotContains(t, output, "uncordon")
}

func TestASnapshotWithoutAPodIsToldOfTheLimitRange(t *testing.T) {
	_, output := scene{objects: []string{
		`BackupJob j {spec: {applicationRef: {kind: Etcd, name: etcd}}, ` +
			`status: {phase: Running, conditions: [{type: Ready, status: "False", reason: SnapshotRunning}]}}`,
		`EtcdSnapshot s {metadata: {ownerReferences: [{uid: j, controller: true}]}, status: {phase: Started}}`,
		`Job s-snapshot {}`,
		`Event e {type: Warning, reason: FailedCreate, message: must specify limits.cpu, involvedObject: {uid: s-snapshot}}`,
	}}.explain(t, "backupjob/j")

	require.Contains(t, output, "needs a LimitRange for containers with default.cpu")
}

func TestAQueuedRequestNeedsNoApproval(t *testing.T) {
	explanation, output := scene{objects: []string{
		`EtcdOpsRequest r {metadata: {labels: {cozy-etcd.io/edited-cluster: etcd}}, status: {phase: Proposed, conditions: [` +
			`{type: Ready, status: "False", reason: WaitingForSlot}, {type: AutoApproved, status: "False", reason: WaitingForSlot}]}}`,
	}}.explain(t, "etcdops/r")

	require.Contains(t, output, "Queued")
	require.NotContains(t, output, "ops approve")
	require.False(t, explanation.Object.Problem)
}
