package steps

import (
	"fmt"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
)

// MaxUnwrittenWait limits how long, in total, a restore with the option unwritten waits for a worker. That option
// requires that nothing was written since the Backup. The clients of etcd are therefore stopped, and the wait is
// downtime.
const MaxUnwrittenWait = 2 * time.Minute

// AbortRules end a restore that has not changed any data. The release is resumed, and the cluster stays as it was.
var AbortRules = []Rule{
	{
		Name: "Abort",
		When: func(s state.Observed) bool { return s.Job.Deleting },
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonAborted,
				"the RestoreJob was deleted before any data were changed: %s", UnchangedNote(s))
		},
	},
	{
		Name: "AbortPhaseOverwritten",
		When: state.Observed.PhaseOverwritten,
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonAborted,
				"another client set status.phase to %s: the restore stopped before it deleted anything, and %s",
				s.Job.Phase, UnchangedNote(s))
		},
	},
	{
		Name: "AbortNamespace",
		When: func(s state.Observed) bool { return s.Namespace.Terminating },
		Then: func(state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonAborted,
				"the namespace is being deleted: the restore stopped before it deleted anything")
		},
	},
	{
		Name: "AbortRelease",
		When: state.Observed.ReleaseDeleted,
		Then: func(state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonAborted,
				"the HelmRelease was deleted: the restore stopped before it deleted anything")
		},
	},
	{
		Name: "AbortCluster",
		When: clusterIsDeleting,
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonClusterDeleting,
				"another client is deleting the EtcdCluster%s: the restore stopped before it deleted anything",
				state.HeldBy(s.Cluster.Finalizers))
		},
	},
	{
		// Only a live restore needs a running cluster. Replace creates a new cluster.
		Name: "AbortNotRunning",
		When: func(s state.Observed) bool { return !usesReplace(s) && !s.Bootstrapped() },
		Then: asAbort(refuseNotRunning),
	},
	{
		// This rule and the next apply only to Replace, because a live restore neither deletes the cluster nor suspends
		// its HelmRelease.
		Name: "AbortForeignRelease",
		When: func(s state.Observed) bool { return usesReplace(s) && releaseIsForeign(s) },
		Then: asAbort(refuseForeignRelease),
	},
	{
		Name: "AbortUnsafeRelease",
		When: func(s state.Observed) bool { return usesReplace(s) && releaseIsUnsafe(s) },
		Then: asAbort(refuseUnsafeRelease),
	},
	abortConcurrentRule,
	{Name: "AbortZeroReplicas", When: CapturedZeroReplicas, Then: asAbort(refuseZeroReplicas)},
	{
		Name: "Unfenced",
		When: func(s state.Observed) bool { return s.Expired() && fenceUnconfirmed(s) },
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonFenceMissing,
				"%s. %s", FenceMissingMessage(s), Capitalize(UnchangedNote(s)))
		},
	},
	{Name: "ExpiredReversible", When: state.Observed.Expired, Then: abortExpired},
	{
		Name: "ScratchBusy",
		When: func(s state.Observed) bool {
			return s.Checkpoint.RequireUnmodified && s.Waited() >= MaxUnwrittenWait
		},
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonWaitingForSlot,
				"other restores used all workers for %s while clients were stopped: %s. Try again when they have ended",
				MaxUnwrittenWait, UnchangedNote(s))
		},
	},
}

// CapturedZeroReplicas reports whether spec.replicas of the captured cluster is 0.
func CapturedZeroReplicas(s state.Observed) bool {
	replicas, isSet := clusterspec.NestedInt(s.Checkpoint.Cluster, "spec", "replicas")
	return isSet && replicas == 0
}

// fenceUnconfirmed reports whether the restore has set the fence, but the API server has not been seen to enforce it.
func fenceUnconfirmed(s state.Observed) bool { return s.Lock.Fenced && !s.Gates.Fenced }

// LastStateNote keeps the last message, which may be an error, in the message of a timeout.
func LastStateNote(s state.Observed) string {
	if s.Job.LastMessage == "" {
		return ""
	}
	return fmt.Sprintf(" (last state: %s)", s.Job.LastMessage)
}

func abortExpired(s state.Observed) Decision {
	return AbortWith(backupsv1alpha1.ReasonDeadlineExceeded,
		"nothing was deleted, because the preparation did not complete within %s%s%s: %s",
		s.Timeout(), waitedNote(s), LastStateNote(s), UnchangedNote(s))
}

// AbortWith records a failure of a restore that has deleted nothing.
func AbortWith(reason, format string, args ...any) Decision {
	return RecordOutcome(state.Outcome{Reason: reason, Message: fmt.Sprintf(format, args...), Resume: true})
}

// asAbort turns a refusal into an abort, for a problem that appeared after the start.
func asAbort(refuse func(state.Observed) Decision) func(state.Observed) Decision {
	return func(s state.Observed) Decision {
		refusal := refuse(s)
		return AbortWith(refusal.Reason, "%s. %s", refusal.Message, Capitalize(UnchangedNote(s)))
	}
}

// UnchangedNote ends the message of an abort. It also covers a missing cluster: either none existed, or another client
// has deleted it.
func UnchangedNote(s state.Observed) string {
	if s.Cluster == nil {
		return "there is no EtcdCluster, and this restore deleted none"
	}
	return "the cluster was not changed"
}

// Capitalize turns a message, which must not be empty, into the start of a sentence.
func Capitalize(sentence string) string { return strings.ToUpper(sentence[:1]) + sentence[1:] }

// waitedNote explains why the restore ends later than its timeout.
func waitedNote(s state.Observed) string {
	if s.Waited() < MinRecordedWait {
		return ""
	}
	return fmt.Sprintf(", not counting %s in which other restores unpacked their snapshots",
		s.Waited().Round(time.Second))
}

// FenceMissingMessage says that the fence does not work, and how to repair it.
func FenceMissingMessage(s state.Observed) string {
	detail := ""
	if s.Lock.FenceError != "" {
		detail = fmt.Sprintf(" (%s)", s.Lock.FenceError)
	}
	return fmt.Sprintf("the API server does not refuse an empty EtcdCluster%s: install ValidatingAdmissionPolicy and "+
		"ValidatingAdmissionPolicyBinding %s of charts/etcd-controller; "+
		"if both exist, see the controller's log for why it cannot annotate the Namespace; "+
		"or start the controller with --allow-missing-fence",
		detail, fence.Policy)
}
