package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Quotas of the matrix: small, so that it fills quickly, and raised.
const (
	smallQuota  = 24 << 20
	raisedQuota = 64 << 20
)

// operation is a column of the matrix.
type operation struct {
	name string
	// restores is set if the data must match the Backup afterwards.
	restores bool
	// controlPlane is set if the data belongs to a real control plane.
	controlPlane bool
	start        func(*cell) job
	// check verifies the operation's own effect, beyond what its status says.
	check func(*cell, job)
}

var operations = []operation{
	{name: "backup", start: func(c *cell) job { return c.backUp() }, check: func(c *cell, j job) { c.awaitVerified(j.name) }},
	{name: "replace-restore", restores: true, start: restoreWith("Replace"), check: func(c *cell, _ job) { c.awaitHealthy() }},
	{name: "live-restore", restores: true, controlPlane: true, start: restoreWith("Live"), check: func(*cell, job) {}},
	{name: "restart", start: requestOf(opsv1alpha1.Restart), check: checkRestarted},
	{name: "quota", start: raiseQuota, check: checkQuota},
	{name: "defragment", start: requestOf(opsv1alpha1.Defragment), check: checkDefragmented},
	{name: "replace-member", start: requestOf(opsv1alpha1.ReplaceMember), check: checkReplaced},
}

func restoreWith(method string) func(*cell) job {
	return func(c *cell) job {
		c.options["method"] = method
		return c.restore(c.backup, c.options)
	}
}

func requestOf(kind opsv1alpha1.Type) func(*cell) job {
	return func(c *cell) job {
		spec := c.spec
		spec.Type = kind
		if kind == opsv1alpha1.ReplaceMember {
			spec.Member = c.member
		}
		return c.request(spec)
	}
}

func raiseQuota(c *cell) job { return c.reconfigure("quotaBackendBytes", c.raisedQuota) }

// reconfigure upgrades the release, and follows the requests that the controller creates for it.
func (tn *tenant) reconfigure(name string, value any) job {
	earlier := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), earlier, client.InNamespace(tn.namespace)))
	tn.upgrade(name, value)
	return job{name, func(ctx context.Context) (progress, error) {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		if err := tn.List(ctx, requests, client.InNamespace(tn.namespace)); err != nil {
			return progress{}, err
		}
		current := slices.DeleteFunc(requests.Items, func(r opsv1alpha1.EtcdOpsRequest) bool {
			return r.Spec.Type != opsv1alpha1.Reconfigure || slices.ContainsFunc(earlier.Items, func(e opsv1alpha1.EtcdOpsRequest) bool {
				return e.UID == r.UID && e.Status.Phase.Terminal()
			})
		})
		if len(current) == 0 {
			return progress{}, errors.New("the controller has not created a request")
		}
		newest := slices.MaxFunc(current, func(a, b opsv1alpha1.EtcdOpsRequest) int {
			return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
		})
		return requestProgress(&newest), nil
	}}
}

func checkQuota(c *cell, _ job) {
	c.awaitHealthy()
	for _, pod := range c.members() {
		require.Contains(c.t, pod.Spec.Containers[0].Command, fmt.Sprintf("--quota-backend-bytes=%d", raisedQuota), "member %s", pod.Name)
	}
}

func checkRestarted(c *cell, _ job) {
	c.awaitHealthy()
	for _, pod := range c.members() {
		require.False(c.t, slices.ContainsFunc(c.before, func(p corev1.Pod) bool {
			return p.UID == pod.UID
		}), "%s was not restarted", pod.Name)
	}
}

func checkDefragmented(c *cell, _ job) {
	c.awaitHealthy()
	for _, pod := range c.members() {
		status := c.status(pod.Name)
		require.Less(c.t, status.DbSize-status.DbSizeInUse, int64(1<<20), "free bytes in the file of %s", pod.Name)
	}
}

func checkReplaced(c *cell, _ job) {
	c.awaitHealthy()
	c.etcd("the member list", func(ctx context.Context, etcd *clientv3.Client) error {
		list, err := etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, member := range list.Members {
			require.NotEqual(c.t, c.member, member.Name, "the replaced member is still in the cluster")
		}
		return nil
	})
}
