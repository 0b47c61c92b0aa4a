package assessment

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// logStartGracePeriod is how long a change log may wait for its first base, or for a new base after a gap.
const logStartGracePeriod = 30 * time.Minute

// LogStarting reports whether the reason of a Plan's ChangeLog condition means that the log has no base yet.
func LogStarting(reason string) bool {
	return reason == backupsv1alpha1.ReasonChangeLogStarting || reason == backupsv1alpha1.ReasonWaitingForBase
}

// ensureChangeLog returns e.ChangeLog, and creates it on first use.
func (e *Etcd) ensureChangeLog() *protectionv1alpha1.ChangeLog {
	if e.ChangeLog == nil {
		e.ChangeLog = &protectionv1alpha1.ChangeLog{Windows: []protectionv1alpha1.Window{}}
	}
	return e.ChangeLog
}

// addChangeLogOf takes the state of the change log from a Plan's condition. Once a Plan has enabled the log, another
// Plan replaces that state only if it reports a problem.
func (e *Etcd) addChangeLogOf(plan *backupsv1alpha1.Plan) {
	condition := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	if condition == nil {
		return
	}
	reportsProblem := condition.Status != metav1.ConditionTrue && condition.Reason != backupsv1alpha1.ReasonChangeLogOff
	if e.ChangeLog.Enabled() && !reportsProblem {
		return
	}

	log := e.ensureChangeLog()
	log.Plan = plan.Name
	log.Reason = condition.Reason
	log.Message = condition.Message
	e.logConditionSince = condition.LastTransitionTime.Time
}

// windowsOf joins bases into windows, which are periods in which any moment can be restored.
//
// The API stores whole seconds, so each start is rounded up to the first second that can be restored. A closed window
// that contains no such second is left out.
func windowsOf(bases []changelogstate.Base) []protectionv1alpha1.Window {
	// Backups do not say how far the open log is stored. AddHead adds that time later.
	var unknownHead time.Time

	var windows []protectionv1alpha1.Window
	for _, exact := range changelogstate.Windows(bases, unknownHead) {
		window := protectionv1alpha1.Window{
			Start: metav1.NewTime(roundUpToSecond(exact.Start)),
			End:   metav1.NewTime(exact.End),
			Cause: exact.Cause,
			Bases: len(exact.Bases),
		}
		closedAndEmpty := !isOpenWindow(window) && window.End.Before(&window.Start)
		if closedAndEmpty {
			continue
		}
		windows = append(windows, window)
	}
	return windows
}

func roundUpToSecond(t time.Time) time.Time {
	return t.Add(time.Second - time.Nanosecond).Truncate(time.Second)
}

// isOpenWindow reports whether the change log still extends a window. Only a window that has ended has a cause.
func isOpenWindow(window protectionv1alpha1.Window) bool { return window.Cause == "" }

// logShouldAdvance reports whether new changes are expected in the change log. The log of an etcd without members
// cannot advance. Both the health and the Plan's condition can show that there are no members.
func (e *Etcd) logShouldAdvance() bool {
	if !e.ChangeLog.Enabled() {
		return false
	}
	switch e.Health {
	case protectionv1alpha1.ScaledToZero, protectionv1alpha1.Missing, protectionv1alpha1.Deleted, protectionv1alpha1.Restoring:
		return false
	}
	switch e.ChangeLog.Reason {
	case backupsv1alpha1.ReasonClusterNotFound, backupsv1alpha1.ReasonClusterParked:
		return false
	}
	return true
}

// concludeChangeLog finds out whether the change log is behind, and how far a lagging log is stored.
func (e *Etcd) concludeChangeLog() {
	log := e.ChangeLog
	if log == nil {
		return
	}
	for _, window := range log.Windows {
		if window.Cause == changelogstate.CauseLagging {
			log.Through = window.End
			break
		}
	}
	log.Behind = e.logShouldAdvance() && log.Reason != backupsv1alpha1.ReasonChangeLogCurrent

	// The Plan's condition shows only that the log is written. A log that cannot be read restores nothing.
	if refusal := e.denials().list; refusal != "" {
		log.Windows = []protectionv1alpha1.Window{}
		if log.Enabled() && !log.Behind {
			log.Behind = true
			log.Reason = backupsv1alpha1.ReasonAccessDenied
			log.Message = refusal
		}
	}
}

func (e *Etcd) changeLogProblems() []problem {
	log := e.ChangeLog
	// deniedProblems reports a log that cannot be read.
	if log == nil || !log.Behind || log.Reason == backupsv1alpha1.ReasonAccessDenied {
		return nil
	}

	what := "Its change log reports " + log.Reason
	p := problemCausedBy("plan/"+log.Plan, protectionv1alpha1.ChangeLogBehind, what, log.Message)
	// A log that the Plan reports as current is behind only if AddHead has found a lag.
	if log.Reason == backupsv1alpha1.ReasonChangeLogCurrent || log.Reason == backupsv1alpha1.ReasonChangeLogLagging {
		p.Message = "Its change log lags."
	}
	if LogStarting(log.Reason) {
		// The wait for a base is only a warning during the grace period.
		p.Warning = !e.passed(e.logConditionSince.Add(logStartGracePeriod))
	}
	return []problem{p}
}

// heldLogProblems warns of each base that keeps the change log for longer than a Plan's retention would.
func (e *Etcd) heldLogProblems() []problem {
	var found []problem
	for _, plan := range e.Plans {
		if plan.logHeld != "" {
			p := newProblem(protectionv1alpha1.ProblemChangeLogHeld, plan.logHeld+".", e.Select("backups")...)
			p.Warning = true
			found = append(found, p)
		}
	}
	return found
}

// AddHead adds the head of the open change log, which is the time up to which the log is stored. The head moves all the
// time, so no EtcdProtection has it.
//
// lagging says that the head is too old. The Plan's condition misses such a lag while the controller is down, so
// AddHead then adds the problem itself. e.ChangeLog must not be nil.
func (e *Etcd) AddHead(through time.Time, lagging bool) {
	log := e.ChangeLog
	log.Through = metav1.NewTime(through)
	for i, window := range log.Windows {
		if isOpenWindow(window) && !through.IsZero() {
			log.Windows[i].End.Time = laterTime(window.Start.Time, through)
		}
	}

	hasUnreportedLag := lagging && !log.Behind && e.logShouldAdvance()
	if !hasUnreportedLag {
		return
	}
	log.Behind = true
	e.Attention = append(e.Attention, withArea(protectionv1alpha1.AreaChangeLog, e.changeLogProblems())...)
	if e.Protection == protectionv1alpha1.Protected {
		e.Protection = protectionv1alpha1.ChangeLogBehind
	}
}
