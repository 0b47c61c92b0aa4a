package undelete

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// The steps of one deletion are at most this far apart. The anchor is the step that the search through the change log
// has found, and the other steps are collected around it.
const (
	// pauseInNamespace applies within the anchor's namespace. It allows for a user who types one command after another.
	pauseInNamespace = time.Minute
	// pauseElsewhere allows for one tool that works through a list. A longer pause would join unrelated deletions in a
	// busy cluster.
	pauseElsewhere = 5 * time.Second
	// maxSpan limits the time between the anchor and any other step, because a cleanup that runs all day never pauses.
	maxSpan = 15 * time.Minute
)

// Deletion is one accident, as the change log shows it.
//
// A step is something that a user or a tool has asked for: an object gets a deletionTimestamp or is removed, or Helm
// marks a release as uninstalling. A Deletion is a burst of such steps, together with the objects that were deleted as
// a result. All of its objects existed just before the first step, so one restore can bring them back.
type Deletion struct {
	// Revision is the state that an undelete restores, unless the user chooses another recovery target.
	Revision int64

	// target is the object of the undelete.
	target *Search
	// anchor is the step that the search through the change log has found. The burst is built around it.
	anchor *lifetime
	// first is the earliest step of the burst, and end is the moment of its latest step.
	first *lifetime
	end   instant
	// members are the objects of the steps, and the objects that were deleted as a result. The anchor comes first. The
	// others follow in the order in which their deletions began.
	members []*lifetime
	// cutOff are steps in the anchor's namespace that happened just before the burst. They cannot join it, because a
	// member was created after them. They are ordered from the newest to the oldest.
	cutOff []*lifetime
	// bringsBackNewerObjects is true if the undelete brings back objects that did not exist before the first step.
	bringsBackNewerObjects bool
}

// newDeletion builds the Deletion around an anchor. It returns nil if the surroundings have no anchor.
func newDeletion(target *Search, around surroundings) *Deletion {
	if around.anchor == nil {
		return nil
	}

	d := &Deletion{
		target: target,
		anchor: around.anchor,
		first:  around.anchor,
		end:    around.anchor.lastStep(),
	}
	steps := map[*lifetime]bool{around.anchor: true}
	d.extendForward(around.lifetimes, steps)
	d.extendBackward(around, steps)
	d.collectMembers(around.lifetimes, steps)
	d.Revision = d.lastIntactRevision(around.lifetimes)
	d.bringsBackNewerObjects = slices.ContainsFunc(around.lifetimes, d.bringsBackAsNewer)
	return d
}

// FoundAt returns the time of the step around which the deletion is built.
func (d *Deletion) FoundAt() time.Time {
	return d.anchor.deletionBegan.time
}

// Reach returns the part of the change log that can have steps of this deletion.
func (d *Deletion) Reach() (from, to time.Time) {
	return d.FoundAt().Add(-maxSpan), d.FoundAt().Add(maxSpan)
}

// IsReachableFrom reports whether a base of the change log can serve the undelete, and each restore that it suggests.
// baseStart is the earliest recovery time of the base. That time is known only once the snapshot is complete, so a step
// can come after baseRevision, and still precede baseStart.
func (d *Deletion) IsReachableFrom(baseRevision int64, baseStart time.Time) bool {
	oldestStep := d.first.deletionBegan
	for _, l := range d.lostEarlier() {
		if l.deletionBegan.revision < oldestStep.revision {
			oldestStep = l.deletionBegan
		}
	}
	return oldestStep.revision > baseRevision && oldestStep.time.After(baseStart)
}

// inAnchorNamespace reports whether an object belongs to the same namespace as the anchor.
func (d *Deletion) inAnchorNamespace(l *lifetime) bool {
	namespace := l.HomeNamespace()
	return namespace != "" && namespace == d.anchor.HomeNamespace()
}

// longestPause returns how far a step may be from the burst, and still belong to it.
func (d *Deletion) longestPause(l *lifetime) time.Duration {
	if d.inAnchorNamespace(l) {
		return pauseInNamespace
	}
	return pauseElsewhere
}

// addStep adds a step to the set, and widens the burst to include it.
func (d *Deletion) addStep(l *lifetime, steps map[*lifetime]bool) {
	steps[l] = true
	if l.deletionBegan.revision < d.first.deletionBegan.revision {
		d.first = l
	}
	if step := l.lastStep(); step.revision > d.end.revision {
		d.end = step
	}
}

// extendForward adds the steps that follow the anchor.
func (d *Deletion) extendForward(all []*lifetime, steps map[*lifetime]bool) {
	anchorBegan := d.anchor.deletionBegan
	for _, l := range all {
		began := l.deletionBegan
		followsAnchor := began.revision >= anchorBegan.revision && began.time.Sub(anchorBegan.time) <= maxSpan
		if !followsAnchor || !l.deliberate() {
			continue
		}

		existedBeforeAnchor := l.createdRevision < anchorBegan.revision
		nearBurst := began.time.Sub(d.end.time) <= d.longestPause(l)
		if existedBeforeAnchor && nearBurst {
			d.addStep(l, steps)
		}
	}
}

