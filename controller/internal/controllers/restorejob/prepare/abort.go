package prepare

import (
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
)

// leftAsItIs ends a restore for what would have refused it at the start, but came up while it was prepared.
func leftAsItIs(refusal func(state.Observed) step.Decision) func(state.Observed) step.Decision {
	return func(s state.Observed) step.Decision {
		d := refusal(s)
		return step.Undone(d.Reason, "%s. %s", d.Message, state.Sentence(s.AsItWas()))
	}
}

func abort(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonAborted, "the RestoreJob was deleted before anything else was: %s", s.AsItWas())
}

func abortNamespace(state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonAborted, "the namespace is being deleted: the restore stopped before it deleted anything")
}

func abortRelease(state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonAborted, "the HelmRelease was deleted: the restore stopped before it deleted anything")
}

func abortCluster(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonClusterDeleting, "somebody else is deleting the EtcdCluster%s: the restore stopped before it deleted anything",
		state.HeldBy(s.Cluster.Finalizers))
}

func abortOverruled(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonAborted, "somebody set status.phase to %s: the restore stopped before it deleted anything, and %s", s.Job.Phase, s.AsItWas())
}

func expiredReversible(s state.Observed) step.Decision {
	trouble := ""
	if s.Job.Trouble != "" {
		trouble = fmt.Sprintf(" (at last: %s)", s.Job.Trouble)
	}
	return step.Undone(backupsv1alpha1.ReasonDeadlineExceeded, "nothing was deleted, as the restore was not ready for it within %s%s%s: %s", s.Timeout(), s.WaitedNote(), trouble, s.AsItWas())
}

func unfit(s state.Observed) step.Decision {
	return step.Undone(s.Unfit.Reason, "%s: %s", s.Unfit.Message, s.AsItWas())
}

func unfenced(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonFenceMissing, "%s. %s", s.FenceMissing(), state.Sentence(s.AsItWas()))
}

// MaxUnwrittenWait bounds the total wait for scratch space of a restore with the option unwritten, whose clients are stopped meanwhile.
const MaxUnwrittenWait = 2 * time.Minute

func scratchBusy(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonWaitingForSlot, "other restores used the controller's scratch space for %s while clients were stopped: "+
		"%s. Try again when they have ended", MaxUnwrittenWait, s.AsItWas())
}
