package assessment

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// startPatience is how long a change log may take to get its first base, or a new one after a gap.
const startPatience = 30 * time.Minute

// LogStarting reports whether the reason of a Plan's ChangeLog condition means that the log has no base yet.
func LogStarting(reason string) bool {
	return reason == backupsv1alpha1.ReasonChangeLogStarting || reason == backupsv1alpha1.ReasonWaitingForBase
}

func (e *Etcd) changeLog() *protectionv1alpha1.ChangeLog {
	if e.ChangeLog == nil {
		e.ChangeLog = &protectionv1alpha1.ChangeLog{Windows: []protectionv1alpha1.Window{}}
	}
	return e.ChangeLog
}

// addChangeLogOf keeps the condition of the Plan that enables the log, or of one with a problem.
func (e *Etcd) addChangeLogOf(p *backupsv1alpha1.Plan) {
	found := meta.FindStatusCondition(p.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	if found == nil || e.ChangeLog.Enabled() && (found.Status == metav1.ConditionTrue || found.Reason == backupsv1alpha1.ReasonChangeLogOff) {
		return
	}
	c := e.changeLog()
	c.Plan, c.Reason, c.Message, e.logSince = p.Name, found.Reason, found.Message, found.LastTransitionTime.Time
}

// windowsOf joins bases into windows. The API stores whole seconds, so a start is rounded up to one that can be restored. A closed window
// without such a second is left out.
func windowsOf(bases []logstate.Base) (windows []protectionv1alpha1.Window) {
	for _, w := range logstate.Windows(bases, time.Time{}) {
		start, end := metav1.NewTime(w.Start.Add(time.Second-1).Truncate(time.Second)), metav1.NewTime(w.End)
		if w.Cause == "" || !end.Before(&start) {
			windows = append(windows, protectionv1alpha1.Window{Start: start, End: end, Cause: w.Cause, Bases: len(w.Bases)})
		}
	}
	return windows
}

// logExpected reports whether the change log should advance. That of an etcd without members cannot.
func (e *Etcd) logExpected() bool {
	stopped := []protectionv1alpha1.Health{protectionv1alpha1.ScaledToZero, protectionv1alpha1.Missing, protectionv1alpha1.Restoring}
	return e.ChangeLog.Enabled() && !slices.Contains(stopped, e.Health) &&
		e.ChangeLog.Reason != backupsv1alpha1.ReasonClusterNotFound && e.ChangeLog.Reason != backupsv1alpha1.ReasonClusterParked
}

func (e *Etcd) concludeChangeLog() {
	c := e.ChangeLog
	if c == nil {
		return
	}
	if i := slices.IndexFunc(c.Windows, func(w protectionv1alpha1.Window) bool { return w.Cause == logstate.CauseLagging }); i >= 0 {
		c.Through = c.Windows[i].End
	}
	c.Behind = e.logExpected() && c.Reason != backupsv1alpha1.ReasonChangeLogCurrent
}

func (e *Etcd) changeLogProblems() []problem {
	c := e.ChangeLog
	if c == nil || !c.Behind {
		return nil
	}
	p := because(protectionv1alpha1.ChangeLogBehind, "Its change log reports "+c.Reason, c.Message, "plan/"+c.Plan)
	if c.Reason == backupsv1alpha1.ReasonChangeLogCurrent || c.Reason == backupsv1alpha1.ReasonChangeLogLagging {
		p.Message = "Its change log lags."
	}
	p.Warning = LogStarting(c.Reason) && !e.passed(e.logSince.Add(startPatience))
	return []problem{p}
}

// AddHead adds how far the open change log is stored. The head moves all the time, so no EtcdProtection has it. It also reveals a lag
// that the Plan's condition does not report because the controller is down.
func (e *Etcd) AddHead(through time.Time, lagging bool) {
	c := e.ChangeLog
	c.Through = metav1.NewTime(through)
	for i, w := range c.Windows {
		if w.Cause == "" && !through.IsZero() {
			c.Windows[i].End.Time = slices.MaxFunc([]time.Time{w.Start.Time, through}, time.Time.Compare)
		}
	}
	if !lagging || c.Behind || !e.logExpected() {
		return
	}
	c.Behind = true
	e.Attention = append(e.Attention, in(protectionv1alpha1.AreaChangeLog, e.changeLogProblems())...)
	if e.Protection == protectionv1alpha1.Protected {
		e.Protection = protectionv1alpha1.ChangeLogBehind
	}
}
