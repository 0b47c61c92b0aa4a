package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
)

// history is one run of the command.
type history struct {
	selection
	since time.Time

	spans         []logstate.Window // the recorder's windows, each from the base at which reading starts
	recorder      *timeline.Recorder
	known         []backupstrategy.ManifestControlPlane
	endUnverified bool
	inBase        map[int]map[catalog.Object]bool // by window, once its base has been read
	restoresOf    catalog.Object                  // the object whose RestoreJobs the recorder has

	// last reads the last window, and end is where that ends. They are known in advance only if rows are printed while the log is read.
	last   *source.Reader
	end    changelog.Point
	stream stream
}

// baseOf returns the newest base that does not have more than a revision.
func baseOf(s logstate.Window, revision int64) string {
	name := s.Bases[0].Backup
	for _, b := range s.Bases {
		if b.Revision <= revision {
			name = b.Backup
		}
	}
	return name
}

// findSpans returns the windows that reach into the time asked for. Imported Backups add theirs from the signed base records.
func (h *history) findSpans(ctx context.Context) (spans []logstate.Window, err error) {
	recorded := h.log.Recorded()
	for _, b := range h.log.Imported() {
		reader, err := h.log.From(ctx, b)
		if errors.Is(err, changelog.ErrNoLog) {
			continue
		} else if err != nil {
			return nil, err
		}
		recorded = append(recorded,
			logstate.Base{Backup: b.Name, LogID: reader.Base.LogID, Revision: reader.Base.Revision, Start: reader.Base.TakenBy})
	}
	windows := logstate.Windows(recorded, time.Time{})
	if len(windows) == 0 {
		return nil, h.log.NoLog()
	}
	for i, w := range windows {
		if !w.End.IsZero() && w.End.Before(h.since) && (i == len(windows)-1 || !windows[i+1].Start.After(h.since)) {
			continue // the window before a gap is needed to see what happened in it
		}
		for len(w.Bases) > 1 && !w.Bases[1].Start.After(h.since) {
			w.Bases = w.Bases[1:]
		}
		spans = append(spans, w)
	}
	if len(spans) == 0 {
		return nil, command.Errorf(command.ExitFailed, "the change log ends at %s, before --since", moment.Format(windows[len(windows)-1].End))
	}
	return spans, nil
}

