package step

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
)

// Changes that more than one phase makes.
var (
	ActionConclude = Action{Name: "Conclude"} // how the restore ends

	// The application's Lease.
	ActionLock   = Action{Name: "Lock", Do: (*world.World).TakeLock}
	ActionFence  = Action{Name: "Fence", Do: (*world.World).SetFence}
	ActionUnlock = Action{Name: "Unlock", Do: (*world.World).Unlock}

	ActionSuspend = Action{Name: "Suspend", Do: (*world.World).Suspend} // the HelmRelease
	ActionOwn     = Action{Name: "Own", Do: (*world.World).Own}         // the EtcdCluster's managed fields
)

// TakeLock takes the lock of the application.
func TakeLock(state.Observed) Decision {
	return Do(ActionLock, backupsv1alpha1.ReasonWaitingForLock, "taking the lock of the application")
}

// Unlock gives it back.
func Unlock(state.Observed) Decision {
	return Do(ActionUnlock, backupsv1alpha1.ReasonSucceeded, "giving the lock of the application back")
}

// Fence keeps everybody from creating the EtcdCluster but with the restored data.
func Fence(state.Observed) Decision {
	return Do(ActionFence, backupsv1alpha1.ReasonFencing, "fencing off every EtcdCluster but the restored one")
}

// Suspend pauses the HelmRelease.
func Suspend(s state.Observed) Decision {
	return Do(ActionSuspend, backupsv1alpha1.ReasonSuspending, "suspending HelmRelease %q", s.Release.Name)
}

// Own gives each field of the EtcdCluster to whoever had it before.
func Own(state.Observed) Decision {
	return Do(ActionOwn, backupsv1alpha1.ReasonRecreating, "giving the fields of the EtcdCluster back to their owners")
}
