package v1alpha1

import "k8s.io/apimachinery/pkg/types"

// With a private store, a restore with the method Replace stages its snapshots on temporary claims.
const (
	// LabelStagingClaim is the UID of the RestoreJob. It is set on those claims, on the Pod that fills them, and on the
	// EtcdOpsRequest that restarts the member which has mounted one.
	LabelStagingClaim = "cozy-etcd.io/staging-claim"
	// StagingClaimPrefix begins the names of the claims and of that Pod.
	StagingClaimPrefix = "cozy-etcd-restore-"
	// StagedFile is the name of the snapshot on a claim.
	StagedFile = "snapshot.db"

	// ReasonStagingClaimFailed means that such a claim cannot be created or filled.
	ReasonStagingClaimFailed = "StagingClaimFailed"
)

// StagingClaim returns the name of the claim from which a RestoreJob starts its cluster.
func StagingClaim(job types.UID) string { return StagingClaimPrefix + string(job) }

// RollbackClaim returns the name of the claim for a RestoreJob's rollback.
func RollbackClaim(job types.UID) string { return StagingClaim(job) + "-rollback" }
