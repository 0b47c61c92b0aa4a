package objects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/timeline"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// findObject returns the object that the query means, and reads the bases that its history needs.
//
// A window is a period in which the log recorded every change. It starts at a base. Only a gap between windows can hide
// a creation or a removal. findObject therefore reads the bases after the object's last write, from the newest
// backwards, until one agrees with the log.
func (h *historyRun) findObject(ctx context.Context, query catalog.Query) (catalog.Object, error) {
	if err := h.checkControlPlaneName(); err != nil {
		return catalog.Object{}, err
	}

	// nextWindow is the newest window whose base has not been read. It is -1 once all have been read.
	for nextWindow := len(h.windows) - 1; ; nextWindow-- {
		found := h.candidates(query)
		if len(found) > 1 {
			return catalog.Object{}, h.ambiguousError(query, found)
		}
		if len(found) == 1 {
			object := found[0]
			h.recordAbsence(object)
			if h.hasReadEnoughBases(object, nextWindow) {
				return object, h.traceDeletion(ctx, object, nextWindow, query)
			}
		}
		if nextWindow < 0 {
			return catalog.Object{}, h.objectNotFoundError(query)
		}

		resolved, err := h.readBase(ctx, nextWindow, query)
		if err != nil {
			return catalog.Object{}, err
		}
		query = resolved
	}
}

// checkControlPlaneName refuses a name in --control-plane that matches no control plane, so that a misspelled name does
// not cost the download of every base. It does not check a prefix. It checks nothing if the bases list no names.
func (h *historyRun) checkControlPlaneName() error {
	isPrefix := strings.HasPrefix(h.controlPlane, "/")
	if isPrefix || len(h.namedControlPlanes) == 0 {
		return nil
	}
	controlPlanes := h.controlPlanes()
	if len(controlPlanes.Matching(h.controlPlane)) > 0 {
		return nil
	}
	_, err := controlPlanes.Select(h.controlPlane)
	return err
}

// controlPlanes returns a catalog of the control planes known so far. It has those that the bases list by name, and a
// nameless one for any other prefix at which an object was seen.
func (h *historyRun) controlPlanes() *catalog.Catalog {
	var prefixes []string
	for object := range h.recorder.Written() {
		prefixes = append(prefixes, object.Prefix)
	}
	for _, objects := range h.inBase {
		for object := range objects {
			prefixes = append(prefixes, object.Prefix)
		}
	}
	return catalog.WithoutSnapshot(h.namedControlPlanes, prefixes)
}

func (h *historyRun) controlPlaneAt(prefix string) catalog.ControlPlane {
	return h.controlPlanes().At(prefix)
}

// containsPrefix reports whether one of the control planes is at a prefix.
func containsPrefix(controlPlanes []catalog.ControlPlane, prefix string) bool {
	return slices.ContainsFunc(controlPlanes, func(p catalog.ControlPlane) bool { return p.Prefix == prefix })
}

// candidates returns the objects that the query may mean, among those that were written or were found in a base.
func (h *historyRun) candidates(query catalog.Query) []catalog.Object {
	kindOf := h.recorder.Written()
	for _, objects := range h.inBase {
		for object := range objects {
			if _, written := kindOf[object]; !written {
				kindOf[object] = ""
			}
		}
	}

	term := query.Terms[0]
	selected := h.controlPlanes().Matching(h.controlPlane)
	var found []catalog.Object
	for object, kind := range kindOf {
		if object.Name != term.Name || !containsPrefix(selected, object.Prefix) {
			continue
		}
		if hasType(object, kind, term) {
			found = append(found, object)
		}
	}
	return found
}

// hasType reports whether an object is of the type that a term asks for. The object's kind is empty if it is unknown.
func hasType(object catalog.Object, kind string, term catalog.Term) bool {
	if object.Resource == term.Resource {
		return true
	}
	unresolved := term.Resource == ""
	return unresolved && namesCustomResource(term.Type, object.Resource, kind)
}

// namesCustomResource reports whether a word is the plural or the kind of a custom resource. The word may end in the
// resource's group, or in the first parts of that group. A short name is not recognized, because only a base has the
// CRD that defines it.
func namesCustomResource(word, resource, kind string) bool {
	plural, group, isCustom := strings.Cut(resource, ".")
	if !isCustom {
		return false
	}
	name, qualifier, _ := strings.Cut(strings.ToLower(word), ".")
	nameMatches := name == plural || strings.EqualFold(name, kind)
	groupMatches := qualifier == "" || strings.HasPrefix(group+".", qualifier+".")
	return nameMatches && groupMatches
}

// hasReadEnoughBases reports whether the bases that have been read complete an object's history. So far, the bases of
// the windows after nextWindow have been read.
func (h *historyRun) hasReadEnoughBases(object catalog.Object, nextWindow int) bool {
	lastWritten, existsAfterWrite := h.recorder.LastWrite(object)
	readAllAfterLastWrite := nextWindow <= lastWritten
	if readAllAfterLastWrite {
		return true
	}

	inOldestBase, anyBaseWasRead := h.inBase[nextWindow+1]
	if !anyBaseWasRead {
		return false
	}
	// For an object without writes, the search ends at the newest base that has the object.
	neverWritten := lastWritten < 0
	expectedInBase := existsAfterWrite || neverWritten
	return inOldestBase[object] == expectedInBase
}

