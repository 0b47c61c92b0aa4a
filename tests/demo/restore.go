package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func (d *demo) restore(ctx context.Context) error {
	last, err := d.client.Get(ctx, "/registry/first/00000")
	if err != nil {
		return err
	}
	before := last.Header.Revision
	if _, err := d.kubectl(ctx, d.tenant, "restore", backupName); err != nil {
		return err
	}
	cluster, err := d.tenant.AwaitWhole(ctx, 3, time.Minute)
	if err != nil {
		return err
	}
	d.newUID = cluster.UID
	if d.newUID == d.oldUID {
		return fmt.Errorf("the EtcdCluster still has its old UID %s: nothing was restored", d.oldUID)
	}
	d.report.passed("a new EtcdCluster, 3 of 3 members ready, cluster ID %s", cluster.Status.ClusterID)
	if err := d.checkKeys(ctx); err != nil {
		return err
	}
	d.report.passed("exactly the %d keys of the backup", len(d.backedUp))
	return d.checkRevisions(ctx, before)
}

// checkRevisions checks that no member is behind the revision that clients saw before the restore. A reused revision would make API servers
// serve stale state.
func (d *demo) checkRevisions(ctx context.Context, before int64) error {
	revisions, err := d.tenant.Revisions(ctx)
	if err != nil {
		return err
	}
	for member, revision := range revisions {
		if revision < before {
			return fmt.Errorf("member %s is at revision %d, but clients saw %d before the restore", member, revision, before)
		}
	}
	lowest := slices.Min(slices.Collect(maps.Values(revisions)))
	d.report.passed("the revision did not go back: %d before, now %d", before, lowest)
	return d.checkStagedSnapshots(ctx)
}

// checkStagedSnapshots waits until the staged snapshots are deleted, which a restore does last, after it has succeeded.
func (d *demo) checkStagedSnapshots(ctx context.Context) error {
	left := ""
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		stored, err := d.env.S3.List(ctx, "")
		if err != nil {
			return false, err
		}
		left = ""
		for _, key := range stored {
			if _, prepared := artifact.PreparedFor(key); prepared {
				left = key
			}
		}
		return left == "", nil
	})
	if err != nil {
		return fmt.Errorf("the staged snapshot %s is still in the bucket: %w", left, err)
	}
	d.report.passed("the staged snapshots were deleted from the bucket")
	return nil
}

// checkKeys checks that the key space equals the one that was backed up.
func (d *demo) checkKeys(ctx context.Context) error {
	now, err := harness.ReadKeys(ctx, d.client)
	if err != nil {
		return err
	}
	if diff := d.backedUp.Diff(now); diff != "" {
		return fmt.Errorf("the keys differ from the backup: %s", diff)
	}
	return nil
}
