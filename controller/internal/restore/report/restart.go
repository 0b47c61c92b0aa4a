package report

import (
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// RestartSummary is the progress of restarting the tenant API servers.
type RestartSummary struct {
	Pods      int `json:"pods"`
	Restarted int `json:"restarted"`
	// Failed names each Pod together with the cause of its failure.
	Failed  Names `json:"failed"`
	Pending Names `json:"pending"`
	// Omitted counts the Pods beyond the limit, which are not restarted.
	Omitted int      `json:"leftOut,omitempty"`
	Errors  []string `json:"trouble,omitempty"`
}

// SummarizeRestart summarizes the state of the restart that a checkpoint holds.
func SummarizeRestart(restart *kamaji.Restart) RestartSummary {
	summary := RestartSummary{
		Pods:    len(restart.Pods) + restart.Omitted,
		Omitted: restart.Omitted,
		Errors:  restart.Errors,
	}
	for _, pod := range restart.Pods {
		name := pod.Namespace + "/" + pod.Name
		switch pod.State {
		case kamaji.RestartDone:
			summary.Restarted++
		case kamaji.RestartFailed:
			summary.Failed.Add(name + ": " + pod.Message)
		default:
			if pod.Message != "" {
				name += ": " + pod.Message
			}
			summary.Pending.Add(name)
		}
	}
	return summary
}

// Progress returns a short text that changes whenever the restart progresses. The text is a stored format, because the
// controller compares it with an annotation on the report.
func (s RestartSummary) Progress() string {
	return fmt.Sprintf("%d of %d restarted, %d failed, %d to come",
		s.Restarted, s.Pods, s.Failed.Count, s.Pending.Count)
}

// Empty reports whether no API server is known to use the etcd.
func (s RestartSummary) Empty() bool {
	return s.Pods == 0 && len(s.Errors) == 0
}

// Done reports whether no Pod is pending.
func (s RestartSummary) Done() bool {
	return s.Pending.Count == 0
}

// Succeeded reports whether all Pods were restarted.
func (s RestartSummary) Succeeded() bool {
	hadProblems := s.Failed.Count != 0 || s.Omitted != 0 || len(s.Errors) > 0
	return s.Done() && !hadProblems
}
