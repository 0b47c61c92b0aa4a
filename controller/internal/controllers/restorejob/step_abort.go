package restorejob

import (
	"fmt"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
)

// maxUnwrittenWait bounds the total wait for scratch space of a restore with the option unwritten, whose clients are stopped meanwhile.
const maxUnwrittenWait = 2 * time.Minute

// abortRules end a restore that has not changed any data. The release is resumed, and the cluster stays as it was.
var abortRules = []rule{
	{Name: "Abort",
		When: func(s state.Observed) bool { return s.Job.Deleting },
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonAborted, "the RestoreJob was deleted before any data were changed: %s", unchangedNote(s))
		}},
	{Name: "AbortPhaseOverwritten", When: state.Observed.PhaseOverwritten, Then: func(s state.Observed) decision {
		return abortWith(backupsv1alpha1.ReasonAborted,
			"another client set status.phase to %s: the restore stopped before it deleted anything, and %s", s.Job.Phase, unchangedNote(s))
	}},
	{Name: "AbortNamespace",
		When: func(s state.Observed) bool { return s.Namespace.Terminating },
		Then: func(state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonAborted,
				"the namespace is being deleted: the restore stopped before it deleted anything")
		}},
	{Name: "AbortRelease", When: state.Observed.ReleaseDeleted, Then: func(state.Observed) decision {
		return abortWith(backupsv1alpha1.ReasonAborted, "the HelmRelease was deleted: the restore stopped before it deleted anything")
	}},
	{Name: "AbortCluster",
		When: func(s state.Observed) bool { return s.Cluster != nil && s.Cluster.Deleting },
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonClusterDeleting,
				"another client is deleting the EtcdCluster%s: the restore stopped before it deleted anything",
				state.HeldBy(s.Cluster.Finalizers))
		}},
	{Name: "AbortNotRunning",
		When: func(s state.Observed) bool { return !replaces(s) && !s.Bootstrapped() },
		Then: asAbort(refuseNotRunning)},
	{Name: "AbortForeignRelease",
		When: func(s state.Observed) bool { return replaces(s) && s.Release != nil && s.Release.ForeignRelease != "" },
		Then: asAbort(refuseForeignRelease)},
	{Name: "AbortUnsafeRelease",
		When: func(s state.Observed) bool { return replaces(s) && s.Release != nil && s.Release.Unsafe != "" },
		Then: asAbort(refuseUnsafeRelease)},
	{Name: "AbortZeroReplicas",
		When: func(s state.Observed) bool { return s.Checkpoint.ZeroReplicas },
		Then: asAbort(refuseZeroReplicas)},
	{Name: "Unfenced",
		When: func(s state.Observed) bool { return s.Expired() && s.Lock.Fenced && !s.Gates.Fenced },
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonFenceMissing, "%s. %s", fenceMissingMessage(s), capitalize(unchangedNote(s)))
		}},
	{Name: "ExpiredReversible", When: state.Observed.Expired, Then: func(s state.Observed) decision {
		detail := ""
		if s.Job.LastMessage != "" {
			detail = fmt.Sprintf(" (last state: %s)", s.Job.LastMessage)
		}
		return abortWith(backupsv1alpha1.ReasonDeadlineExceeded, "nothing was deleted, because the preparation did not complete within "+
			"%s%s%s: %s", s.Timeout(), waitedNote(s), detail, unchangedNote(s))
	}},
	{Name: "ScratchBusy",
		When: func(s state.Observed) bool {
			return s.Checkpoint.RequireUnmodified && s.Checkpoint.Waited >= maxUnwrittenWait
		},
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonWaitingForSlot,
				"other restores used the controller's scratch space for %s while clients were stopped: "+
					"%s. Try again when they have ended", maxUnwrittenWait, unchangedNote(s))
		}},
}

// abortWith records a failure of a restore that has deleted nothing.
func abortWith(reason, format string, args ...any) decision {
	return recordOutcome(state.Outcome{Reason: reason, Message: fmt.Sprintf(format, args...), Resume: true})
}

// asAbort turns a refusal into an abort, for a problem that appeared after the start.
func asAbort(refusal func(state.Observed) decision) func(state.Observed) decision {
	return func(s state.Observed) decision {
		d := refusal(s)
		return abortWith(d.Reason, "%s. %s", d.Message, capitalize(unchangedNote(s)))
	}
}

// unchangedNote ends the message of an abort. There may be no cluster, if none existed or another client deleted it.
func unchangedNote(s state.Observed) string {
	if s.Cluster == nil {
		return "there is no EtcdCluster, and this restore deleted none"
	}
	return "the cluster was not changed"
}

func capitalize(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// waitedNote explains why the restore ends later than its timeout.
func waitedNote(s state.Observed) string {
	if s.Checkpoint.Waited < minRecordedWait {
		return ""
	}
	return fmt.Sprintf(", not counting %s in which other restores unpacked their snapshots", s.Checkpoint.Waited.Round(time.Second))
}
