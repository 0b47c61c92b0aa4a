package checkpoint

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// StagesOnClaims reports whether a Replace stages its snapshots on temporary claims, and not in the store.
func (cp *Checkpoint) StagesOnClaims() bool { return cp.Source.Private }

// StagingClaim returns where the Backup's snapshot is staged if StagesOnClaims.
func (cp *Checkpoint) StagingClaim() etcdv1alpha2.PVCLocation {
	return etcdv1alpha2.PVCLocation{ClaimName: backupsv1alpha1.StagingClaim(cp.Job.UID), SubPath: backupsv1alpha1.StagedFile}
}

// RollbackClaim is StagingClaim for the safety snapshot.
func (cp *Checkpoint) RollbackClaim() etcdv1alpha2.PVCLocation {
	return etcdv1alpha2.PVCLocation{ClaimName: backupsv1alpha1.RollbackClaim(cp.Job.UID), SubPath: backupsv1alpha1.StagedFile}
}

// BootstrapClaim returns which of those two the cluster starts from.
func (cp *Checkpoint) BootstrapClaim() etcdv1alpha2.PVCLocation {
	if cp.rollsBackToSafety() {
		return cp.RollbackClaim()
	}
	return cp.StagingClaim()
}

// NeededFor reports whether the staged snapshot with a key has to stay while a cluster starts from keyInUse. The two
// claims of a restore are released together.
func (cp *Checkpoint) NeededFor(key, keyInUse string) bool {
	return key == keyInUse || cp.IsOnClaim(key) && cp.IsOnClaim(keyInUse)
}

// IsOnClaim reports whether a key is that of a snapshot on one of this restore's claims.
func (cp *Checkpoint) IsOnClaim(key string) bool {
	return key == cp.StagingClaim().Key() || key == cp.RollbackClaim().Key()
}
