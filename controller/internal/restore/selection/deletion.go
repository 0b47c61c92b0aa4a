package selection

import (
	"slices"
	"strings"
	"time"
)

// The steps of one deletion are at most this far apart.
const (
	// pauseInNamespace allows for a user who types one command after another.
	pauseInNamespace = time.Minute
	// pauseElsewhere allows for one tool that works through a list. Anything longer would join unrelated deletions in a busy cluster.
	pauseElsewhere = 5 * time.Second
	// maxSpan bounds each direction, because a cleanup that runs all day never pauses.
	maxSpan = 15 * time.Minute
)

// Deletion is one accident, as the change log shows it.
//
// It begins with its first step: a deletionTimestamp, Helm marking its release, or the first of a burst of deletes. It includes what these
// steps took along. All of its objects existed just before the first step, so one restore can bring them back.
type Deletion struct {
	// Revision is the state that an undelete restores unless it is given another.
	Revision int64

	of *Deleted
	// anchor is the step that the search has found. first and last are the ends of the burst around it.
	anchor, first *life
	last          instant
	members       []*life
	// earlier are the steps in the anchor's namespace that are near enough, but precede the creation of another deleted object.
	// The oldest is last.
	earlier []*life
}

// newDeletion returns nil for surroundings without an anchor.
func newDeletion(of *Deleted, s surroundings) *Deletion {
	if s.anchor == nil {
		return nil
	}
	d := &Deletion{of: of, anchor: s.anchor, first: s.anchor, last: s.anchor.lastStep()}
	steps := map[*life]bool{s.anchor: true}
	d.extendForward(s.lives, steps)
	d.extendBackward(s, steps)
	d.collectMembers(s.lives, steps)
	d.Revision = d.lastIntactRevision(s.lives)
	return d
}

func (d *Deletion) sharesNamespace(l *life) bool {
	return l.home() != "" && l.home() == d.anchor.home()
}

func (d *Deletion) longestPause(l *life) time.Duration {
	if d.sharesNamespace(l) {
		return pauseInNamespace
	}
	return pauseElsewhere
}

// extendForward adds the steps that follow the anchor.
func (d *Deletion) extendForward(all []*life, steps map[*life]bool) {
	start := d.anchor.began
	for _, l := range all {
		follows := l.began.revision >= start.revision && l.began.time.Sub(start.time) <= maxSpan
		existed := l.created < start.revision
		if !follows || !existed || !l.deliberate() || l.began.time.Sub(d.last.time) > d.longestPause(l) {
			continue
		}
		d.addStep(l, steps)
	}
}

func (d *Deletion) addStep(l *life, steps map[*life]bool) {
	steps[l] = true
	if l.began.revision < d.first.began.revision {
		d.first = l
	}
	if step := l.lastStep(); step.revision > d.last.revision {
		d.last = step
	}
}

// extendBackward adds the steps that precede the anchor. It does not go back to before the creation of an object that was deleted too,
// because no moment would have all of them. Helm's mark is exempt, since the hooks of an uninstall create and delete their own objects.
func (d *Deletion) extendBackward(s surroundings, steps map[*life]bool) {
	var newest int64
	require := func(l *life) {
		if !l.successor {
			newest = max(newest, l.created)
		}
	}
	for _, l := range s.lives {
		isContent := steps[l.withNamespace] && !l.automatic && l.created < d.anchor.began.revision
		if steps[l] || isContent {
			require(l)
		}
	}
	for _, l := range slices.Backward(s.lives) {
		precedes := l.began.revision < d.first.began.revision && d.anchor.began.time.Sub(l.began.time) <= maxSpan
		isNear := d.first.began.time.Sub(l.lastStep().time) <= d.longestPause(l)
		allExisted := l.uninstalled || l.began.revision > newest
		if !precedes || !isNear || !l.deliberate() || l.began.revision <= s.created {
			continue
		}
		if allExisted {
			d.addStep(l, steps)
			require(l)
		} else if d.sharesNamespace(l) {
			d.earlier = append(d.earlier, l)
		}
	}
}

// collectMembers adds to the steps what they took along, and what else was deleted meanwhile in their namespaces or by their Helm release.
func (d *Deletion) collectMembers(all []*life, steps map[*life]bool) {
	homes := map[string]bool{}
	definitionsDeleted := map[string]bool{}
	groupsDeleted := map[string]bool{}
	var releases []*life
	for l := range steps {
		homes[l.home()] = l.home() != ""
		if l.Resource == definitions {
			definitionsDeleted[l.name] = true
			groupsDeleted[groupIn(l.name)] = true
		}
		if l.uninstalled {
			releases = append(releases, l)
		}
	}
	d.members = []*life{d.anchor}
	for _, l := range all {
		existed := l.created < d.first.began.revision && l.began.revision >= d.first.began.revision
		// The API server registers the versions of a CRD again.
		servesDefinition := l.Resource == apiServices && groupsDeleted[groupIn(l.name)]
		if l == d.anchor || !existed || l.unwanted || servesDefinition {
			continue
		}
		meanwhile := l.withNamespace == nil && l.began.time.Sub(d.last.time) <= pauseElsewhere
		takenAlong := homes[l.home()] || definitionsDeleted[l.Resource] || duringUninstall(l, releases)
		belongs := meanwhile && takenAlong
		if steps[l] || steps[l.withNamespace] || belongs {
			d.members = append(d.members, l)
		}
	}
}

// groupIn returns the API group in the name of a CRD or an APIService.
func groupIn(name string) string {
	_, group, _ := strings.Cut(name, ".")
	return group
}

func duringUninstall(l *life, releases []*life) bool {
	return l.deliberate() && slices.ContainsFunc(releases, func(release *life) bool {
		return l.began.revision > release.began.revision && l.began.revision < release.lastStep().revision
	})
}

// lastIntactRevision returns the revision before the anchor. For a Namespace, it goes further back while an object in it has a
// deletionTimestamp, because that object would be deleted again. It stops where it would lose an object that was created later.
func (d *Deletion) lastIntactRevision(all []*life) int64 {
	revision := d.anchor.began.revision - 1
	if !d.of.is(d.anchor.ref) || !d.anchor.isNamespace() {
		return revision
	}
	var newest int64
	for _, l := range all {
		if l.withNamespace == d.anchor && !l.automatic && l.created <= revision {
			newest = max(newest, l.created)
		}
	}
	for _, l := range slices.Backward(d.members) {
		terminating := l.began.revision <= revision && l.remainsAt(revision) && !l.uninstalled
		if terminating && l.deliberate() && l.Namespace == d.anchor.name && l.began.revision > newest {
			revision = l.began.revision - 1
		}
	}
	return revision
}
