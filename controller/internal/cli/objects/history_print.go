package objects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// Each attempt to print builds the whole history again, so an attempt after every change would take quadratic time.
	// The next attempt is due when the number of changes has grown by 1/printShare, or after printInterval.
	printShare    = 16
	printInterval = time.Second
	// timeWidth is the width of a time with nanoseconds.
	timeWidth = len("2006-01-02T15:04:05.999999999Z")
)

// printedTable is the part of the history that has been printed. Reading a long log takes time, so the command prints
// rows as soon as they are known.
type printedTable struct {
	// table is nil until the title has been printed.
	table *terminal.Table
	title string
	rows  []historyRow

	// pendingChanges counts the changes since the last attempt to print, and earlierChanges those before it.
	pendingChanges int
	earlierChanges int
	lastAttempt    time.Time
}

// attemptIsDue reports whether enough changes or enough time have accumulated for another attempt to print.
func (p *printedTable) attemptIsDue() bool {
	if p.pendingChanges == 0 {
		return false
	}
	enoughChanges := p.pendingChanges >= p.earlierChanges/printShare
	return enoughChanges || time.Since(p.lastAttempt) >= printInterval
}

// historyRow is one line of the table.
type historyRow struct {
	time     string
	revision string
	event    timeline.Type
	details  string
}

// printEarly prints the rows that are already known while the log is still being read.
func (h *historyRun) printEarly(ctx context.Context, query catalog.Query) error {
	printed := &h.printed
	logEndIsKnown := h.lastReader != nil
	if !logEndIsKnown || !printed.attemptIsDue() {
		return nil
	}
	printed.earlierChanges += printed.pendingChanges
	printed.pendingChanges = 0
	defer func() { printed.lastAttempt = time.Now() }()

	object, certain := h.onlyPossibleObject(query)
	if !certain {
		return nil
	}
	if err := h.findRestores(ctx, object); err != nil {
		return err
	}
	history := h.recorder.History(object)
	if h.mayReadEarlierBase(object, history) {
		return nil
	}

	partial := objectHistory{
		ControlPlane: h.controlPlaneAt(object.Prefix).String(),
		Ref:          object.Ref,
		From:         h.startTime(),
		Through:      h.logEnd.Time.UTC(),
		Items:        withoutTrailingGaps(withoutStatusChanges(h.entriesToShow(history))),
	}
	if len(partial.Items) > 0 && printed.isStartOf(partial) {
		revisionWidth := len(fmt.Sprint(h.logEnd.Revision))
		eventWidth := len(timeline.Terminating)
		h.printRows(partial, timeWidth, revisionWidth, eventWidth)
	}
	return nil
}

// onlyPossibleObject returns the object that the query means, if the flags rule out all others. Otherwise a later part
// of the log could show another object with this name, and the command would fail after it has printed rows.
func (h *historyRun) onlyPossibleObject(query catalog.Query) (catalog.Object, bool) {
	candidates := h.candidates(query)
	if len(candidates) != 1 {
		return catalog.Object{}, false
	}
	object := candidates[0]
	controlPlaneIsFixed := len(h.controlPlanes().Matching(h.controlPlane)) == 1
	namespaceIsFixed := object.Namespace == "" || len(query.Namespaces) == 1
	return object, controlPlaneIsFixed && namespaceIsFixed
}

// withoutStatusChanges returns the entries that the table shows. Controllers write the status, and not people.
func withoutStatusChanges(entries []timeline.Entry) []timeline.Entry {
	outsideStatus := func(field string) bool { return field != "status" && !strings.HasPrefix(field, "status.") }
	return slices.DeleteFunc(slices.Clone(entries), func(entry timeline.Entry) bool {
		fieldsAreKnown := entry.Type == timeline.Changed && len(entry.Fields) > 0
		return fieldsAreKnown && !slices.ContainsFunc(entry.Fields, outsideStatus)
	})
}

// withoutTrailingGaps drops the gaps at the end of the entries. They cannot be printed yet, because a base may still
// add an entry before the last gap.
func withoutTrailingGaps(entries []timeline.Entry) []timeline.Entry {
	for len(entries) > 0 && entries[len(entries)-1].Type == timeline.Gap {
		entries = entries[:len(entries)-1]
	}
	return entries
}

// mayReadEarlierBase reports whether traceDeletion would download a Backup to find where a deletion began. That Backup
// can add rows before the rows that are known now.
func (h *historyRun) mayReadEarlierBase(object catalog.Object, history timeline.History) bool {
	if !needsTracing(history) {
		return false
	}
	for window := range h.recorder.Windows {
		if !h.recorder.Knows(object, window) {
			return true
		}
	}
	return false
}

