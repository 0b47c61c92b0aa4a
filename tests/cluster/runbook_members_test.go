package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// The quota follows the size, as it does by default. Without more memory, the chart must refuse the larger one.
func testRunbookForAFullDatabase(t *testing.T) {
	tn := connect(t).installSmall(t, map[string]any{"size": "384Mi"})
	tn.put(keptName, keptValue)
	tn.fillWithRevisions()

	sh := tn.newShell()
	sh.replacements = append(sh.replacements, "--set ", "--set allowDowntime=true,") // the page's row for one member
	output := sh.follow(runbook{
		blocks:  commands(t, incidentsPage, "Raise the quota"),
		step:    `,resources\.memory=1Gi`,
		symptom: `Nothing was changed; add --set resources\.memory=872Mi(?s:.*)0 of 1 voters are ready`,
		repaired: func(ctx context.Context) error {
			return errors.Join(tn.intact(ctx), tn.membersHaveMemory(ctx, "1Gi"))
		},
	})

	require.NotContains(t, output, "NOTE resources.memory")
	status := tn.status(tn.members()[0].Name)
	require.EqualValues(t, 6976<<20, status.DbSizeQuota)
	require.Empty(t, status.Errors)
	tn.awaitSuccessfulRequests()
}

// fillWithRevisions rewrites one value until etcd raises NOSPACE. The requests do not contain the value, so the
// database fills its quota before the write-ahead log fills a small volume.
func (tn *tenant) fillWithRevisions() {
	tn.put("filler", strings.Repeat("x", 1<<20))
	tn.etcd("the quota to be reached", func(ctx context.Context, etcd *clientv3.Client) error {
		for {
			_, err := etcd.Put(ctx, "filler", "", clientv3.WithIgnoreValue())
			if errors.Is(err, rpctypes.ErrNoSpace) {
				return nil
			}
			if err != nil {
				return err
			}
		}
	})
	(&cell{tenant: tn}).awaitNoneReady()
}

// awaitSuccessfulRequests waits for the EtcdOpsRequests that the controller has created.
func (tn *tenant) awaitSuccessfulRequests() {
	eventually(tn.t, "the requests to succeed", func(ctx context.Context) error {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		err := tn.List(ctx, requests, client.InNamespace(tn.namespace))
		for _, r := range requests.Items {
			err = errors.Join(err, unless(r.Status.Phase == opsv1alpha1.Successful, "%s is %s: %s", r.Name, r.Status.Phase, r.Status.Message))
		}
		return err
	})
}

func testRunbookForOOMKills(t *testing.T) {
	tn := connect(t).installLight(t, map[string]any{"storageClass": needSetting(t, "DISK_CLASS")})
	tn.put(keptName, keptValue)
	acknowledged := tn.writeUntilAllMembersCrash()
	owner := tn.newPlugin()
	owner.awaitExit(exitFailed, "OOM-killed", "status")

	tn.newShell().follow(runbook{
		blocks:  commands(t, incidentsPage, "Out of memory"),
		step:    `(?m)^helm .*`,
		symptom: `[01] of 3 voters are ready`,
		repaired: func(ctx context.Context) error {
			return errors.Join(tn.intact(ctx), tn.membersHaveMemory(ctx, "1Gi"))
		},
	})

	tn.awaitSuccessfulRequests()
	require.Len(t, tn.get(burstKey(acknowledged-1)), burstValueSize)
}

const burstValueSize = 500 << 10

func burstKey(i int) string { return fmt.Sprintf("burst-%04d", i) }

// writeUntilAllMembersCrash is a client that repeats its large writes until all members are in a crash loop. It
// returns the number of acknowledged writes.
func (tn *tenant) writeUntilAllMembersCrash() (acknowledged int) {
	value := strings.Repeat("x", burstValueSize)
	eventually(tn.t, "all members to crash", func(ctx context.Context) error {
		pods, err := tn.memberPods(ctx)
		survives := func(pod corev1.Pod) bool { return !keepsRunningOutOfMemory(pod) }
		if err != nil || !slices.ContainsFunc(pods, survives) {
			return err
		}
		i := slices.IndexFunc(pods, ready)
		if i < 0 {
			return errors.New("none is ready")
		}
		return tn.onMember(ctx, pods[i].Name, func(etcd *clientv3.Client) error {
			for ; ; acknowledged++ {
				if _, err := etcd.Put(ctx, burstKey(acknowledged), value); err != nil {
					return fmt.Errorf("after %d writes: %w", acknowledged, err)
				}
			}
		})
	})
	tn.t.Logf("RESULT: all members crash after a burst of %d MB", acknowledged*burstValueSize/1e6)
	return acknowledged
}

