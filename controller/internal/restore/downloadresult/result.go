// Package downloadresult has the stored result of a download check, and decides whether it refuses a restore.
package downloadresult

import (
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Outcome is how a check has ended. The values are stored in checkpoints.
type Outcome string

// These outcomes are reported by the Pod.
const (
	// Passed means that two byte ranges of the object were downloaded. The operator downloads in ranges.
	Passed Outcome = "Passed"
	// Unreachable means that the Pod got no response from the store.
	Unreachable Outcome = "Unreachable"
	// SecondRangeFailed means that only a snapshot that fits into one range can be downloaded.
	SecondRangeFailed Outcome = "SecondRangeFailed"
	// Failed is any other failure of the download.
	Failed Outcome = "Failed"
)

// These outcomes say nothing about the download.
const (
	// Incomplete means that the Pod could not be created, or reported no result in time.
	Incomplete Outcome = "Incomplete"
	// NotRun means that no Pod was attempted.
	NotRun Outcome = "NotRun"
)

// Result is the result of a check.
type Result struct {
	Outcome Outcome `json:"outcome"`
	// Cause explains any outcome but Passed.
	Cause string `json:"cause,omitempty"`
	// OverQuota means that a ResourceQuota had no space for the Pod.
	OverQuota bool `json:"overQuota,omitempty"`
}

// Stakes describe what a restore would destroy, and what it has to download.
type Stakes struct {
	ClusterExists bool
	HasQuorum     bool
	// LargestBytes is the size of the largest snapshot that the restore or its rollback may download.
	LargestBytes int64
}

// Refusal returns why a restore must not continue after this result, or nil. A restore that deletes no cluster is never
// refused. An incomplete check refuses only the deletion of a cluster that has a quorum.
func (r Result) Refusal(stakes Stakes) *observed.Problem {
	if !stakes.ClusterExists {
		return nil
	}

	failed := &observed.Problem{
		Reason:  backupsv1alpha1.ReasonDownloadFailed,
		Message: r.Warning() + ". Only if you are sure that a member can download it, " + howToSkip,
	}
	switch r.Outcome {
	case Unreachable, Failed:
		return failed
	case SecondRangeFailed:
		if stakes.LargestBytes > s3.OperatorRangeBytes {
			return failed
		}
	case Incomplete:
		if stakes.HasQuorum {
			return &observed.Problem{
				Reason:  backupsv1alpha1.ReasonDownloadNotChecked,
				Message: r.Warning() + ". Remove the cause. Or, to continue without the check, " + howToSkip,
			}
		}
	}
	return nil
}

const howToSkip = "set spec.options.skipDownloadCheck to true for the restore, " +
	"or annotate the EtcdCluster with " + backupsv1alpha1.AnnotationSkipDownloadCheck + "=true"

// Warning describes the result for a user. It is empty if the check has passed.
func (r Result) Warning() string {
	switch r.Outcome {
	case Passed:
		return ""
	case Unreachable:
		return fmt.Sprintf("a new member could not download the snapshot, "+
			"because a Pod in its namespace cannot reach the store: %s. "+
			"If the store is up, give the member's init container a proxy, "+
			"or allow that connection in the network policies; on Cozystack, adapt %s",
			r.Cause, manual.ExampleStorePolicy)
	case SecondRangeFailed:
		return fmt.Sprintf("a new member could not download a snapshot above %d MiB, "+
			"because the etcd-operator's request for the second range fails: %s", s3.OperatorRangeBytes>>20, r.Cause)
	case Failed:
		return "a new member could not download the snapshot, because that fails in a Pod of its namespace: " + r.Cause
	case Incomplete:
		return "the download check, which tests that a new member can get the snapshot, did not complete: " + r.Cause
	}
	return "the download check, which tests that a new member can get the snapshot, did not run: " + r.Cause
}
