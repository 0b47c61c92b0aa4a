package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// historyRun is one run of the command history. It first reads the change log, window by window. A window is a period
// in which every change was recorded. The command then downloads only as many bases as it needs to fill the gaps
// between the windows.
type historyRun struct {
	session
	// since is the value of --since, or zero.
	since time.Time

	// windows are the windows to read, oldest first. Each is read from its first base. They have the same indexes as in
	// the recorder.
	windows  []changelogstate.Window
	recorder *timeline.Recorder
	// namedControlPlanes are the control planes that the bases list, those of the newest window first.
	namedControlPlanes backupstrategy.ControlPlanes
	// endUnverified means that the last window was read without the log's head, which is the controller's record of
	// where the log ends.
	endUnverified bool
	// inBase has the matching objects in the base of each window, once that base has been read.
	inBase map[int]map[catalog.Object]bool
	// restoresOf is the object for which findRestores last filled recorder.Restores.
	restoresOf catalog.Object

	// lastReader reads the last window, and logEnd is where that window ends. findLogEnd sets them in advance, so that
	// rows can be printed early. They stay empty with -o, or if findLogEnd fails.
	lastReader *source.Reader
	logEnd     changelog.Point
	printed    printedTable
}

// newestBaseUpTo returns the name of the window's newest base at or before a revision. If there is none, it returns the
// name of the first base.
func newestBaseUpTo(window changelogstate.Window, revision int64) string {
	name := window.Bases[0].Backup
	for _, base := range window.Bases {
		if base.Revision <= revision {
			name = base.Backup
		}
	}
	return name
}

// findWindows returns the windows that are needed for the time from --since on. Each starts at its last base before
// that time, so that no more of the log is read than necessary.
func (h *historyRun) findWindows(ctx context.Context) ([]changelogstate.Window, error) {
	bases, err := h.findBases(ctx)
	if err != nil {
		return nil, err
	}
	var unknownLogEnd time.Time
	all := changelogstate.Windows(bases, unknownLogEnd)
	if len(all) == 0 {
		return nil, h.log.NoLog()
	}

	var needed []changelogstate.Window
	for i, window := range all {
		endedEarlier := !window.End.IsZero() && window.End.Before(h.since)
		// If --since is in a gap, the window before that gap is needed to see what has changed in it.
		sinceIsInGap := i+1 < len(all) && all[i+1].Start.After(h.since)
		if endedEarlier && !sinceIsInGap {
			continue
		}
		// The first base is not needed if the second one also starts at or before --since.
		for len(window.Bases) > 1 && !window.Bases[1].Start.After(h.since) {
			window.Bases = window.Bases[1:]
		}
		needed = append(needed, window)
	}
	if len(needed) == 0 {
		return nil, command.Errorf(command.ExitNotFound,
			"the change log ends at %s, before --since", text.ExactTime(all[len(all)-1].End))
	}
	return needed, nil
}

// findBases returns the bases that the controller has recorded. It adds the imported Backups that have a signed base
// record in the bucket.
func (h *historyRun) findBases(ctx context.Context) ([]changelogstate.Base, error) {
	bases := h.log.Recorded()
	for _, backup := range h.log.Imported() {
		reader, err := h.log.From(ctx, backup)
		if errors.Is(err, changelog.ErrNoLog) {
			continue
		}
		if err != nil {
			return nil, err
		}
		bases = append(bases, changelogstate.Base{
			Backup:   backup.Name,
			LogID:    reader.Base().LogID,
			Revision: reader.Base().Revision,
			Start:    reader.Base().TakenBy,
		})
	}
	return bases, nil
}

// readLogs reads all needed windows into a new recorder.
func (h *historyRun) readLogs(ctx context.Context, query catalog.Query) error {
	windows, err := h.findWindows(ctx)
	if err != nil {
		return err
	}
	h.windows = windows
	h.recorder = timeline.NewRecorder(query)
	h.inBase = map[int]map[catalog.Object]bool{}

	for _, window := range h.windows {
		newestBase := h.log.Backup(window.Bases[len(window.Bases)-1].Backup)
		h.namedControlPlanes = slices.Concat(h.log.ControlPlanes(ctx, newestBase), h.namedControlPlanes)
	}
	if h.output == "" {
		h.findLogEnd(ctx)
	}

	for i := range h.windows {
		if err := h.readWindow(ctx, i, query); err != nil {
			return h.withSkipAdvice(err, i)
		}
	}
	return nil
}

// withSkipAdvice extends the error from reading a window with the --since that skips it. The last window cannot be
// skipped.
func (h *historyRun) withSkipAdvice(err error, index int) error {
	if index == len(h.windows)-1 {
		return err
	}
	return fmt.Errorf("%w\nTo skip this part of the log, add --since %s", err, text.ExactTime(h.windows[index+1].Start))
}

// firstBase returns the Backup from which a window is read.
func (h *historyRun) firstBase(window changelogstate.Window) *backupsv1alpha1.Backup {
	return h.log.Backup(window.Bases[0].Backup)
}

// findLogEnd finds the end of the last window in advance, because the first line of the output names it. If that fails,
// no row is printed early, and readWindow reports the error.
func (h *historyRun) findLogEnd(ctx context.Context) {
	window := h.windows[len(h.windows)-1]
	reader, err := h.log.From(ctx, h.firstBase(window))
	if err != nil {
		return
	}

	if changelogstate.Interrupted(window.Cause) {
		h.lastReader = reader
		h.logEnd = interruptionPoint(window, reader)
		return
	}
	end, err := reader.End(ctx)
	if err != nil {
		return
	}
	h.lastReader = reader
	h.logEnd = end
}

// interruptionPoint returns the end of an interrupted window. The next part of the log is missing, or has failed its
// audit. The log itself continues, so reading must stop at this point.
func interruptionPoint(window changelogstate.Window, reader *source.Reader) changelog.Point {
	return changelog.Point{Revision: max(window.EndRevision, reader.Base().Revision), Time: window.End}
}

// openWindow returns the reader of a window, and the window's end. The end is zero if it is not known in advance.
func (h *historyRun) openWindow(ctx context.Context, index int) (*source.Reader, changelog.Point, error) {
	isLast := index == len(h.windows)-1
	if isLast && h.lastReader != nil {
		return h.lastReader, h.logEnd, nil
	}

	window := h.windows[index]
	reader, err := h.log.From(ctx, h.firstBase(window))
	if err != nil {
		return nil, changelog.Point{}, err
	}
	if changelogstate.Interrupted(window.Cause) {
		return reader, interruptionPoint(window, reader), nil
	}
	return reader, changelog.Point{}, nil
}

// readWindow reads a window into the recorder, and prints the rows that are already certain.
func (h *historyRun) readWindow(ctx context.Context, index int, query catalog.Query) error {
	reader, knownEnd, err := h.openWindow(ctx, index)
	if err != nil {
		return err
	}
	endIsKnown := knownEnd.Revision != 0
	target := changelog.Target{Revision: knownEnd.Revision, Latest: !endIsKnown}

	h.recorder.Begin(reader.Base().TakenBy)
	end, err := reader.Read(ctx, target, func(revision changelog.Revision) error {
		if h.recorder.Add(revision) {
			h.printed.pendingChanges++
		}
		return cmp.Or(ctx.Err(), h.printEarly(ctx, query))
	})

	// A read up to a revision returns the time of the last change, and not the time at which the window ends.
	if endIsKnown {
		end.Time = knownEnd.Time
		end.EndUnverified = knownEnd.EndUnverified
	}
	h.recorder.End(end, h.windows[index].Cause)
	h.endUnverified = end.EndUnverified
	return err
}
