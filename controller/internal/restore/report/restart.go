package report

import (
	"fmt"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// RestartSummary is the progress of restarting the tenant API servers.
type RestartSummary struct {
	Pods      int   `json:"pods"`
	Restarted int   `json:"restarted"`
	Failed    Names `json:"failed"` // each with its cause
	Pending   Names `json:"pending"`
	// Omitted counts the Pods beyond the limit, which are not restarted.
	Omitted int      `json:"leftOut,omitempty"`
	Errors  []string `json:"trouble,omitempty"`
}

// SummarizeRestart summarizes the state in a checkpoint.
func SummarizeRestart(c *kamaji.Restart) RestartSummary {
	out := RestartSummary{Pods: len(c.Pods) + c.Omitted, Omitted: c.Omitted, Errors: c.Errors}
	for _, p := range c.Pods {
		pod := p.Namespace + "/" + p.Name
		switch p.State {
		case kamaji.RestartDone:
			out.Restarted++
		case kamaji.RestartFailed:
			out.Failed.Add(pod + ": " + p.Message)
		default:
			if p.Message != "" {
				pod += ": " + p.Message
			}
			out.Pending.Add(pod)
		}
	}
	return out
}

// Progress returns a short text that changes whenever the restart progresses. It is a stored format: the controller compares it with
// an annotation on the report.
func (c RestartSummary) Progress() string {
	return fmt.Sprintf("%d of %d restarted, %d failed, %d to come", c.Restarted, c.Pods, c.Failed.Count, c.Pending.Count)
}

// Empty reports whether no API server is known to use the etcd.
func (c RestartSummary) Empty() bool { return c.Pods == 0 && len(c.Errors) == 0 }

// Done reports whether no Pod is pending.
func (c RestartSummary) Done() bool { return c.Pending.Count == 0 }

// Succeeded reports whether all Pods were restarted.
func (c RestartSummary) Succeeded() bool {
	return c.Done() && c.Failed.Count == 0 && c.Omitted == 0 && len(c.Errors) == 0
}
