package report

import (
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Printer prints the progress of a run.
type Printer struct {
	*terminal.Terminal
	*planning.Options
}

// Reportf prints one line about an etcd. It uses stderr, because stdout is for the manifests.
func (p Printer) Reportf(t *execution.Etcd, format string, args ...any) {
	p.Notef("%s: "+format+"\n", append([]any{t.Name}, args...)...)
}

// Brief reports whether the plan shows only what a user needs to decide.
func (p Printer) Brief() bool {
	if p.Details || p.DryRun {
		return false
	}
	return p.Full || p.OnScreen
}

// PrintJobResult prints the final message of a RestoreJob. In a summary, each warning gets its own line.
func (p Printer) PrintJobResult(t *execution.Etcd, result follow.Result) {
	// The controller takes each control plane that returns for a new one, because it has a new UID.
	result = result.Without(checkpoint.CodePredecessorRestored)
	if !p.Brief() {
		var message strings.Builder
		message.WriteString(result.Text())
		for _, warning := range result.Warnings {
			message.WriteString(". Warning: " + warning.Text)
		}
		p.Reportf(t, "%s", message.String())
		return
	}

	// A summary leaves out what a policy ensures, what a disaster implies, and what the plan has shown.
	result = result.Without(checkpoint.CodeKeepSecret)
	if p.Full {
		result = result.Without(checkpoint.CodeLeasedKeysDropped, checkpoint.CodePrimaryMissing)
	}
	var plannedRevision int64
	if t.Position != nil {
		plannedRevision = t.Position.Recorded
	}
	p.Reportf(t, "%s", result.Summary(plannedRevision))
	for _, warning := range result.Warnings {
		p.Reportf(t, "%s %s", terminal.Yellow("Warning:"), follow.ShortenTimes(warning.Text))
	}
}