// recordAbsence tells the recorder which of the bases that were read lack an object.
func (h *historyRun) recordAbsence(object catalog.Object) {
	for window, objects := range h.inBase {
		if !objects[object] {
			h.recorder.NotInBase(window, object)
		}
	}
}

// traceDeletion reads further bases, from fromWindow backwards, while the state before the object's deletion is
// unknown. The deletion may have begun in a gap.
func (h *historyRun) traceDeletion(
	ctx context.Context, object catalog.Object, fromWindow int, query catalog.Query,
) error {
	for window := fromWindow; window >= 0; window-- {
		if !needsTracing(h.recorder.History(object)) {
			break
		}
		if h.recorder.Knows(object, window) {
			continue
		}
		if _, err := h.readBase(ctx, window, query); err != nil {
			return err
		}
		h.recordAbsence(object)
	}
	return nil
}

// needsTracing reports whether an earlier base could show the state before a deletion. No base helps if the object's
// values cannot be decoded.
func needsTracing(history timeline.History) bool {
	if history.Deletion == nil || history.Opaque {
		return false
	}
	return history.Deletion.Before == nil
}

// readBase downloads the base of a window, and records the objects in it that the query selects. If the base knows the
// query's type, the returned query has that type resolved.
func (h *historyRun) readBase(ctx context.Context, window int, query catalog.Query) (catalog.Query, error) {
	base := h.firstBase(h.windows[window])
	snapshot, err := h.log.Download(ctx, base)
	if err != nil {
		return query, err
	}
	contents, err := h.readCatalog(ctx, snapshot, base.Name, query)
	if err != nil {
		return query, err
	}
	defer func() { _ = contents.Close() }()

	// A type that this base lacks is no error, because its CRD may be in another base or only in the log.
	resolved, err := query.Resolve(contents.ControlPlanes...)
	if err == nil {
		query = resolved
	} else if command.ExitCode(err) != command.ExitNotFound {
		return query, err
	}

	h.inBase[window] = map[catalog.Object]bool{}
	for _, controlPlane := range contents.ControlPlanes {
		for entry, err := range controlPlane.Objects(ctx, query) {
			if err != nil {
				return query, err
			}
			value, err := entry.Value()
			if err != nil {
				return query, err
			}
			object := catalog.Object{Prefix: controlPlane.Prefix, Ref: catalog.RefOf(entry.Key)}
			h.inBase[window][object] = true
			h.recorder.InBase(window, object, entry.Revision, value)
		}
	}
	return query, nil
}

// ambiguousError lists the arguments that select each of several objects with the same name.
func (h *historyRun) ambiguousError(query catalog.Query, found []catalog.Object) error {
	var choices []string
	for _, object := range found {
		controlPlane := h.controlPlaneAt(object.Prefix)
		// If a control plane was recreated with another prefix, only the prefix tells the two apart.
		nameIsAmbiguous := len(h.controlPlanes().Matching(controlPlane.Name)) > 1
		if nameIsAmbiguous {
			controlPlane.Name = ""
		}

		choice := fmt.Sprintf("%s/%s --control-plane %s", object.Resource, object.Name, controlPlane)
		if object.Namespace != "" {
			choice += " -N " + object.Namespace
		}
		choices = append(choices, choice)
	}
	slices.Sort(choices)
	return command.Errorf(command.ExitUsage,
		"several objects are named %q. Select one of: %s", query.Terms[0].Name, catalog.List(choices))
}

// objectNotFoundError returns the error for a query that has found nothing. If the query's type is unknown, the error
// lists the objects that the user may have meant. The type may be the short name of a CRD that is newer than the bases.
func (h *historyRun) objectNotFoundError(query catalog.Query) error {
	term := query.Terms[0]
	if term.Resource == "" {
		if namesakes := h.writtenObjectsNamed(term.Name); len(namesakes) > 0 {
			return command.Errorf(command.ExitNotFound,
				"no base has the type %q, and a short name works only if a base has its CRD. The change log has: %s",
				term.Type, catalog.List(namesakes))
		}
	}

	where := "the change log or its bases since " + text.ExactTime(h.recorder.Windows[0].Start)
	return notFoundError(query, catalog.Term{Resource: cmp.Or(term.Resource, term.Type), Name: term.Name}, where)
}

// writtenObjectsNamed looks for a name among the objects that the log has changed. It returns a sorted list of
// RESOURCE/NAME. It leaves out Namespaces, which the recorder collects for every query.
func (h *historyRun) writtenObjectsNamed(name string) []string {
	var named []string
	for object := range h.recorder.Written() {
		if object.Name == name && object.Resource != "namespaces" {
			named = append(named, object.Resource+"/"+object.Name)
		}
	}
	slices.Sort(named)
	return slices.Compact(named)
}
