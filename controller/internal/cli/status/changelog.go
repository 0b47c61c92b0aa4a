package status

import (
	"cmp"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// logState says how far behind a change log is, or why it records nothing.
func logState(c *protectionv1alpha1.ChangeLog, now time.Time) string {
	switch current := c.Reason == backupsv1alpha1.ReasonChangeLogCurrent; {
	case !c.Enabled():
		return "off"
	case !c.Through.IsZero() && (current || c.Reason == backupsv1alpha1.ReasonChangeLogLagging):
		return "lag " + terminal.Age(now, c.Through.Time)
	case current:
		return "current"
	}
	return c.Reason
}

// logSummary returns how far the windows reach back, their gaps, and the lag.
func logSummary(c *protectionv1alpha1.ChangeLog, now time.Time) any {
	if c == nil {
		return none
	}
	summary := logState(c, now)
	if gaps := len(c.Windows) - 1; gaps >= 0 {
		summary = fmt.Sprintf("%s back, %s, %s", terminal.Age(now, c.Windows[0].Start.Time), text.Count(gaps, "gap"), summary)
	}
	if c.Behind {
		return terminal.Red(summary)
	}
	return summary
}

// printWindows prints the newest windows, and the gap after each. Their times can be given to --to.
func printWindows(t *terminal.Terminal, c *protectionv1alpha1.ChangeLog, now time.Time) {
	if c == nil || len(c.Windows) == 0 {
		return
	}
	t.Printf("\n")
	table := t.Table("RESTORABLE FROM", "TO", "BASES", "THEN")
	windows := c.Windows[max(len(c.Windows)-maxRows, 0):]
	for i, w := range windows {
		end, then := "now", none
		if !w.End.IsZero() {
			end = moment.Format(w.End.Truncate(time.Second))
		}
		if i+1 < len(windows) {
			then = fmt.Sprintf("gap of %s (%s)", terminal.Age(windows[i+1].Start.Time, w.End.Time), cmp.Or(w.Cause, "cause unknown"))
		} else if w.Cause != "" {
			then = fmt.Sprintf("nothing for %s (%s)", terminal.Age(now, w.End.Time), w.Cause)
		}
		table.Row(moment.Format(w.Start.Time), end, w.Bases, then)
	}
	table.Print()
	printRest(t, len(c.Windows))
}
