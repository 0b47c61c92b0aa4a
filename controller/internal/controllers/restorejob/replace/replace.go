// Package replace has the steps that only the method Replace takes: it deletes the EtcdCluster, and recreates it from a
// staged snapshot. Package restorejob puts these steps in order.
//
// The package uses these terms:
//
//   - The captured cluster is the copy of the EtcdCluster in the checkpoint, from which the cluster is recreated.
//   - A staged snapshot is a copy of a snapshot with a higher revision. The recreated cluster starts from it, so that
//     clients never see the revision go backwards.
//   - The safety snapshot holds the data from just before the restore, for a rollback.
//   - The fence is defined in package restore/fence.
//   - A control plane is half restored if an earlier restore has written some of its keys, but not all.
package replace

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
)

// Method has the parts of the shared steps that are specific to Replace.
var Method = steps.Method{
	Verify:         verifySnapshot,
	Check:          Check,
	CompleteReport: completeReport,
	ControlPlanes:  controlPlanesToScale,
	// The dry run comes before the safety snapshot, so that a restore that cannot complete leaves no Backup behind.
	BeforeSafety: dryRunRecreate,
	SkipSafety:   skipSafety,
}