// isStartOf reports whether a history begins with what has been printed.
func (p *printedTable) isStartOf(result objectHistory) bool {
	if p.table == nil {
		return true
	}
	if p.title != titleOf(result) || len(p.rows) > len(result.Items) {
		return false
	}
	for i, row := range p.rows {
		if row != rowOf(result.Items[i]) {
			return false
		}
	}
	return true
}

func titleOf(result objectHistory) string {
	return fmt.Sprintf("%v of control plane %s", result.Ref, result.ControlPlane)
}

// printRows prints the title and the rows that have not been printed yet. minWidths are the minimum widths of the first
// columns, so that later rows fit too.
func (h *historyRun) printRows(result objectHistory, minWidths ...int) {
	printed := &h.printed
	if printed.table == nil {
		printed.title = titleOf(result)
		printed.table = h.env.Table("TIME", "REVISION", "EVENT", "DETAILS")
		printed.table.Reserve(minWidths...)
		from := text.ExactTime(result.From.Truncate(time.Second))
		through := moment.Describe(result.Through.Truncate(time.Second), h.env.Now())
		h.env.Printf("%s, from %s to %s\n\n", printed.title, from, through)
	}

	for _, entry := range result.Items[len(printed.rows):] {
		row := rowOf(entry)
		printed.rows = append(printed.rows, row)
		printed.table.Row(row.time, row.revision, coloredEvent(row.event), row.details)
	}
	if len(printed.rows) > 0 {
		printed.table.Print()
	}
}

// printRest prints the part of the result that printEarly has not printed. If the early rows have turned out to be
// wrong, it prints the whole result again.
func (h *historyRun) printRest(result objectHistory) {
	all := len(result.Items)
	result.Items = withoutStatusChanges(result.Items)
	if !h.printed.isStartOf(result) {
		h.env.Notef("%s A later part of the log has changed the events above. The complete history follows.\n",
			terminal.Yellow("Warning:"))
		h.env.Printf("\n")
		h.printed = printedTable{}
	}

	h.printRows(result)
	if folded := all - len(result.Items); folded > 0 {
		h.env.Printf("Not listed: %s of the status alone. -o yaml shows all.\n", text.Count(folded, "change"))
	}
	if all == 0 {
		if result.Exists {
			h.env.Printf("It existed, and did not change in that time.\n")
		} else {
			h.env.Printf("It did not exist in that time.\n")
		}
	}

	if result.adviceUnsafe {
		return
	}
	if result.Transfer != nil {
		h.env.Printf("\nThe control plane has moved to etcd %s, which needs this state first.\n", result.MovedTo)
	}
	for _, step := range result.Transfer {
		step.Print(h.env.Printf, "")
	}
	if result.Undelete != nil {
		h.env.Printf("\n")
		result.Undelete.Print(h.env.Printf, "")
	}
	if result.Restore != nil {
		h.env.Printf("\nA restore stops the control plane. ")
		result.Restore.Print(h.env.Printf, "")
	}
}

func rowOf(entry timeline.Entry) historyRow {
	row := historyRow{time: text.ExactTime(entry.Time), revision: "-", event: entry.Type, details: detailsOf(entry)}
	if entry.Revision > 0 {
		row.revision = fmt.Sprint(entry.Revision)
	}
	if entry.Uncertain {
		row.time += " ~"
	}
	return row
}

// coloredEvent returns the cell for the column EVENT.
func coloredEvent(event timeline.Type) any {
	switch event {
	case timeline.Created, timeline.Restored:
		return terminal.Green(string(event))
	case timeline.Terminating, timeline.Removed:
		return terminal.Red(string(event))
	case timeline.Gap:
		return terminal.Yellow(string(event))
	}
	return event
}

// detailsOf returns the cell for the column DETAILS.
func detailsOf(entry timeline.Entry) string {
	var parts []string
	switch {
	case entry.Type == timeline.Gap:
		cause := cmp.Or(entry.Cause, "cause unknown")
		parts = append(parts, fmt.Sprintf("nothing was recorded since %s (%s)", text.ExactTime(entry.NotBefore), cause))
	case entry.Type == timeline.Terminating:
		parts = append(parts, "got its deletionTimestamp")
	case len(entry.Fields) > 0:
		parts = append(parts, catalog.List(entry.Fields))
	}

	switch {
	case entry.Uncertain && entry.NotBefore.IsZero():
		parts = append(parts, "at some earlier time")
	case entry.Uncertain:
		parts = append(parts, "at some time after "+text.ExactTime(entry.NotBefore))
	}

	if entry.RestoreJob != "" {
		parts = append(parts, "during RestoreJob "+entry.RestoreJob)
	}
	return strings.Join(parts, "; ")
}
