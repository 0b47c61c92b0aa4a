package cluster

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// heldFor is how long a job must wait with the cause and a remedy in its message to count as refused.
const heldFor = 45 * time.Second

// cell is one operation in one state, with its own tenant.
type cell struct {
	*tenant
	state state
	node  *nodeUser
	// member is the one that the state breaks and that ReplaceMember replaces.
	member string
	backup string
	// raisedQuota is the quota that lifts a NOSPACE alarm.
	raisedQuota int
	// before are the member Pods when the operation was started.
	before []corev1.Pod
	// options and spec are what remedies have added to the next attempt.
	options map[string]any
	spec    opsv1alpha1.EtcdOpsRequestSpec
}

// TestMatrix runs each operation on an etcd in each broken state. The cells of a row run at the same time.
func TestMatrix(t *testing.T) {
	c := connect(t)
	var results sync.Map
	defer printMatrix(&results)
	for _, s := range states() {
		t.Run(s.name, func(t *testing.T) {
			runRow(t, c, s, operations, func(t *testing.T, op operation, node *nodeUser) {
				result := "skipped"
				t.Cleanup(func() {
					if t.Failed() {
						result = "FAILED"
					}
					results.Store(s.name+"/"+op.name, result)
				})
				result = runCell(t, c, s, op, node)
			})
		})
	}
}

// runRow runs a subtest for each operation, all at once.
func runRow(t *testing.T, c *cluster, s state, ops []operation, run func(*testing.T, operation, *nodeUser)) {
	for _, name := range s.needs {
		if setting(name, "") == "" {
			t.Skipf("needs %s; see README.md", strings.Join(s.needs, ", "))
		}
	}
	node := newSharedNode(t, c, s, len(ops))
	var cells sync.WaitGroup
	for _, op := range ops {
		cells.Go(func() {
			seat := node.newUser()
			defer seat.release()
			t.Run(op.name, func(t *testing.T) { run(t, op, seat) })
		})
	}
	cells.Wait()
}

func runCell(t *testing.T, cl *cluster, s state, op operation, node *nodeUser) string {
	if op.controlPlane {
		cl.needKamaji(t)
	}
	c := newCell(t, cl, s, node)
	defer node.release() // before the cleanup, which needs the node
	var data store = c.tenant
	if op.controlPlane {
		data = c.startControlPlane()
	}
	c.breakAfterBackup(data)
	result := c.attempt(op)
	c.checkData(data, op.restores)
	return result
}

func newCell(t *testing.T, cl *cluster, s state, node *nodeUser) *cell {
	values := map[string]any{
		"size": "512Mi", "quotaBackendBytes": smallQuota,
		"resources":    map[string]any{"cpu": "500m"},
		"certificates": map[string]any{"privateKey": map[string]any{"algorithm": "ECDSA", "size": 256}},
	}
	maps.Copy(values, s.values)
	return &cell{tenant: cl.install(t, values), state: s, node: node, raisedQuota: raisedQuota, options: map[string]any{}}
}

// breakAfterBackup takes a Backup, changes the data, and enters the cell's state.
func (c *cell) breakAfterBackup(data store) {
	c.backup = c.backUpThenChange(data)
	c.fragment()
	c.enterState()
}

func (c *cell) enterState() {
	c.member = c.chooseMember()
	c.node.awaitBroken()
	c.state.enter(c)
	c.before = c.members()
}

func (c *cell) chooseMember() string {
	if c.state.node == nil {
		return c.follower()
	}
	pods := c.members()
	node := setting("NODE", "")
	on := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return p.Spec.NodeName != node })
	require.Len(c.t, on, 1, "exactly one member must run on node %s", node)
	return on[0].Name
}

// attempt runs the operation until it succeeds. One refusal is allowed: it must have disrupted nothing, and name the cause and a remedy.
func (c *cell) attempt(op operation) string {
	undisturbed := c.inventory()
	cause := regexp.MustCompile(c.state.cause(c))
	j := op.start(c)
	var since time.Time
	end := c.await(j, func(p progress) bool {
		if !cause.MatchString(p.message) || c.remedyIn(p.message) == nil {
			since = time.Time{}
		} else if since.IsZero() {
			since = time.Now()
		}
		return !since.IsZero() && time.Since(since) > heldFor
	})
	if end.succeeded {
		op.check(c, j)
		return "ok"
	}
	require.NotContains(c.t, c.state.mustSucceed, op.name, "this operation must not be refused in this state: %s", end)
	require.Subset(c.t, c.inventory(), undisturbed, "something was disrupted before the refusal: %s", end)
	require.Regexp(c.t, cause, end.message, "the refusal does not name the cause")
	remedy := c.remedyIn(end.message)
	require.NotNil(c.t, remedy, "the refusal names no remedy: %s", end)
	c.t.Logf("following the remedy: %s", remedy.name)
	remedy.follow(c)
	end = c.await(j, func(progress) bool { return true }) // a waiting job may have given up during the remedy
	if end.ended && !end.succeeded {
		if op.name == "defragment" {
			c.fragment() // the remedy may have used up the free pages
		}
		c.before = c.members()
		j = op.start(c)
	}
	c.mustSucceed(j)
	op.check(c, j)
	return "→ " + remedy.name
}

// inventory lists what a refused operation must leave alone: the cluster, the volumes, and the Pods that run.
func (c *cell) inventory() (all []string) {
	ctx := c.t.Context()
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(c.t, c.Get(ctx, c.key(release), etcd))
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(c.t, c.List(ctx, claims, client.InNamespace(c.namespace)))
	apiServers, err := c.pods(ctx, apiServerLabels)
	require.NoError(c.t, err)
	objects := []client.Object{etcd}
	for i := range claims.Items {
		objects = append(objects, &claims.Items[i])
	}
	for _, pod := range append(c.members(), apiServers...) {
		onDeadNode := c.state.node != nil && pod.Spec.NodeName == setting("NODE", "") && !ready(pod)
		if pod.Status.Phase == corev1.PodRunning && !onDeadNode {
			objects = append(objects, &pod)
		}
	}
	for _, o := range objects {
		if o.GetDeletionTimestamp() == nil {
			all = append(all, fmt.Sprintf("%T %s %s", o, o.GetName(), o.GetUID()))
		}
	}
	return all
}

func printMatrix(results *sync.Map) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 1, ' ', 0)
	fmt.Fprint(w, "\n| state\t")
	for _, op := range operations {
		fmt.Fprintf(w, "| %s\t", op.name)
	}
	for _, s := range states() {
		fmt.Fprintf(w, "|\n| %s\t", s.name)
		for _, op := range operations {
			result, _ := results.LoadOrStore(s.name+"/"+op.name, "not run")
			fmt.Fprintf(w, "| %s\t", result)
		}
	}
	fmt.Fprint(w, "|\nok: succeeded. →: refused without disruption, and succeeded after this remedy.\n\n")
	_ = w.Flush()
}