func keepsRunningOutOfMemory(pod corev1.Pod) bool {
	return !ready(pod) && slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
		last := s.LastTerminationState.Terminated
		return s.RestartCount > 0 && last != nil && last.Reason == "OOMKilled"
	})
}

// Two of three nodes stay off, with their volumes, until the etcd has recovered.
func testRunbookForALostQuorum(t *testing.T) {
	c := connect(t)
	dead := nodesToStop(t)
	tn := c.installSmall(t, map[string]any{"replicas": 3, "storageClass": needSetting(t, "LOCAL_CLASS")})

	sh, _ := tn.loseQuorum(dead)
	sh.follow(tn.quorumRunbook())
}

func nodesToStop(t *testing.T) []string {
	needSetting(t, "STOP_NODE")
	needSetting(t, "START_NODE")
	return []string{needSetting(t, "NODE"), needSetting(t, "SECOND_NODE")}
}

// loseQuorum writes the kept entry, and stops the nodes of two members. It returns a shell for the recovery. The nodes
// return with startNodes, or when the test ends.
func (tn *tenant) loseQuorum(dead []string) (sh *shell, startNodes func()) {
	t := tn.t
	survivors := slices.DeleteFunc(tn.members(), func(p corev1.Pod) bool { return slices.Contains(dead, p.Spec.NodeName) })
	require.Len(t, survivors, 1, "each of the nodes %s must have one member", dead)
	tn.put(keptName, keptValue)
	eventually(t, "the survivor to have the write", tn.intact)

	startNodes = sync.OnceFunc(func() { switchNodes(t, tn.cluster, false, dead...) })
	t.Cleanup(startNodes)
	switchNodes(t, tn.cluster, true, dead...)

	sh = tn.newShell()
	sh.variables["DEAD_NODES"] = strings.Join(dead, " ")
	sh.replacements = append(sh.replacements, "etcd-s3", setting("BACKUP_CLASS", "etcd-s3"))
	sh.input = survivors[0].Name + "\n"
	return sh, startNodes
}

func (tn *tenant) quorumRunbook() runbook {
	return runbook{
		blocks: slices.Concat(
			commands(tn.t, incidentsPage, "Remove the Pods of dead nodes"),
			commands(tn.t, incidentsPage, "Recover from the surviving member"),
		),
		step:     `(?s)for node in .*?done\n`,
		symptom:  "MemberPodStuck",
		repaired: tn.intact,
	}
}

func testRunbookForAnUninstall(t *testing.T) {
	needPrograms(t, "jq")
	tn := connect(t).installSmall(t, map[string]any{
		"resources": map[string]any{"cpu": "500m", "memory": "300Mi"}, "allowDowntime": true, "autoCompactionRetention": "10m",
	})
	tn.put(keptName, keptValue)
	before, pod := tn.etcdCluster(), tn.members()[0].UID
	sh := tn.newShell()
	sh.paste("helm -n tenant-a uninstall etcd")

	sh.follow(runbook{
		blocks:  commands(t, uninstallPage, "Install it again"),
		step:    `(?s)kubectl [^\n]*\| jq .*?> etcd-values\.json\n`,
		symptom: "release: not found",
		repaired: func(ctx context.Context) error {
			_, err := tn.helm.Get(tn.namespace, release)
			return errors.Join(err, tn.intact(ctx))
		},
	})

	// Helm 3 leaves adopted objects as they are, so only an upgrade shows whether the values are the previous ones.
	sh.paste(`helm -n tenant-a upgrade etcd "oci://$REGISTRY/charts/etcd" --version "$VERSION" --reset-then-reuse-values`)
	after := tn.etcdCluster()
	require.Equal(t, []types.UID{before.UID, pod}, []types.UID{after.UID, tn.members()[0].UID})
	require.Equal(t, before.Spec, after.Spec)
	require.Equal(t, before.Generation, after.Generation)
}
