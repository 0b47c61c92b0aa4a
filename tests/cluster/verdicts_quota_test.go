package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// testAdviceOnFullDatabase follows both remedies, first for the warning and then for the alarm.
func testAdviceOnFullDatabase(t *testing.T, c *cluster) {
	const firstQuota = 16 << 20
	values := map[string]any{"replicas": 1, "allowDowntime": true, "quotaBackendBytes": firstQuota}
	owner := c.installLight(t, values).newPlugin()
	owner.protect()
	only := &cell{tenant: owner.tenant, member: owner.members()[0].Name}

	owner.followAdvice("warning-delete-keys", owner, func() {
		owner.fillToWarning(only.member, firstQuota)
		owner.freeSpaceAsAdvised(only.member)
	})
	owner.followAdvice("warning-raise-quota", owner, func() {
		owner.fillToWarning(only.member, firstQuota)
		owner.raiseQuotaAsAdvised(smallQuota)
	})
	owner.followAdvice("delete-keys", owner, func() {
		fill(only)
		owner.freeSpaceAsAdvised(only.member)
	})
	owner.followAdvice("raise-quota", owner, func() {
		fill(only)
		owner.raiseQuotaAsAdvised(raisedQuota)
	})
}

// fillToWarning writes until the database file takes 80% of the quota.
func (p pluginUser) fillToWarning(member string, quota int64) {
	p.t.Helper()
	for i := 0; 100*p.status(member).DbSize/quota < 80; i++ {
		p.put(fmt.Sprintf("filler-%d", i), strings.Repeat("x", 128<<10))
	}
	p.awaitExit(exitFailed, "is near its quota", "status")
}

func (p pluginUser) raiseQuotaAsAdvised(quota int) {
	p.t.Helper()
	p.awaitExit(exitFailed, "Raise spec.options.quotaBackendBytes", "status")
	p.mustSucceed(p.reconfigure("quotaBackendBytes", quota))
}

// freeSpaceAsAdvised deletes the filler through a member that may be unready, and runs the commands that status prints.
func (p pluginUser) freeSpaceAsAdvised(member string) {
	p.t.Helper()
	compact := p.awaitAdvice("ops compact", "status")
	defragment := p.awaitAdvice("ops defrag", "status")
	eventually(p.t, "the filler to be deleted", func(ctx context.Context) error {
		return p.onMember(ctx, member, func(etcd *clientv3.Client) error {
			_, err := etcd.Delete(ctx, "filler-", clientv3.WithPrefix())
			return err
		})
	})
	p.mustRun(compact...)
	p.mustRun(defragment...)
}
