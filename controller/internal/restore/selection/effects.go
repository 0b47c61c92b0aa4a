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
	e, name := in.effects[warning], printable(c.Resource+" "+c.path())
	if e.count++; e.bytes+len(name) <= maxListed {
		e.names, e.bytes = append(e.names, name), e.bytes+len(name)
	}
}

// noteEffects records what Kubernetes does, or fails to do, once a change is written.
func (in *inspection) noteEffects(c *change) {
	was, is := c.on[before], c.on[after]
	if was != nil && was.finalizers && !c.sameObject() && c.Resource != pods {
		in.note(warnFinalizers, c)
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
