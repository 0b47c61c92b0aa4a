package cluster

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// TestDownloadIncident blocks a tenant's Pods from the store while its etcd is already broken. The subtests run one after
// the other, because the firewall may block other namespaces too.
func TestDownloadIncident(t *testing.T) {
	cl := connect(t)
	needStoreFirewall(t)
	for _, s := range states() {
		if !slices.Contains([]string{"nospace", "node-dead", "pods-ended"}, s.name) {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			runRow(t, cl, s, []operation{{name: "replace"}}, func(t *testing.T, _ operation, node *nodeUser) {
				c := newCell(t, cl, s, node)
				defer node.release() // before the cleanup, which needs the node
				c.breakAfterBackup(c.tenant)
				c.replaceWhileBlocked()
			})
		})
	}
	t.Run("no-quorum", func(t *testing.T) { testQuorumRecoveryWhileBlocked(t, cl) })
}

// replaceWhileBlocked checks that a Replace deletes nothing while the store is blocked, and succeeds afterwards.
func (c *cell) replaceWhileBlocked() {
	unblock := c.blockStore()
	defer unblock()

	undisturbed := c.inventory()
	end := c.awaitEnd(c.restore(c.backup, map[string]any{"method": "Replace", "safetySnapshot": false}))
	require.Equal(c.t, backupsv1alpha1.ReasonDownloadFailed, end.reason, "%s", end)
	require.Contains(c.t, end.message, "cannot reach the store")
	require.Subset(c.t, c.inventory(), undisturbed)

	unblock()
	c.t.Log(c.attempt(operation{
		name:  "replace-restore",
		start: restoreWith("Replace"),
		check: func(c *cell, _ job) { c.awaitHealthy() },
	}))
	c.checkData(c.tenant, true)
}

// testQuorumRecoveryWhileBlocked destroys two of three volumes. The only remaining copy must outlast a blocked recovery.
func testQuorumRecoveryWhileBlocked(t *testing.T, cl *cluster) {
	tn := cl.installLight(t, map[string]any{"changes": "Off"})
	tn.backUpThenChange(tn)
	tn.put("last", "") // the survivor may lack the newest write
	members := tn.members()
	survivor := members[0].Name
	for _, member := range members[1:] {
		tn.destroyVolume(member.Name)
	}

	unblock := tn.blockStore()
	defer unblock()
	observer := &cell{tenant: tn}
	undisturbed := observer.inventory()
	end := tn.awaitEnd(tn.recoverQuorumFrom(survivor))
	require.False(t, end.succeeded)
	require.Contains(t, end.message, "cannot reach the store")
	require.Subset(t, observer.inventory(), undisturbed)

	unblock()
	tn.mustSucceed(tn.recoverQuorumFrom(survivor))
	tn.awaitHealthy()
	tn.checkData(tn, false)
}

// recoverQuorumFrom requests a quorum recovery, and confirms the member once the request has made its proposal.
func (tn *tenant) recoverQuorumFrom(member string) job {
	tn.t.Helper()
	request := tn.request(opsv1alpha1.EtcdOpsRequestSpec{
		Type:            opsv1alpha1.RecoverFromQuorumLoss,
		BackupClassName: setting("BACKUP_CLASS", "etcd-s3"),
	})
	proposal := tn.await(request, func(p progress) bool { return p.reason == opsv1alpha1.ReasonProposed })
	require.False(tn.t, proposal.ended, "%s", proposal)
	tn.patch(&opsv1alpha1.EtcdOpsRequest{ObjectMeta: tn.meta(request.name)}, fmt.Sprintf(`{"spec":{"member":%q}}`, member))
	return request
}

func needStoreFirewall(t *testing.T) {
	t.Helper()
	if setting("BLOCK_STORE", "") == "" || setting("UNBLOCK_STORE", "") == "" {
		t.Skip("needs BLOCK_STORE and UNBLOCK_STORE; see README.md")
	}
}

// blockStore drops the packets from the tenant's Pods to the store. The function that it returns may be called twice.
func (tn *tenant) blockStore() (unblock func()) {
	tn.t.Helper()
	tn.runFirewallCommand("BLOCK_STORE")
	return sync.OnceFunc(func() { tn.runFirewallCommand("UNBLOCK_STORE") })
}
