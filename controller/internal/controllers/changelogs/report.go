package changelogs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// warningReasons are the reasons of the ChangeLog condition that also cause a warning event.
var warningReasons = []string{
	backupsv1alpha1.ReasonChangeLogInvalid,
	backupsv1alpha1.ReasonChangeLogLagging,
	backupsv1alpha1.ReasonChangeLogMismatch,
}

// logHealth is what the ChangeLog condition and the metrics say about an etcd's log.
type logHealth struct {
	reason string
	// While the log is current, message mentions neither the head nor the time. A healthy log then causes no writes to
	// its Plans.
	message string
	windows []changelogstate.Window
}

// health assesses the log. The message includes the error of the reconcile's steps, unless a write only lost a race.
func (e *observedEtcd) health(stepsErr error) logHealth {
	windows := windowsOf(sortedBases(e.backups, changelogstate.OfferedBase))
	reason, message := e.diagnose()

	lostRace := apierrors.IsConflict(stepsErr) || apierrors.IsAlreadyExists(stepsErr)
	if stepsErr != nil && !lostRace {
		message += ". Retrying after an error: " + status.Brief(stepsErr.Error())
	}
	if e.baseOutdated {
		message += ". A new base is due, because a control plane has new keys or etcd's users have changed"
	}
	if audited := e.lastAuditedBase(); audited.Audit == changelogstate.AuditSkipped {
		message += fmt.Sprintf(". The last audit was skipped: see the events of Backup %q", audited.Backup)
	}
	if e.hasUntrustedBase() {
		message += ". Some windows are left out, because ConfigMap " + changelogstate.KeysConfigMap +
			" has lost the key that signed them. Put that key back, or restore from a mirror"
	}
	if open := e.openLog(); open != nil && open.MergeBlocked {
		message += ". Segments are not merged, which slows restores, " +
			"because the bucket would only hide the old ones: " +
			"remove its default retention, or grant s3:DeleteObjectVersion"
	}
	message += e.describeRetention()
	message += ". Restorable: " + changelogstate.Describe(windows)

	return logHealth{reason: reason, message: message, windows: windows}
}

// lastAuditedBase returns the newest base whose audit has an outcome, or the zero value.
func (e *observedEtcd) lastAuditedBase() changelogstate.Base {
	for _, base := range slices.Backward(sortedBases(e.backups, changelogstate.BaseOf)) {
		if base.Audit != "" {
			return base
		}
	}
	return changelogstate.Base{}
}

func (e *observedEtcd) hasUntrustedBase() bool {
	usable := sortedBases(e.backups, changelogstate.UsableBase)
	return slices.ContainsFunc(usable, func(base changelogstate.Base) bool { return base.Untrusted })
}

// diagnose returns the reason and the first sentence of the ChangeLog condition. The first problem that applies wins.
func (e *observedEtcd) diagnose() (reason, message string) {
	l := e.openLog()
	switch {
	case !e.logEnabled():
		return backupsv1alpha1.ReasonChangeLogOff, "nothing is recorded"
	case e.cluster == nil:
		return backupsv1alpha1.ReasonClusterNotFound,
			fmt.Sprintf("nothing is recorded until EtcdCluster %q exists", e.key.Name)
	case e.scaledToZero():
		return backupsv1alpha1.ReasonClusterParked,
			fmt.Sprintf("nothing is recorded while EtcdCluster %q is scaled to zero", e.key.Name)
	case l == nil:
		return backupsv1alpha1.ReasonChangeLogStarting, "no log is open yet. " + e.describeWriter()
	case e.lagging():
		return backupsv1alpha1.ReasonChangeLogLagging,
			fmt.Sprintf("changes since %s are not stored yet. %s", text.Time(l.Head.Through), e.describeWriter())
	case !e.hasBase(l.ID()):
		return backupsv1alpha1.ReasonWaitingForBase, e.describeMissingBase(l)
	}

	if damage := e.describeDamage(); damage != "" {
		return backupsv1alpha1.ReasonChangeLogMismatch, damage
	}

	flushInterval := e.state.Assignment.FlushInterval.Duration
	maxLag := changelogstate.MaxLag(flushInterval)
	return backupsv1alpha1.ReasonChangeLogCurrent,
		fmt.Sprintf("the log is flushed every %s, and is less than %s behind", flushInterval, maxLag)
}

// describeWriter says why the writer does not advance, as far as that is known.
func (e *observedEtcd) describeWriter() string {
	if problem := e.state.Logs.Problem; problem != "" {
		return "The writer reports: " + status.Brief(problem)
	}
	return "Check that the writer of the chart etcd-controller is running"
}

