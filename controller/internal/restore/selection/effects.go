package selection

import (
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Warnings that precede a list of objects.
const (
	warnLeft       = "left as they are now, because they were replaced or have run since, or their address is taken"
	warnJobs       = "these Jobs are unfinished in the snapshot, and will run again"
	warnSkipped    = "these recreated CronJobs skip the runs that were due before the restore"
	warnRepeated   = "these CronJobs may repeat their last run"
	warnAttached   = "these return to their earlier state, although the disks may be attached elsewhere now"
	warnRecreated  = "these recreated objects may refer to webhook servers or devices that are gone"
	warnFinalizers = "these are deleted without running their finalizers, so load balancers, disks and other external resources may remain"
	warnDeletion   = "these are being deleted in the snapshot, so Kubernetes deletes them with all their objects"

	warnTerminating  = "these are being deleted in the snapshot, so Kubernetes deletes them again. Restore an earlier state for them"
	warnLoadBalancer = "these recreated Services show their old external address until they get a new load balancer, which may have another one"
)

// Warnings about the objects that a partial restore or an undelete does not bring back.
const (
	warnVersionDropped = "these are left out, because their CRD no longer has the version in which they are stored, and lists of their " +
		"type would fail in all namespaces. Add that version to the CRD, and repeat the restore"
	warnLeftTerminating  = "these are left out, because they were already being deleted. Undelete each of them that you need"
	warnLeftWithOwner    = "these are left out with their owner"
	warnNamespaceGone    = "these are left out, because their namespace is gone or being deleted. Undelete it first"
	warnStillTerminating = "these still exist and are being deleted, so they cannot be created. Remove their finalizers, and undelete " +
		"each of them when it is gone"
	warnDependentsOutside = "these were deleted with their owner, but do not return, because they are outside its namespace. " +
		"A partial restore creates them"
	warnReplaced = "these do not return, because other objects have their names now. A restore of their namespace puts the old ones back"
	warnReleased = "these volumes are released, because another claim has the name of theirs. They are bound again once the old claim is restored"
)

// maxListed bounds the bytes of the names in one warning.
const maxListed = 1500

// effect is the objects that one warning is about.
type effect struct {
	names        []string
	bytes, count int
}

func (in *inspection) note(warning string, c *change) {
	if in.effects[warning] == nil {
		in.effects[warning] = &effect{}
	}
	e, name := in.effects[warning], printable(c.String())
	if e.count++; e.bytes+len(name) <= maxListed {
		e.names, e.bytes = append(e.names, name), e.bytes+len(name)
	}
}

// noteNotReturning is note for an object of the snapshot that the user expects back.
func (in *inspection) noteNotReturning(warning string, c *change) {
	in.note(warning, c)
	if !generated(c.Resource) {
		in.found.Remainder.Incomplete = true
	}
}

// noteEffects records what Kubernetes does, or fails to do, once a change is written.
func (in *inspection) noteEffects(c *change) {
	was, is := c.on[before], c.on[after]
	if was != nil && was.finalizers && !c.sameObject() && c.Resource != pods {
		in.note(warnFinalizers, c)
	}
	if is != nil && is.loadBalancer && !c.sameObject() {
		in.note(warnLoadBalancer, c)
	}
	if !in.whole && is.terminating() && !was.terminating() {
		in.note(warnTerminating, c)
	}
	switch {
	case c.Resource == "volumeattachments":
		in.note(warnAttached, c)
	case is == nil:
	case c.Resource == jobs && !is.finished:
		in.note(warnJobs, c)
	case c.treatment() == resources.Warned && !c.sameObject():
		in.note(warnRecreated, c)
	case in.whole && (c.isNamespace() || c.Resource == definitions) && is.terminating() && !was.terminating():
		in.note(warnDeletion, c)
	}
}

func (in *inspection) effectWarnings() (warnings []string) {
	for _, warning := range slices.Sorted(maps.Keys(in.effects)) {
		e := in.effects[warning]
		if warning += ": " + strings.Join(e.names, ", "); e.count > len(e.names) {
			warning += " and " + text.Count(e.count-len(e.names), "other")
		}
		warnings = append(warnings, warning)
	}
	return warnings
}
