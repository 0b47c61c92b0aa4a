package goodstate

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// AsRestored returns the state as it ranks for a control plane's UID, or for backupsv1alpha1.WholeEtcd. A restore makes
// its Backup newer than all that were taken until then, because these have the data that it has replaced. That includes
// the restore of a safety snapshot.
func (s State) AsRestored(subject string) State {
	restoredAt := s.restores.Of(subject)
	if restoredAt.IsZero() {
		return s
	}

	// Times are stored in seconds. A snapshot of the same second is later, because it had to wait for the restore.
	s.Time = restoredAt.Add(-time.Millisecond)
	s.Restored = true
	if s.Flaw == Safety && !s.OnlyHalfRestored() {
		s.Flaw = ""
	}
	return s
}

// Dated is like OfBackup, but leaves out the control planes, which are costly to decode. So it finds no flaw but Safety.
func Dated(b *backupsv1alpha1.Backup) State {
	state := State{Name: b.Name, Time: b.Spec.TakenAt.Time, restores: backupstrategy.RestoresOf(b)}
	if backupstrategy.KindOf(b).IsSafety() {
		state.Flaw = Safety
	}
	return state
}

// OfEtcd describes a Backup as it ranks among the states of its whole etcd.
func OfEtcd(b *backupsv1alpha1.Backup) State {
	return OfBackup(b).AsRestored(backupsv1alpha1.WholeEtcd)
}
