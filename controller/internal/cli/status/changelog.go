package status

import (
	"cmp"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// formatChangeLog returns a table cell with the state of a change log, how far its windows reach back, and the number
// of gaps between them.
func formatChangeLog(log *protectionv1alpha1.ChangeLog, now time.Time) any {
	if log == nil {
		return emptyCell
	}

	summary := formatLogState(log, now)
	if len(log.Windows) > 0 {
		reach := terminal.Age(now, log.Windows[0].Start.Time)
		gaps := len(log.Windows) - 1
		summary = fmt.Sprintf("restorable from %s ago, %s, %s", reach, text.Count(gaps, "gap"), summary)
	}
	if log.Behind {
		return terminal.Red(summary)
	}
	return summary
}

// formatLogState says how far behind a change log is, or why it records nothing.
func formatLogState(log *protectionv1alpha1.ChangeLog, now time.Time) string {
	current := log.Reason == backupsv1alpha1.ReasonChangeLogCurrent
	recording := current || log.Reason == backupsv1alpha1.ReasonChangeLogLagging
	lagKnown := !log.Through.IsZero()

	switch {
	case !log.Enabled():
		return "off"
	case recording && lagKnown:
		return "lag " + terminal.Age(now, log.Through.Time)
	case current:
		return "current"
	default:
		return log.Reason
	}
}

// printWindows prints the newest windows, and the gap after each. A window is a period in which any moment can be
// restored. The times have the format of --to.
func printWindows(t *terminal.Terminal, log *protectionv1alpha1.ChangeLog, now time.Time) {
	if log == nil || len(log.Windows) == 0 {
		return
	}
	windows := log.Windows
	if len(windows) > maxRows {
		windows = windows[len(windows)-maxRows:]
	}

	t.Printf("\n")
	table := t.Table("RESTORABLE FROM", "TO", "BASES", "THEN")
	for i, window := range windows {
		end := "now"
		if !window.End.IsZero() {
			end = text.ExactTime(window.End.Truncate(time.Second))
		}

		afterwards := emptyCell
		hasNext := i+1 < len(windows)
		if hasNext {
			gap := terminal.Age(windows[i+1].Start.Time, window.End.Time)
			afterwards = fmt.Sprintf("gap of %s (%s)", gap, cmp.Or(window.Cause, "cause unknown"))
		} else if window.Cause != "" {
			afterwards = fmt.Sprintf("nothing for %s (%s)", terminal.Age(now, window.End.Time), window.Cause)
		}

		table.Row(text.ExactTime(window.Start.Time), end, window.Bases, afterwards)
	}
	table.Print()
	printOmittedRows(t, len(log.Windows))
}
