package assessment

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// restoreTargetOf describes the cluster that a restore would create. It returns nil if the version is not known.
func restoreTargetOf(cluster *etcdv1alpha2.EtcdCluster) *artifact.Target {
	if database.MinorOf(cluster.Spec.Version) == "" {
		return nil
	}
	return &artifact.Target{
		Version:     cluster.Spec.Version,
		QuotaBytes:  rolloutdiff.Quota(cluster.Spec.Options),
		VolumeBytes: cluster.Spec.Storage.Size.Value(),
	}
}

// MinRestoreBytes returns the size of the database that the newest Backup would restore, or 0. If that Backup does
// not record the size, the result is the size of its keys and values, which is a lower bound.
func (e *Etcd) MinRestoreBytes() int64 {
	if e.NewestBackup == nil {
		return 0
	}
	sizes := e.backups.restorability.sizes
	return min(cmp.Or(sizes.Restored, sizes.Total), e.NewestBackup.SizeBytes)
}

// EncryptionKeys returns the newest verified Backup, and the keys for encryption at rest that each of its roots needs.
func (e *Etcd) EncryptionKeys() (backup string, byRoot map[string][]database.EncryptionKey) {
	known := e.backups.restorability
	if known.newestMeasured == nil {
		return "", nil
	}
	return known.newestMeasured.Name, known.sizes.Encryption
}

// fitProblems reports that a restore with the method Replace would be refused, because the newest Backup does not fit
// the cluster.
func (e *Etcd) fitProblems() []problem {
	if e.NewestBackup == nil || e.restoreTarget == nil {
		return nil
	}
	return slices.Concat(e.specProblems(), e.passwordProblems())
}

// specProblems compares the newest Backup with the cluster's version, quota and volume size.
func (e *Etcd) specProblems() []problem {
	target := *e.restoreTarget
	facts := database.Facts{StorageVersion: e.backups.restorability.newest.etcdVersion}
	// If the Backup records no version, a restore reads it from the snapshot.
	target.AllowMinor = facts.Minor() == ""
	if artifact.Fit(facts, e.MinRestoreBytes(), target) == nil {
		return nil
	}

	// The advice is for the whole snapshot, so that following it is certain to be enough.
	refusal := artifact.Fit(facts, e.NewestBackup.SizeBytes, target)
	message := "A restore of Backup " + e.NewestBackup.Name + " with the method Replace would be refused: "
	if fault.ReasonOf(refusal, "") == backupsv1alpha1.ReasonVersionUnsupported {
		// The refusal's own advice is left out, because a running etcd cannot return to the Backup's version.
		message += fmt.Sprintf("the snapshot is from etcd %s and spec.version is %s. "+
			"To be protected again, take a Backup once all members run that version.", facts.Minor(), target.Version)
		return []problem{newProblem(protectionv1alpha1.NotRestorable, message, e.Select("backup", "--wait")...)}
	}
	return []problem{newProblem(protectionv1alpha1.NotRestorable, message+refusal.Error()+".")}
}

// passwordProblems reports that the root password was rotated after the newest Backup.
func (e *Etcd) passwordProblems() []problem {
	for _, request := range e.requests {
		rotated := request.Spec.Type == opsv1alpha1.RotateAuth && request.Status.Phase == opsv1alpha1.Successful
		if rotated && e.NewestBackup.TakenAt.Before(request.Status.CompletedAt) {
			message := fmt.Sprintf("EtcdOpsRequest %s rotated the root password after Backup %s. "+
				"A restore with the method Replace needs the previous password. Take a new Backup.",
				request.Name, e.NewestBackup.Name)
			return []problem{newProblem(protectionv1alpha1.NotRestorable, message, e.Select("backup", "--wait")...)}
		}
	}
	return nil
}
