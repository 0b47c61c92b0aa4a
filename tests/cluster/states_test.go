package cluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// state is a row of the matrix: one way in which an etcd is broken.
type state struct {
	name string
	// needs names the settings without which the row is skipped.
	needs  []string
	values map[string]any
	// node breaks or repairs the node of setting NODE, which all cells of the row share.
	node func(t *testing.T, c *cluster, broken bool)
	// enter breaks one tenant's etcd, and returns once that is visible.
	enter func(*cell)
	// cause is a regular expression that a refusal must match.
	cause func(*cell) string
	// mustSucceed names the operations that the manual promises in this state.
	mustSucceed []string
}

func states() []state {
	node := func(*cell) string { return setting("NODE", "") }
	matching := func(pattern string) func(*cell) string { return func(*cell) string { return pattern } }
	return []state{
		{name: "nospace", enter: fill, cause: matching("NOSPACE"), mustSucceed: []string{"quota"}},
		{
			name: "node-dead", needs: []string{"NODE", "STOP_NODE", "START_NODE"}, node: stopNode, enter: awaitMemberDown, cause: node,
			mustSucceed: []string{"backup", "replace-member"},
		},
		{
			name: "member-pending", enter: makePending, cause: func(c *cell) string {
				return c.member + ".*(be scheduled|nodes are available)"
			},
			mustSucceed: []string{"backup", "replace-restore", "live-restore", "replace-member"},
		},
		{
			name: "pods-ended", enter: endPods, cause: matching("ended"),
			mustSucceed: []string{"backup", "replace-restore", "restart", "quota", "defragment", "replace-member"},
		},
		{
			name: "node-cordoned", needs: []string{"NODE", "LOCAL_CLASS"},
			values: map[string]any{"storageClass": setting("LOCAL_CLASS", "")},
			node:   cordonNode, enter: func(*cell) {}, cause: node,
			mustSucceed: []string{"backup", "replace-restore", "live-restore", "defragment", "replace-member"},
		},
		{name: "corrupt", enter: raiseCorrupt, cause: matching("CORRUPT"), mustSucceed: []string{"replace-restore", "replace-member"}},
		{
			name: "one-member", values: map[string]any{"replicas": 1}, enter: func(*cell) {}, cause: matching("(only|one|1|single) member"),
			mustSucceed: []string{"backup", "replace-restore", "live-restore"},
		},
	}
}

// commonStates returns the states in which other features are tried too.
func commonStates() []state {
	return slices.DeleteFunc(states(), func(s state) bool {
		return !slices.Contains([]string{"nospace", "node-dead", "pods-ended"}, s.name)
	})
}

// fill writes until etcd raises NOSPACE.
func fill(c *cell) {
	written := 0
	eventually(c.t, "the quota to be reached", func(ctx context.Context) error {
		return c.onMember(ctx, c.member, func(etcd *clientv3.Client) error {
			for ; ; written++ {
				_, err := etcd.Put(ctx, fmt.Sprintf("filler-%d", written), strings.Repeat("x", 128<<10))
				if errors.Is(err, rpctypes.ErrNoSpace) {
					return nil
				}
				if err != nil {
					return err
				}
			}
		})
	})
	c.awaitNoneReady()
}

func raiseCorrupt(c *cell) {
	alarm := &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_CORRUPT, MemberID: c.status(c.member).Header.MemberId,
	}
	c.etcd("the alarm", func(ctx context.Context, etcd *clientv3.Client) error {
		_, err := etcdserverpb.NewMaintenanceClient(etcd.ActiveConnection()).Alarm(ctx, alarm)
		return err
	})
	c.awaitNoneReady()
}

func (c *cell) awaitNoneReady() {
	eventually(c.t, "the alarm to fail the readiness probes", func(ctx context.Context) error {
		pods, err := c.memberPods(ctx)
		return errors.Join(err, unless(!slices.ContainsFunc(pods, ready), "a member is ready"))
	})
}

// makePending recreates one member's Pod with an affinity that no node satisfies.
func makePending(c *cell) {
	c.patch(&etcdv1alpha2.EtcdMember{ObjectMeta: c.meta(c.member)}, unschedulable)
	eventually(c.t, "the member to be unschedulable", func(ctx context.Context) error {
		pod := &corev1.Pod{}
		if err := c.Get(ctx, c.key(c.member), pod); err != nil {
			return err
		}
		if pod.Spec.NodeName != "" {
			return errors.Join(c.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}), errors.New("it has a node"))
		}
		return unless(len(pod.Status.Conditions) > 0, "the scheduler has not seen it")
	})
}

// endPods has the kubelets stop all members at once. The Pods stay in phase Failed, as after a graceful node shutdown.
func endPods(c *cell) {
	ended := map[types.UID]bool{}
	for _, pod := range c.members() {
		c.patch(&pod, `{"spec":{"activeDeadlineSeconds":1}}`)
		ended[pod.UID] = true
	}
	eventually(c.t, "the Pods to end", func(ctx context.Context) error {
		pods, err := c.memberPods(ctx)
		running := slices.ContainsFunc(pods, func(p corev1.Pod) bool { return ended[p.UID] && p.Status.Phase == corev1.PodRunning })
		return errors.Join(err, unless(!running, "one is running"))
	})
}

func awaitMemberDown(c *cell) {
	eventually(c.t, "the member on the dead node to be unready", func(ctx context.Context) error {
		pod := &corev1.Pod{}
		return errors.Join(c.Get(ctx, c.key(c.member), pod), unless(!ready(*pod), "it is ready"))
	})
}

func stopNode(t *testing.T, c *cluster, broken bool) { switchNodes(t, c, broken, setting("NODE", "")) }

// switchNodes powers nodes off or on, and waits until Kubernetes has noticed that.
func switchNodes(t *testing.T, c *cluster, off bool, names ...string) {
	command := setting("START_NODE", "")
	if off {
		command = setting("STOP_NODE", "")
	}
	for _, name := range names {
		out, err := exec.Command("sh", "-c", command+` "$0"`, name).CombinedOutput()
		require.NoError(t, err, "%s %s: %s", command, name, out)
	}
	for _, name := range names {
		eventually(t, "the condition Ready of node "+name+" to change", func(ctx context.Context) error {
			node := &corev1.Node{}
			if err := c.Get(ctx, types.NamespacedName{Name: name}, node); err != nil {
				return err
			}
			up := slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
				return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
			})
			return unless(up != off, "Ready is %t", up)
		})
	}
}

func cordonNode(t *testing.T, c *cluster, broken bool) {
	node := &corev1.Node{Name: setting("NODE", "")}
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"unschedulable":%t}}`, broken))
	require.NoError(t, c.Patch(context.Background(), node, patch))
}

// unschedulable is a patch for an EtcdMember after which no node accepts its next Pod.
const unschedulable = `{"spec":{"affinity":{"nodeAffinity":{
	"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[
	{"matchExpressions":[{"key":"no-such-label","operator":"Exists"}]}]}}}}}`
