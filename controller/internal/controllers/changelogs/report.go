package changelogs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// health is the state of an etcd's log. While it is current, the message does not depend on the head or the time.
type health struct {
	reason, message string
	windows         []logstate.Window
}

// health includes the error of a step, unless that only lost a race.
func (e *etcd) health(failure error) health {
	h := health{windows: logstate.Windows(bases(e.backups, logstate.OfferedBase), time.Time{})}
	h.reason, h.message = e.diagnose()
	if failure != nil && !apierrors.IsConflict(failure) && !apierrors.IsAlreadyExists(failure) {
		h.message += ". Retrying after an error: " + status.Brief(failure.Error())
	}
	if e.outdated {
		h.message += ". A new base is due, because a control plane has new keys or etcd's users have changed"
	}
	audited := slices.DeleteFunc(bases(e.backups, logstate.BaseOf), func(b logstate.Base) bool { return b.Audit == "" })
	if n := len(audited); n > 0 && audited[n-1].Audit == logstate.AuditSkipped {
		h.message += fmt.Sprintf(". The last audit was skipped: see the events of Backup %q", audited[n-1].Backup)
	}
	if slices.ContainsFunc(bases(e.backups, logstate.UsableBase), func(b logstate.Base) bool { return b.Untrusted }) {
		h.message += ". Some windows are left out, because ConfigMap " + logstate.KeysConfigMap + " has lost the key that signed them. " +
			"Put that key back, or restore from a mirror"
	}
	h.message += e.describeRetention() + ". Restorable: " + logstate.Describe(h.windows)
	return h
}

func (e *etcd) diagnose() (reason, message string) {
	l, ledger := e.openLog(), e.state.Ledger
	why := "Check that the writer of the chart etcd-controller is running"
	if problem := e.state.Logs.Problem; problem != "" {
		why = "The writer reports: " + status.Brief(problem)
	}
	hole, holed := e.recentHole()
	switch {
	case len(e.plans) == 0 || !e.plans[0].Enabled:
		return backupsv1alpha1.ReasonChangeLogOff, "nothing is recorded"
	case e.cluster == nil:
		return backupsv1alpha1.ReasonClusterNotFound, fmt.Sprintf("nothing is recorded until EtcdCluster %q exists", e.key.Name)
	case e.scaledToZero():
		return backupsv1alpha1.ReasonClusterParked, fmt.Sprintf("nothing is recorded while EtcdCluster %q is scaled to zero", e.key.Name)
	case l == nil:
		return backupsv1alpha1.ReasonChangeLogStarting, "no log is open yet. " + why
	case e.lagging():
		return backupsv1alpha1.ReasonChangeLogLagging, fmt.Sprintf("changes since %s are not stored yet. %s", formatTime(l.Head.Through), why)
	case !e.hasBase(l.ID()):
		return backupsv1alpha1.ReasonWaitingForBase, e.describeRequest(l)
	case holed:
		return backupsv1alpha1.ReasonChangeLogMismatch, fmt.Sprintf("the store lacks the segments with revisions %d to %d of log %s. "+
			"Check that no lifecycle rule of the bucket deletes objects under changelog/", hole.After+1, hole.To, hole.LogID)
	case ledger.AuditFailed && len(ledger.Mismatches) > 0:
		m := ledger.Mismatches[len(ledger.Mismatches)-1]
		return backupsv1alpha1.ReasonChangeLogMismatch, fmt.Sprintf("the log failed its audit between revisions %d and %d, after %s: %s",
			m.From, m.To, formatTime(m.Since), m.Finding)
	}
	flush := e.state.Assignment.FlushInterval.Duration
	return backupsv1alpha1.ReasonChangeLogCurrent,
		fmt.Sprintf("the log is flushed every %s, and is less than %s behind", flush, logstate.MaxLag(flush))
}