// extendBackward adds the steps that precede the anchor.
//
// One revision must have all objects of the burst. So a step cannot join if one of those objects was created after it.
// The start of a Helm uninstall joins anyway, because the hooks of an uninstall create and delete their own objects.
func (d *Deletion) extendBackward(around surroundings, steps map[*lifetime]bool) {
	anchorBegan := d.anchor.deletionBegan
	newestCreation := d.newestCreation(around.lifetimes, steps)

	for _, l := range slices.Backward(around.lifetimes) {
		began := l.deletionBegan
		burstBegan := d.first.deletionBegan
		precedesBurst := began.revision < burstBegan.revision && anchorBegan.time.Sub(began.time) <= maxSpan
		if !precedesBurst || !l.deliberate() {
			continue
		}

		nearBurst := burstBegan.time.Sub(l.lastStep().time) <= d.longestPause(l)
		targetExisted := began.revision > around.targetCreatedRevision
		if !nearBurst || !targetExisted {
			continue
		}

		allObjectsExisted := began.revision > newestCreation
		if allObjectsExisted || l.uninstalled {
			d.addStep(l, steps)
			newestCreation = max(newestCreation, l.neededRevision())
		} else if d.inAnchorNamespace(l) {
			d.cutOff = append(d.cutOff, l)
		}
	}
}

// newestCreation returns the earliest revision that has all objects of the steps. For a Namespace among the steps, that
// includes the objects that users had created in it.
func (d *Deletion) newestCreation(all []*lifetime, steps map[*lifetime]bool) int64 {
	var newest int64
	for _, l := range all {
		existedBeforeAnchor := l.createdRevision < d.anchor.deletionBegan.revision
		isNamespaceContent := steps[l.deletedWithNamespace] && !l.automatic && existedBeforeAnchor
		if steps[l] || isNamespaceContent {
			newest = max(newest, l.neededRevision())
		}
	}
	return newest
}

// collectMembers finds all objects of the deletion. Besides the steps, these are the contents of deleted namespaces and
// the side effects. A side effect is a deletion during the burst that a step may have caused: see stepReach.
func (d *Deletion) collectMembers(all []*lifetime, steps map[*lifetime]bool) {
	reach := reachOf(steps)
	firstRevision := d.first.deletionBegan.revision

	d.members = []*lifetime{d.anchor}
	for _, l := range all {
		if l == d.anchor || l.unwanted {
			continue
		}

		intactBeforeBurst := l.createdRevision < firstRevision && l.deletionBegan.revision >= firstRevision
		if !intactBeforeBurst {
			continue
		}

		// An API server registers the APIServices of a CRD again when the CRD returns.
		servesDeletedDefinition := l.Resource == kube.APIServices && reach.groups[kube.GroupIn(l.Name)]
		if servesDeletedDefinition {
			continue
		}

		duringBurst := l.deletionBegan.time.Sub(d.end.time) <= pauseElsewhere
		isSideEffect := l.deletedWithNamespace == nil && duringBurst && reach.includes(l)
		inDeletedNamespace := steps[l.deletedWithNamespace]
		if steps[l] || inDeletedNamespace || isSideEffect {
			d.members = append(d.members, l)
		}
	}
}

// stepReach describes where the steps of a deletion may have caused the deletion of other objects.
type stepReach struct {
	// namespaces are the namespaces in which a step happened.
	namespaces map[string]bool
	// customResources and groups are the resources and API groups of the deleted CRDs.
	customResources map[string]bool
	groups          map[string]bool
	// releases are the Helm releases that were uninstalled.
	releases []*lifetime
}

func reachOf(steps map[*lifetime]bool) stepReach {
	reach := stepReach{
		namespaces:      map[string]bool{},
		customResources: map[string]bool{},
		groups:          map[string]bool{},
	}
	for step := range steps {
		if namespace := step.HomeNamespace(); namespace != "" {
			reach.namespaces[namespace] = true
		}
		if step.Resource == kube.Definitions {
			reach.customResources[step.Name] = true
			reach.groups[kube.GroupIn(step.Name)] = true
		}
		if step.uninstalled {
			reach.releases = append(reach.releases, step)
		}
	}
	return reach
}

// includes reports whether one of the steps may have caused the deletion of an object.
func (r stepReach) includes(l *lifetime) bool {
	return r.namespaces[l.HomeNamespace()] || r.customResources[l.Resource] || r.deletedByHelm(l)
}

// deletedByHelm reports whether an object was deleted on request while Helm was uninstalling one of the releases.
func (r stepReach) deletedByHelm(l *lifetime) bool {
	if !l.deliberate() {
		return false
	}

	revision := l.deletionBegan.revision
	for _, release := range r.releases {
		if release.deletionBegan.revision < revision && revision < release.lastStep().revision {
			return true
		}
	}
	return false
}

// lastIntactRevision returns the revision that an undelete restores, which is normally the one before the anchor.
//
// For a Namespace, that revision may contain objects that are already being deleted, and Kubernetes would delete them
// again. The result then moves to before their deletion, but never to before the creation of other contents.
func (d *Deletion) lastIntactRevision(all []*lifetime) int64 {
	revision := d.anchor.deletionBegan.revision - 1
	undeletesNamespace := d.target.Matches(d.anchor.Ref) && d.anchor.IsNamespace()
	if !undeletesNamespace {
		return revision
	}

	var newestCreation int64
	for _, l := range all {
		isNamespaceContent := l.deletedWithNamespace == d.anchor && !l.automatic
		if isNamespaceContent && l.createdRevision <= revision {
			newestCreation = max(newestCreation, l.createdRevision)
		}
	}

	// Visit the newest deletion first. Each move to an earlier revision can land in the middle of an older deletion,
	// which a later iteration then finds.
	for _, l := range slices.Backward(d.members) {
		isStepInNamespace := l.deliberate() && l.Namespace == d.anchor.Name
		// Helm's mark is only a label, so Kubernetes does not delete a marked release again.
		wouldBeDeletedAgain := l.isBeingDeletedAt(revision) && !l.uninstalled
		allObjectsExisted := l.deletionBegan.revision > newestCreation
		if isStepInNamespace && wouldBeDeletedAgain && allObjectsExisted {
			revision = l.deletionBegan.revision - 1
		}
	}
	return revision
}