func (h *history) readLogs(ctx context.Context, q catalog.Query) (err error) {
	if h.spans, err = h.findSpans(ctx); err != nil {
		return err
	}
	h.recorder, h.inBase = timeline.NewRecorder(q), map[int]map[catalog.Object]bool{}
	for _, s := range h.spans {
		h.known = slices.Concat(h.log.ControlPlanes(ctx, h.log.Backup(s.Bases[len(s.Bases)-1].Backup)), h.known)
	}
	if h.output == "" {
		h.findEnd(ctx)
	}
	for i := range h.spans {
		if err := h.readLog(ctx, i, q); err != nil && i+1 < len(h.spans) {
			return fmt.Errorf("%w\nTo skip this part of the log, add --since %s", err, moment.Format(h.spans[i+1].Start))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// findEnd finds the end of the last window, which the first line names. If that fails, nothing is printed early, and readLog reports why.
func (h *history) findEnd(ctx context.Context) {
	s := h.spans[len(h.spans)-1]
	reader, err := h.log.From(ctx, h.log.Backup(s.Bases[0].Backup))
	if err != nil {
		return
	}
	if logstate.Interrupted(s.Cause) {
		h.last, h.end = reader, interruption(s, reader)
	} else if end, err := reader.End(ctx); err == nil {
		h.last, h.end = reader, end
	}
}

// interruption returns the end of a window after which a part of the log is missing or failed its audit.
func interruption(s logstate.Window, reader *source.Reader) changelog.Point {
	return changelog.Point{Revision: max(s.EndRevision, reader.Base.Revision), Time: s.End}
}

// readLog reads a window to its end.
func (h *history) readLog(ctx context.Context, window int, q catalog.Query) (err error) {
	s, reader, known := h.spans[window], h.last, h.end
	if reader == nil || window < len(h.spans)-1 {
		if reader, err = h.log.From(ctx, h.log.Backup(s.Bases[0].Backup)); err != nil {
			return err
		}
		if known = (changelog.Point{}); logstate.Interrupted(s.Cause) {
			known = interruption(s, reader)
		}
	}
	target := changelog.Target{Revision: known.Revision, Latest: known.Revision == 0}
	h.recorder.Begin(reader.Base.TakenBy)
	end, err := reader.Read(ctx, target, func(r changelog.Revision) error {
		if h.recorder.Add(r) {
			h.stream.pending++
		}
		return cmp.Or(ctx.Err(), h.printEarly(ctx, q))
	})
	if !target.Latest {
		end.Time, end.EndUnverified = known.Time, known.EndUnverified
	}
	h.recorder.End(end, s.Cause)
	h.endUnverified = end.EndUnverified
	return err
}

// controlPlanes has those that the bases name, and those in which the object may be.
func (h *history) controlPlanes() *catalog.Catalog {
	var prefixes []string
	for o := range h.recorder.Written() {
		prefixes = append(prefixes, o.Prefix)
	}
	for _, objects := range h.inBase {
		for o := range objects {
			prefixes = append(prefixes, o.Prefix)
		}
	}
	return catalog.WithoutSnapshot(h.known, prefixes)
}

func (h *history) controlPlaneAt(prefix string) catalog.ControlPlane {
	return h.controlPlanes().At(prefix)
}

// find returns the object that the query means, and reads the bases that its history needs. Those are the ones after its last write,
// from the newest back to the first that agrees with the log: only a gap can hide a creation or a removal.
func (h *history) find(ctx context.Context, q catalog.Query) (catalog.Object, error) {
	if c := h.controlPlanes(); len(h.known) > 0 && !strings.HasPrefix(h.controlPlane, "/") && len(c.Matching(h.controlPlane)) == 0 {
		_, err := c.Select(h.controlPlane) // a misspelled name must not cost downloads
		return catalog.Object{}, err
	}
	for window := len(h.spans) - 1; ; window-- {
		found := h.candidates(q)
		switch {
		case len(found) > 1:
			return catalog.Object{}, h.ambiguous(q, found)
		case len(found) == 1 && h.settled(found[0], window):
			return found[0], h.traceDeletion(ctx, found[0], window, q)
		case window < 0:
			return catalog.Object{}, h.notFound(q)
		}
		var err error
		if q, err = h.readBase(ctx, window, q); err != nil {
			return catalog.Object{}, err
		}
	}
}

// notFound names the objects that an unknown type may mean, such as the short name of a CRD that is newer than the bases.
func (h *history) notFound(q catalog.Query) error {
	t := q.Terms[0]
	var others []string
	for o := range h.recorder.Written() {
		if t.Resource == "" && o.Name == t.Name && o.Resource != "namespaces" {
			others = append(others, o.Resource+"/"+o.Name)
		}
	}
	if slices.Sort(others); len(others) > 0 {
		return command.Errorf(command.ExitNotFound, "no base has the type %q, and a short name works only if a base has its CRD. "+
			"The change log has: %s", t.Type, catalog.List(slices.Compact(others)))
	}
	return notFound(q, catalog.Term{Resource: cmp.Or(t.Resource, t.Type), Name: t.Name},
		"the change log or its bases since "+moment.Format(h.recorder.Windows[0].Start))
}

// traceDeletion reads further bases, from a window backwards, while the state before a deletion is unknown: it may have begun in a gap.
func (h *history) traceDeletion(ctx context.Context, o catalog.Object, window int, q catalog.Query) error {
	for ; window >= 0; window-- {
		if !needsTracing(h.recorder.History(o)) {
			break
		}
		if h.recorder.Knows(o, window) {
			continue
		}
		if _, err := h.readBase(ctx, window, q); err != nil {
			return err
		}
		h.recordAbsence(o)
	}
	return nil
}

func needsTracing(found timeline.History) bool {
	return found.Deletion != nil && found.Deletion.Before == nil && !found.Opaque
}

// recordAbsence records which of the bases that were read lack an object.
func (h *history) recordAbsence(o catalog.Object) {
	for window, objects := range h.inBase {
		if !objects[o] {
			h.recorder.InBase(window, o, 0, nil)
		}
	}
}

// settled reports whether the bases after a window complete the object's history.
func (h *history) settled(o catalog.Object, window int) bool {
	h.recordAbsence(o)
	last, exists := h.recorder.LastWrite(o)
	objects, read := h.inBase[window+1]
	return window <= last || read && objects[o] == (exists || last < 0)
}

// candidates returns the objects that the query may mean, among those that were written or found in a base.
func (h *history) candidates(q catalog.Query) (found []catalog.Object) {
	kinds := h.recorder.Written()
	for _, objects := range h.inBase {
		for o := range objects {
			if _, written := kinds[o]; !written {
				kinds[o] = ""
			}
		}
	}
	t, selected := q.Terms[0], h.controlPlanes().Matching(h.controlPlane)
	for o, kind := range kinds {
		isType := o.Resource == t.Resource || t.Resource == "" && namesResource(t.Type, o.Resource, kind)
		if isType && o.Name == t.Name && slices.ContainsFunc(selected, func(p catalog.ControlPlane) bool { return p.Prefix == o.Prefix }) {
			found = append(found, o)
		}
	}
	return found
}

// namesResource reports whether a word is the plural or the kind of a custom resource. Short names need the CRD, which is in the base.
func namesResource(word, resource, kind string) bool {
	name, qualifier, _ := strings.Cut(strings.ToLower(word), ".")
	plural, group, custom := strings.Cut(resource, ".")
	return custom && (name == plural || strings.EqualFold(name, kind)) && (qualifier == "" || strings.HasPrefix(group+".", qualifier+"."))
}

func (h *history) ambiguous(q catalog.Query, found []catalog.Object) error {
	var choices []string
	for _, o := range found {
		p := h.controlPlaneAt(o.Prefix)
		if len(h.controlPlanes().Matching(p.Name)) > 1 { // it was recreated with another prefix
			p.Name = ""
		}
		choice := fmt.Sprintf("%s/%s --control-plane %s", o.Resource, o.Name, p)
		if o.Namespace != "" {
			choice += " -N " + o.Namespace
		}
		choices = append(choices, choice)
	}
	slices.Sort(choices)
	return command.Errorf(command.ExitUsage, "several objects are named %q. Select one of: %s", q.Terms[0].Name, catalog.List(choices))
}

// readBase records the objects in the base of a window. It returns the query with its type resolved, if the base knows that type.
func (h *history) readBase(ctx context.Context, window int, q catalog.Query) (catalog.Query, error) {
	base := h.log.Backup(h.spans[window].Bases[0].Backup)
	snapshot, err := h.log.Download(ctx, base)
	if err != nil {
		return q, err
	}
	c, err := h.read(ctx, snapshot, base.Name, q)
	if err != nil {
		return q, err
	}
	defer func() { _ = c.Close() }()
	if resolved, err := q.Resolve(c.ControlPlanes...); err == nil {
		q = resolved
	} else if command.ExitCode(err) != command.ExitNotFound {
		return q, err
	}
	h.inBase[window] = map[catalog.Object]bool{}
	for _, p := range c.ControlPlanes {
		for e, err := range p.Objects(ctx, q) {
			if err != nil {
				return q, err
			}
			value, err := e.Value()
			if err != nil {
				return q, err
			}
			o := catalog.Object{Prefix: p.Prefix, Ref: catalog.RefOf(e.Key)}
			h.inBase[window][o] = true
			h.recorder.InBase(window, o, e.Revision, value)
		}
	}
	return q, nil
}
