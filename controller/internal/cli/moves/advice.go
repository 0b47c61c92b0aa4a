package moves

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Imported stands for the name of the Backup that import creates.
const Imported = "BACKUP"

// String says what has become of the control plane.
func (m *Move) String() string {
	if m.Deleted() {
		return fmt.Sprintf("Control plane %s was deleted. To bring it back, see %s", m.ControlPlane, manual.BringBack)
	}
	return fmt.Sprintf("Control plane %s has moved from etcd %s to etcd %s. Its earlier states stay with %[2]s.",
		m.ControlPlane, m.From, m.To)
}

// Explain adds the move and some steps to an error, and keeps its exit code.
func (m *Move) Explain(err error, steps ...hint.Step) error {
	var message strings.Builder
	printf := func(format string, args ...any) { fmt.Fprintf(&message, format, args...) }
	printf("%s\n\n%s\n", command.Explain(err), terminal.OneLine(m.String()))
	for _, step := range steps {
		step.Print(printf, "  ")
	}
	return command.Errorf(command.ExitCode(err), "%s", terminal.Lines(message.String()))
}

// Command returns a command of the plugin for the control plane on an etcd.
func (m *Move) Command(hints hint.Scope, etcd client.ObjectKey, args ...string) string {
	selection := []string{"--control-plane", m.ControlPlane, "--etcd", etcd.Name}
	return hints.In(etcd.Namespace).Plugin(slices.Concat(args, selection)...)
}

// HasLog reports whether the previous etcd has a change log with the control plane.
func (m *Move) HasLog() bool {
	return slices.ContainsFunc(m.backups, func(b *backupsv1alpha1.Backup) bool {
		_, isBase := changelogstate.UsableBase(b)
		return isBase
	})
}

// Transfer returns the steps that export a state from the previous etcd, and import it into the current one. The state
// is that of the Backup, if there is one. Otherwise it is the last one up to a time, or of all if the time is zero.
// The result is empty if the previous etcd has no such state.
func (m *Move) Transfer(hints hint.Scope, backup *backupsv1alpha1.Backup, at time.Time) []hint.Step {
	if backup == nil && !m.logReaches(at) {
		i := slices.IndexFunc(m.backups, func(b *backupsv1alpha1.Backup) bool {
			return at.IsZero() || !b.Spec.TakenAt.After(at)
		})
		if i < 0 {
			return nil
		}
		backup = m.backups[i]
	}

	export := []string{"export", "--at", text.ExactTime(at)}
	state := "the state at " + text.ExactTime(at)
	if backup != nil {
		at = backup.Spec.TakenAt.Time
		export = []string{"export", backup.Name}
		state = fmt.Sprintf("Backup %s of %s", backup.Name, text.Time(at))
	}
	file := path.Base(m.ControlPlane) + at.UTC().Format("-20060102-150405") + ".db"
	return []hint.Step{
		{Text: "Export " + state + ":", Command: m.Command(hints, m.From, append(export, "--file", file)...)},
		{
			Text:    "Import it. This prints the name to use for " + Imported + ":",
			Command: m.Command(hints, m.To, "import", "--file", file),
		},
	}
}

func (m *Move) logReaches(at time.Time) bool {
	return slices.ContainsFunc(m.backups, func(b *backupsv1alpha1.Backup) bool {
		base, isBase := changelogstate.UsableBase(b)
		if !isBase || at.IsZero() {
			return false
		}
		endsEarlier := !base.End.IsZero() && at.After(base.End)
		return !at.Before(base.Start) && !endsEarlier
	})
}
