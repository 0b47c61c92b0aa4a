package soak

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// The steps in this file keep a tenant's Pods from the store, as a network policy would. A new member could then not
// download its snapshot, so each operation that replaces the cluster must be refused, and must succeed afterwards.
// They unblock the Pods before they end, because no status shows the block, and "settle" requires a dry run to pass.

// blockedCause is what a refusal must say.
const blockedCause = "cannot reach the store"

func (r *run) storeBlocker() (storeBlocker, bool) {
	blocker, canBlock := r.env.(storeBlocker)
	if !canBlock {
		r.logf("no Pod can be blocked here")
	}
	return blocker, canBlock
}

// blockRestore tries a dry run, and a Replace with and without a safety snapshot.
func blockRestore(r *run, t *tenant) {
	blocker, canBlock := r.storeBlocker()
	if !canBlock {
		return
	}
	r.beginOutage(t)
	// An older Backup may have lost its snapshot. The dry run of a mirror's copy makes no download check.
	from := source{from: time.Now(), backup: r.jobName() + "-source"}
	if _, err := r.plugin(t, "backup", "--wait", "--class", className, "--name", from.backup); err != nil {
		r.broke(promisesAreKept, "%v", err)
	}
	from.to = time.Now()

	unblock := blocker.BlockStore(t.Namespace)
	r.checkRefused(t, "restore", from.backup, t.includeAll(), "--dry-run")
	for _, safety := range []bool{false, true} {
		r.checkRefused(t, "restore", from.backup, t.includeAll(), "--yes", "--skip-dry-run",
			fmt.Sprint("--safety-snapshot=", safety), "--name", fmt.Sprint(r.jobName(), "-safety-", safety))
	}
	r.checkServing(t)
	unblock()

	r.restore(t, from, t.controlPlanes, selection{}, t.includeAll())
}

// blockQuorumRecovery requires that the survivor is kept. The recovery that follows shows that it still has its data.
func blockQuorumRecovery(r *run, t *tenant) {
	blocker, canBlock := r.storeBlocker()
	if !canBlock {
		return
	}
	loss, lost := r.loseSettledQuorum(t)
	if !lost {
		return
	}

	unblock := blocker.BlockStore(t.Namespace)
	request, stale := r.proposeQuorumRecovery(t, r.jobName()+"-blocked")
	if !stale {
		r.checkRefused(t, "ops", "approve", request.Name, "--yes", "--member", loss.survivor)
	}
	r.deleteAndWait(t, request)
	unblock()

	r.recoverQuorum(t, loss, noFaults())
}

// blockMigration commits another StorageClass. After the refusal, the user deletes the request to get a new proposal.
func blockMigration(r *run, t *tenant) {
	blocker, canBlock := r.storeBlocker()
	if !canBlock {
		return
	}
	r.beginOutage(t)
	r.must(blocker.CreateStorageClass(r.ctx, r.jobName()))
	t.values["storageClass"] = r.jobName()
	t.values["gitops"].(map[string]any)["backupClassName"] = className
	r.commit(t)
	request := r.awaitProposedMigration(t)

	unblock := blocker.BlockStore(t.Namespace)
	r.checkRefused(t, "ops", "approve", request.Name, "--yes")
	r.checkServing(t)
	unblock()

	r.deleteAndWait(t, request)
	request = r.awaitProposedMigration(t)
	paused := t.pause()
	if _, err := r.plugin(t, "ops", "approve", request.Name, "--yes"); err != nil {
		r.broke(promisesAreKept, "%v", err)
	}
	r.checkRecovered(t, paused, period{from: paused, to: paused})
}

func (r *run) awaitProposedMigration(t *tenant) (proposed *opsv1alpha1.EtcdOpsRequest) {
	r.await(settles, func() error {
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		r.must(t.Client.List(r.ctx, requests, client.InNamespace(t.Namespace)))
		for _, request := range requests.Items {
			if request.Spec.Type == opsv1alpha1.StorageMigration && request.Status.Phase == opsv1alpha1.Proposed {
				proposed = &request
				return nil
			}
		}
		return fmt.Errorf("%s has committed another StorageClass, but no migration is proposed", t.Namespace)
	})
	return proposed
}

// checkRefused runs a command of a blocked tenant. It must fail, name the cause, and leave the cluster.
func (r *run) checkRefused(t *tenant, args ...string) {
	r.Helper()
	command := strings.Join(args, " ")
	before := r.liveClusterUID(t)
	_, err := r.plugin(t, args...)
	if r.liveClusterUID(t) != before {
		r.broke(nothingIsLost, "%q has deleted the cluster of the blocked tenant %s: %v", command, t.Namespace, err)
	}
	if err == nil {
		r.broke(promisesAreKept, "%q has succeeded, but the Pods of %s %s", command, t.Namespace, blockedCause)
	}
	if !exitedWith(err, exitNegative) || !strings.Contains(err.Error(), blockedCause) {
		r.broke(promisesAreKept, "the refusal does not say that the Pods of %s %s: %v", t.Namespace, blockedCause, err)
	}
	r.logf("refused: %s", command)
}

// liveClusterUID returns "" if the tenant has no EtcdCluster, or if that is being deleted.
func (r *run) liveClusterUID(t *tenant) types.UID {
	cluster, err := t.Cluster(r.ctx)
	r.must(client.IgnoreNotFound(err))
	if cluster.DeletionTimestamp != nil {
		return ""
	}
	return cluster.UID
}

// checkServing requires that an etcd has all its data, and accepts a new client and a write.
func (r *run) checkServing(t *tenant) {
	r.checkData(t)
	r.await(promisesAreKept, func() error { return r.readAsNewClient(t) })
	r.await(promisesAreKept, func() error {
		ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
		defer cancel()
		_, err := t.etcd.Load().Put(ctx, "/probe", "")
		return err
	})
}
