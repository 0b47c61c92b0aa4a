package report

import (
	"regexp"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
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
func (p Printer) PrintJobResult(t *execution.Etcd, message string) {
	message = predecessorWarning.ReplaceAllString(message, "")
	if !p.Brief() {
		p.Reportf(t, "%s", message)
		return
	}

	var plannedRevision int64
	if t.Position != nil {
		plannedRevision = t.Position.Recorded
	}
	result, warnings := follow.SplitWarnings(keepSecretNote.ReplaceAllString(message, ""))
	p.Reportf(t, "%s", follow.ShortenResult(result, plannedRevision))
	for _, warning := range warnings {
		if p.Full && impliedWarning.MatchString(warning) {
			continue
		}
		p.Reportf(t, "%s %s", terminal.Yellow("Warning:"), follow.ShortenTimes(warning))
	}
}

// A summary leaves out the parts of a restore's message that a disaster implies, that the plan has shown, or that a
// policy ensures. Text that these do not match is printed as it is, and no decision depends on them.
var (
	keepSecretNote = regexp.MustCompile(`\. Keep Secret "[^"]*" until [^.]*`)
	impliedWarning = regexp.MustCompile(`^keys with an etcd lease[^.]*$|` +
		`^the (snapshot|change log) comes from BackupMirror "[^"]*", because the primary \w+ is missing \(\w+\)$`)
)

// The controller takes each control plane that returns for a new one, because it has a new UID.
var predecessorWarning = regexp.MustCompile(`\. Warning: the data and Secrets of a predecessor [^(]*\([^)]*\)`)