func (e *etcd) describeRequest(l *logstate.Log) string {
	message, requests := "the log that started at "+formatTime(l.Head.Started)+" has no base yet", e.state.Ledger.Requests
	if e.crowded {
		return message + ". It is requested when fewer bases of other etcds wait for a snapshot slot"
	}
	if n := len(requests); n > 0 && requests[n-1].LogID == l.ID() {
		return message + fmt.Sprintf(": see BackupJob %q and its Backup", requests[n-1].Job)
	}
	if next := nextRequest(e.countedRequests(l, false), l.ID(), e.now); next.After(e.now) {
		return message + ". After repeated gaps, the next one is requested at " + formatTime(next)
	}
	return message
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// report sets the condition of each Plan. It leaves the other conditions alone, whichever controller schedules the Plan.
func (r *Reconciler) report(ctx context.Context, e *etcd, h health) error {
	var errs []error
	for _, p := range e.plans {
		before := meta.FindStatusCondition(p.plan.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
		reason, message := h.reason, h.message
		switch {
		case p.problem != "":
			reason, message = backupsv1alpha1.ReasonChangeLogInvalid, status.Brief(p.problem)+". Meanwhile, "+message
		case !p.Enabled && (before == nil || len(h.windows) == 0 || h.reason != backupsv1alpha1.ReasonChangeLogOff):
			reason = ""
		}
		after := p.plan.DeepCopy()
		setCondition(after, reason, message)
		changed, err := status.Patch(ctx, r.Client, p.plan, after)
		if errs = append(errs, err); changed && slices.Contains(alarming, reason) && (before == nil || before.Reason != reason) {
			r.Events.Eventf(p.plan, nil, corev1.EventTypeWarning, reason, "ChangeLog", "%s", statemachine.EventNote(message))
		}
	}
	return errors.Join(errs...)
}

var alarming = []string{
	backupsv1alpha1.ReasonChangeLogInvalid, backupsv1alpha1.ReasonChangeLogLagging, backupsv1alpha1.ReasonChangeLogMismatch,
}

// setCondition removes the condition if the reason is empty.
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

// exported holds the label that each gauge of an etcd was last set with, beside namespace and application.
type exported map[*prometheus.GaugeVec]string

// gauge is a value, and that label if the gauge has one.
type gauge struct {
	value int64
	label string
}

// export sets the gauges of the etcd, and deletes those that no longer apply.
func (e *etcd) export(h health) {
	labels := func(label string) []string {
		return slices.DeleteFunc([]string{e.key.Namespace, e.key.Name, label}, func(s string) bool { return s == "" })
	}
	gauges := e.gauges(h)
	for vec, label := range e.memory.exported {
		if g, stays := gauges[vec]; !stays || g.label != label {
			vec.DeleteLabelValues(labels(label)...)
		}
	}
	e.memory.exported = exported{}
	for vec, g := range gauges {
		vec.WithLabelValues(labels(g.label)...).Set(float64(g.value))
		e.memory.exported[vec] = g.label
	}
}

func (e *etcd) gauges(h health) map[*prometheus.GaugeVec]gauge {
	if !slices.ContainsFunc(e.plans, planSettings.concerned) {
		return nil
	}
	harmless := h.reason == backupsv1alpha1.ReasonChangeLogCurrent || h.reason == backupsv1alpha1.ReasonChangeLogOff
	if harmless && slices.ContainsFunc(e.plans, func(p planSettings) bool { return p.problem != "" }) {
		h.reason = backupsv1alpha1.ReasonChangeLogInvalid
	}
	gauges := map[*prometheus.GaugeVec]gauge{
		metrics.ChangeLogStatus: {1, h.reason}, metrics.ChangeLogWindows: {value: int64(len(h.windows))},
	}
	if _, holed := e.recentHole(); holed || e.state.Ledger.AuditFailed {
		gauges[metrics.ChangeLogAuditFailed] = gauge{value: 1}
	}
	if len(h.windows) > 0 {
		gauges[metrics.ChangeLogOldest] = gauge{value: h.windows[0].Start.Unix()}
	}
	if all := e.state.All(); len(all) > 0 {
		gauges[metrics.ChangeLogComplete] = gauge{value: all[len(all)-1].Head.Through.Unix()}
	}
	if ended, l := e.state.Logs.Ended, e.openLog(); len(ended) > 0 && l != nil {
		gauges[metrics.ChangeLogLastGap] = gauge{l.Head.Started.Unix(), ended[len(ended)-1].Cause}
	}
	return gauges
}
