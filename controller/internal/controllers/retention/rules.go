package retention

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// resync is the longest time between two reconciles of a Plan with a policy. It is a fallback for missed events.
const resync = 24 * time.Hour

// Observed is the state of a Plan's retention.
type Observed struct {
	Now time.Time
	// Deleting means that the Plan is being deleted.
	Deleting bool
	// Supported means that the Plan's application is an Etcd of apps.cozystack.io.
	Supported bool
	// Invalid says why the policy is invalid, if it is.
	Invalid string
	// Policy lists the rules of the policy. It is empty if the Plan has no policy.
	Policy string
	DryRun bool
	// ClusterGone means that the application has no EtcdCluster, or that the Kubernetes application which owns it is
	// being deleted.
	ClusterGone bool
	// Reported is the current message of the Retention condition.
	Reported string
	// Exceptions has a fingerprint of each setting, pin and exemption that keeps Backups from the policy.
	Exceptions []string
	// FingerprintsUnsaved means that the Plan's annotation with the fingerprints is outdated.
	FingerprintsUnsaved bool
	// EffectiveFrom is when the policy takes effect.
	EffectiveFrom time.Time
	// Expired has the names of the expired Backups, oldest first.
	Expired []string
	// Unmarked is the number of expired Backups that are not marked yet.
	Unmarked int
	// StaleMarks is the number of Backups that this Plan has marked, but that must no longer be deleted.
	StaleMarks int
	// Snapshots is the number of EtcdSnapshots that are no longer needed, because they have a usable Backup.
	Snapshots int
	// NextExpiry is when the next Backup expires by age, or zero.
	NextExpiry time.Time
}

// Effect is a decision's effect on the Retention condition.
type Effect string

const (
	// Keep leaves the condition unchanged.
	Keep Effect = ""
	// Drop removes the condition.
	Drop Effect = "Drop"
	// Pending sets the condition to False: the policy deletes nothing now.
	Pending Effect = "Pending"
	// InEffect sets the condition to True.
	InEffect Effect = "InEffect"
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, Effect]
	rule     = statemachine.Rule[Observed, *reconcileContext, Effect]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, Effect]

// Table is the state machine of a Plan's retention. The first rule that matches applies. It only marks Backups; package
// backupdeletion deletes them.
var Table = statemachine.Table[Observed, *reconcileContext, Effect]{
	{Name: "no policy", Rules: []rule{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, ignore),
		statemachine.On("OtherKind", func(s Observed) bool { return !s.Supported }, ignore),
		statemachine.On("Unmark", func(s Observed) bool { return s.StaleMarks > 0 }, cancelDeletions),
		statemachine.On("Invalid", func(s Observed) bool { return s.Invalid != "" }, reportInvalidPolicy),
		statemachine.On("SaveFingerprints", func(s Observed) bool { return s.FingerprintsUnsaved }, updateAnnotation),
		statemachine.On("Off", Observed.policyWasRemoved, dropCondition),
		statemachine.On("NoPolicy", func(s Observed) bool { return s.Policy == "" }, ignore),
	}},
	{Name: "policy", Rules: []rule{
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.ClusterGone }, waitForCluster),
		statemachine.On("DryRun", func(s Observed) bool { return s.DryRun }, reportDryRun),
		statemachine.On("Announce", Observed.inNoticePeriod, announcePolicy),
		statemachine.On("Report", Observed.hasUnreportedBackups, reportBeforeMarking),
		statemachine.On("Mark", func(s Observed) bool { return s.Unmarked > 0 }, markExpired),
		statemachine.On("DeleteSnapshots", func(s Observed) bool { return s.Snapshots > 0 }, cleanUpSnapshots),
		statemachine.On("Removing", func(s Observed) bool { return len(s.Expired) > 0 }, waitForDeletion),
		statemachine.On("Idle", func(Observed) bool { return true }, waitForNextExpiry),
	}},
}

// policyWasRemoved reports whether the Plan has no policy any more, but still has the Retention condition.
func (s Observed) policyWasRemoved() bool { return s.Policy == "" && s.Reported != "" }

func (s Observed) inNoticePeriod() bool { return s.Now.Before(s.EffectiveFrom) }

// hasUnreportedBackups reports whether Backups are about to be marked while the condition's list is outdated.
func (s Observed) hasUnreportedBackups() bool { return s.Unmarked > 0 && s.Reported != s.message() }

// untilNextReconcile returns the time until the next Backup expires, but at least a second and at most resync.
func (s Observed) untilNextReconcile() time.Duration {
	if s.NextExpiry.IsZero() {
		return resync
	}
	return max(time.Second, min(resync, s.NextExpiry.Sub(s.Now)))
}

func ignore(Observed) Decision { return decide.Idle() }

func cancelDeletions(Observed) Decision {
	unmark := action{Name: "Unmark", Do: (*reconcileContext).unmark}
	return decide.Do(unmark, backupsv1alpha1.ReasonMarkTakenBack, "")
}

func reportInvalidPolicy(s Observed) Decision {
	return decide.Fail(backupsv1alpha1.ReasonRetentionInvalid, "nothing is deleted: %s", s.Invalid).With(Pending)
}

func updateAnnotation(Observed) Decision {
	save := action{Name: "SaveFingerprints", Do: (*reconcileContext).saveFingerprints}
	return decide.Do(save, "", "").WithoutStatus()
}

func dropCondition(Observed) Decision { return decide.Succeed("", "").With(Drop) }

func waitForCluster(s Observed) Decision {
	return decide.Wait(s.untilNextReconcile(), backupsv1alpha1.ReasonApplicationNotFound,
		"%s: nothing is deleted while the etcd does not exist or is being deleted: its Backups may be the only copy",
		s.announcement()).With(Pending)
}

func reportDryRun(s Observed) Decision {
	return decide.Wait(s.untilNextReconcile(), backupsv1alpha1.ReasonWouldRemove, "%s", s.message()).With(Pending)
}

func announcePolicy(s Observed) Decision {
	wait := min(s.untilNextReconcile(), s.EffectiveFrom.Sub(s.Now))
	return decide.Wait(wait, backupsv1alpha1.ReasonAnnounced, "%s", s.message()).With(Pending)
}

// reportBeforeMarking saves the list of expired Backups in the condition. The next reconcile marks them.
func reportBeforeMarking(s Observed) Decision {
	persist := Decision{Verb: statemachine.Persist, Reason: backupsv1alpha1.ReasonRemoving, Message: s.message()}
	return persist.Requeue(statemachine.Immediately).With(InEffect)
}

func markExpired(s Observed) Decision {
	mark := action{Name: "Mark", Do: (*reconcileContext).mark}
	return decide.Do(mark, backupsv1alpha1.ReasonRemoving, "%s", s.message()).With(InEffect)
}

func cleanUpSnapshots(Observed) Decision {
	deleteSnapshots := action{Name: "DeleteSnapshots", Do: (*reconcileContext).deleteSnapshots}
	return decide.Do(deleteSnapshots, "", "")
}

func waitForDeletion(s Observed) Decision {
	return decide.Wait(s.untilNextReconcile(), backupsv1alpha1.ReasonRemoving, "%s", s.message()).With(InEffect)
}

func waitForNextExpiry(s Observed) Decision {
	nothingToRemove := decide.Succeed(backupsv1alpha1.ReasonNothingToRemove, "%s", s.message())
	return nothingToRemove.Requeue(s.untilNextReconcile()).With(InEffect)
}