// describeMissingBase says that the open log has no base, and how far the request for that base has come.
func (e *observedEtcd) describeMissingBase(l *changelogstate.Log) string {
	message := "the log that started at " + text.Time(l.Head.Started) + " has no base yet"
	if e.queueFull {
		return message + ". It is requested when fewer bases of other etcds wait for a snapshot slot"
	}
	if last, found := e.lastRequest(); found && last.LogID == l.ID() {
		if e.hasBackup(last.Job) {
			return message + fmt.Sprintf(": see Backup %q", last.Job)
		}
		return message + fmt.Sprintf(": see BackupJob %q. "+
			"If it has succeeded and its Backup was deleted by mistake, 'kubectl cozy-etcd import' recreates that", last.Job)
	}
	if next := nextRequest(e.countedFirstBases(l), l.ID(), e.now); next.After(e.now) {
		return message + ". After repeated gaps, the next one is requested at " + text.Time(next)
	}
	return message
}

// describeDamage describes a recent hole, or else the last audit if it has failed. It returns "" if there is neither.
func (e *observedEtcd) describeDamage() string {
	if hole, found := e.recentHole(); found {
		return fmt.Sprintf("the store lacks the segments with revisions %d to %d of log %s. "+
			"Check that no lifecycle rule of the bucket deletes objects under changelog/",
			hole.After+1, hole.To, hole.LogID)
	}

	ledger := e.state.Ledger
	if ledger.AuditFailed && len(ledger.Mismatches) > 0 {
		last := ledger.Mismatches[len(ledger.Mismatches)-1]
		return fmt.Sprintf("the log failed its audit between revisions %d and %d, after %s: %s",
			last.From, last.To, text.Time(last.Since), last.Finding)
	}
	return ""
}

// describeRetention returns a sentence to append to the message, or "" if changeLog.retention is not set.
func (e *observedEtcd) describeRetention() string {
	period := e.state.Ledger.Retention.Duration
	if period == 0 {
		return ""
	}
	message := fmt.Sprintf(". changeLog.retention is %s", model.Duration(period))
	if why := e.whyTrimmingPaused(); why != "" {
		message += ", but the older log is kept, because " + why
	}
	return message
}

// reportOnPlans sets the ChangeLog condition of each Plan. It leaves the other conditions alone, so it works whichever
// controller schedules the Plan.
func (r *Reconciler) reportOnPlans(ctx context.Context, e *observedEtcd, health logHealth) error {
	var errs []error
	for _, settings := range e.plans {
		errs = append(errs, r.reportOnPlan(ctx, settings, health))
	}
	return errors.Join(errs...)
}

// reportOnPlan sets or removes the ChangeLog condition of one Plan, and emits a warning when a problem begins.
func (r *Reconciler) reportOnPlan(ctx context.Context, settings planSettings, health logHealth) error {
	plan := settings.plan
	previous := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	reason, message := conditionOf(settings, health, previous != nil)

	updated := plan.DeepCopy()
	setCondition(updated, reason, message)
	changed, err := status.Patch(ctx, r.Client, plan, updated)
	if err != nil {
		return err
	}
	if !changed {
		return nil
	}

	isNewReason := previous == nil || previous.Reason != reason
	if isNewReason && slices.Contains(warningReasons, reason) {
		r.Events.Eventf(plan, nil, corev1.EventTypeWarning, reason, "ChangeLog", "%s", statemachine.EventNote(message))
	}
	return nil
}

// conditionOf returns the ChangeLog condition for one Plan. The reason is empty if the Plan should have no such
// condition.
func conditionOf(settings planSettings, health logHealth, hasCondition bool) (reason, message string) {
	if settings.invalid() {
		return backupsv1alpha1.ReasonChangeLogInvalid, status.Brief(settings.problem) + ". Meanwhile, " + health.message
	}

	// After the log was switched off, a Plan keeps its condition for as long as there are windows to restore from.
	switchedOff := hasCondition && health.reason == backupsv1alpha1.ReasonChangeLogOff
	showsRemainingWindows := switchedOff && len(health.windows) > 0
	if settings.Enabled || showsRemainingWindows {
		return health.reason, health.message
	}
	return "", ""
}

// setCondition sets the ChangeLog condition, or removes it if the reason is empty.
func setCondition(plan *backupsv1alpha1.Plan, reason, message string) {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	switch reason {
	case "":
		meta.RemoveStatusCondition(conditions.List, backupsv1alpha1.ConditionChangeLog)
	case backupsv1alpha1.ReasonChangeLogCurrent:
		conditions.Set(backupsv1alpha1.ConditionChangeLog, metav1.ConditionTrue, reason, "%s", message)
	default:
		conditions.Set(backupsv1alpha1.ConditionChangeLog, metav1.ConditionFalse, reason, "%s", message)
	}
}
