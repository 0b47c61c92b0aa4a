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
)

const (
	// Each print builds the whole history. Changes therefore wait until they are a share of those before, or for printInterval.
	printShare    = 16
	printInterval = time.Second
	// timeWidth is that of a time with nanoseconds.
	timeWidth = len("2006-01-02T15:04:05.999999999Z")
)

// stream is the part of the table that has been printed.
type stream struct {
	table *terminal.Table // nil until the first row
	title string
	rows  []row
	// pending counts the changes since the last attempt to print, and seen those before it.
	pending, seen int
	attempted     time.Time
}

type row struct {
	time, revision string
	event          timeline.Type
	details        string
}

// printEarly prints the rows that are known while the log is still being read.
func (h *history) printEarly(ctx context.Context, q catalog.Query) error {
	s := &h.stream
	if h.last == nil || s.pending == 0 || s.pending < s.seen/printShare && time.Since(s.attempted) < printInterval {
		return nil
	}
	s.pending, s.seen = 0, s.seen+s.pending
	defer func() { s.attempted = time.Now() }()
	// Unless the flags leave only one object, a later change of another one with this name makes the command fail.
	candidates := h.candidates(q)
	if len(candidates) != 1 || len(h.controlPlanes().Matching(h.controlPlane)) != 1 ||
		candidates[0].Namespace != "" && len(q.Namespaces) != 1 {
		return nil
	}
	o := candidates[0]
	if err := h.findRestores(ctx, o); err != nil {
		return err
	}
	found := h.recorder.History(o)
	if h.mayReadEarlierBase(o, found) {
		return nil
	}
	items := h.items(found)
	for len(items) > 0 && items[len(items)-1].Type == timeline.Gap { // a base may show that something happened before the last gap
		items = items[:len(items)-1]
	}
	r := objectHistory{ControlPlane: h.controlPlaneAt(o.Prefix).String(), Ref: o.Ref, From: h.from(), Through: h.end.Time.UTC(), Items: items}
	if len(items) > 0 && s.continues(r) {
		h.printRows(r, timeWidth, len(fmt.Sprint(h.end.Revision)), len(timeline.Terminating))
	}
	return nil
}

// mayReadEarlierBase reports whether traceDeletion would read a base, which can add rows before those that are known.
func (h *history) mayReadEarlierBase(o catalog.Object, found timeline.History) bool {
	if !needsTracing(found) {
		return false
	}
	for window := range h.recorder.Windows {
		if !h.recorder.Knows(o, window) {
			return true
		}
	}
	return false
}

// continues reports whether a history begins with what has been printed.
func (s *stream) continues(r objectHistory) bool {
	return s.table == nil || s.title == titleOf(r) && len(s.rows) <= len(r.Items) &&
		slices.EqualFunc(s.rows, r.Items[:len(s.rows)], func(printed row, e timeline.Entry) bool { return printed == rowOf(e) })
}

func titleOf(r objectHistory) string {
	return fmt.Sprintf("%v of control plane %s", r.Ref, r.ControlPlane)
}

// printRows prints what has not been printed yet. The widths leave space for later rows.
func (h *history) printRows(r objectHistory, widths ...int) {
	s := &h.stream
	if s.table == nil {
		s.title, s.table = titleOf(r), h.env.Table("TIME", "REVISION", "EVENT", "DETAILS")
		s.table.Reserve(widths...)
		h.env.Printf("%s, from %s to %s\n\n", s.title, moment.Format(r.From.Truncate(time.Second)),
			moment.Describe(r.Through.Truncate(time.Second), h.env.Now()))
	}
	for _, e := range r.Items[len(s.rows):] {
		next, event := rowOf(e), any(e.Type)
		if color := eventColors[e.Type]; color != nil {
			event = color(string(e.Type))
		}
		s.rows = append(s.rows, next)
		s.table.Row(next.time, next.revision, event, next.details)
	}
	if len(s.rows) > 0 {
		s.table.Print()
	}
}

// print prints the rest of the result.
func (h *history) print(r objectHistory) {
	if !h.stream.continues(r) {
		h.env.Notef("%s A later part of the log has changed the events above. The complete history follows.\n", terminal.Yellow("Warning:"))
		h.env.Printf("\n")
		h.stream = stream{}
	}
	switch h.printRows(r); {
	case len(r.Items) > 0:
	case r.Exists:
		h.env.Printf("It existed, and did not change in that time.\n")
	default:
		h.env.Printf("It did not exist in that time.\n")
	}
	if r.Restore != nil {
		h.env.Printf("\n")
		r.Restore.Print(h.env.Printf, "")
	}
}

func rowOf(e timeline.Entry) row {
	r := row{time: moment.Format(e.Time), revision: "-", event: e.Type, details: details(e)}
	if e.Revision > 0 {
		r.revision = fmt.Sprint(e.Revision)
	}
	if e.Uncertain {
		r.time += " ~"
	}
	return r
}

var eventColors = map[timeline.Type]func(string) terminal.Colored{
	timeline.Created: terminal.Green, timeline.Restored: terminal.Green,
	timeline.Terminating: terminal.Red, timeline.Removed: terminal.Red, timeline.Gap: terminal.Yellow,
}

func details(e timeline.Entry) string {
	var parts []string
	switch {
	case e.Type == timeline.Gap:
		parts = append(parts, fmt.Sprintf("nothing was recorded since %s (%s)", moment.Format(e.NotBefore), cmp.Or(e.Cause, "cause unknown")))
	case e.Type == timeline.Terminating:
		parts = append(parts, "got its deletionTimestamp")
	case len(e.Fields) > 0:
		parts = append(parts, catalog.List(e.Fields))
	}
	switch {
	case e.Uncertain && e.NotBefore.IsZero():
		parts = append(parts, "at some earlier time")
	case e.Uncertain:
		parts = append(parts, "at some time after "+moment.Format(e.NotBefore))
	}
	if e.RestoreJob != "" {
		parts = append(parts, "during RestoreJob "+e.RestoreJob)
	}
	return strings.Join(parts, "; ")
}
