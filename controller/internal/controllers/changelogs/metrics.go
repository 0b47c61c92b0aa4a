package changelogs

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// gaugeValue is the value of one gauge for an etcd.
type gaugeValue struct {
	value int64
	// label is the value of the gauge's third label, after namespace and application. It is empty for a gauge that has
	// only those two labels.
	label string
}

// exportMetrics sets the gauges of the etcd, and deletes the series that no longer apply.
func (e *observedEtcd) exportMetrics(health logHealth) {
	gauges := e.gauges(health)

	for vec, previousLabel := range e.memory.exportedGauges {
		current, stillSet := gauges[vec]
		if !stillSet || current.label != previousLabel {
			vec.DeleteLabelValues(e.labelValues(previousLabel)...)
		}
	}

	e.memory.exportedGauges = map[*prometheus.GaugeVec]string{}
	for vec, gauge := range gauges {
		vec.WithLabelValues(e.labelValues(gauge.label)...).Set(float64(gauge.value))
		e.memory.exportedGauges[vec] = gauge.label
	}
}

// labelValues returns the values of all labels of a series, given the label of its gaugeValue. An empty label is left
// out, because that gauge has only two labels.
func (e *observedEtcd) labelValues(label string) []string {
	values := []string{e.key.Namespace, e.key.Name, label}
	return slices.DeleteFunc(values, func(value string) bool { return value == "" })
}

// gauges returns the gauges that apply to the etcd.
func (e *observedEtcd) gauges(health logHealth) map[*prometheus.GaugeVec]gaugeValue {
	if !e.logConfigured() {
		return nil
	}

	gauges := map[*prometheus.GaugeVec]gaugeValue{
		metrics.ChangeLogStatus:  {value: 1, label: e.statusLabel(health)},
		metrics.ChangeLogWindows: {value: int64(len(health.windows))},
	}

	_, hasRecentHole := e.recentHole()
	if hasRecentHole || e.state.Ledger.AuditFailed {
		gauges[metrics.ChangeLogAuditFailed] = gaugeValue{value: 1}
	}
	if len(health.windows) > 0 {
		gauges[metrics.ChangeLogOldest] = gaugeValue{value: health.windows[0].Start.Unix()}
	}
	if logs := e.state.All(); len(logs) > 0 {
		newest := logs[len(logs)-1]
		gauges[metrics.ChangeLogComplete] = gaugeValue{value: newest.Head.Through.Unix()}
	}

	open := e.openLog()
	ended := e.state.Logs.Ended
	if open != nil && len(ended) > 0 {
		beforeGap := ended[len(ended)-1]
		gauges[metrics.ChangeLogLastGap] = gaugeValue{value: open.Head.Started.Unix(), label: beforeGap.Cause}
	}
	return gauges
}

// statusLabel returns the reason for the status gauge. The gauge shows only one reason per etcd. A problem of the log
// itself wins over the invalid settings of a Plan.
func (e *observedEtcd) statusLabel(health logHealth) string {
	logHasNoProblem := health.reason == backupsv1alpha1.ReasonChangeLogCurrent ||
		health.reason == backupsv1alpha1.ReasonChangeLogOff
	if logHasNoProblem && slices.ContainsFunc(e.plans, planSettings.invalid) {
		return backupsv1alpha1.ReasonChangeLogInvalid
	}
	return health.reason
}
