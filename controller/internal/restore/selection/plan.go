package selection

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// The rules in this file must give the same answers after an interrupted write. An owner that an earlier attempt has recreated equals the
// snapshot and has no newer dependents, so its dependents are still restored.

// family is the dependents of one type that a controller has.
type family struct{ owner, resource string }

// planner decides which differences of the selection are not written.
type planner struct {
	// pending are the written changes whose treatment depends on other objects. byUID has them by the UIDs of both sides.
	pending []*change
	byUID   map[string]*change
	// replaced are the families with a member that the snapshot lacks.
	replaced map[family]bool
	// withheld has the UIDs that only the snapshot has and that stay absent, and spared those that it lacks and that stay.
	withheld, spared map[string]bool
	// harmful has the withheld UIDs that would do harm, and those of their dependents.
	harmful map[string]bool
	// ranges are the Pod CIDRs of the existing Nodes.
	ranges map[string]bool
}

func (c *change) treatment() resources.Treatment { return resources.TreatmentOf(c.Resource) }

// sameObject reports whether both sides have one UID.
func (c *change) sameObject() bool {
	return c.on[before] != nil && c.on[after] != nil && c.on[before].uid == c.on[after].uid
}

// plan adds a change at once, or after all keys are read if it may have to be left unwritten.
func (in *inspection) plan(c *change, inSnapshot bool) {
	if was := c.on[before]; was != nil {
		if was.controller != "" && (!inSnapshot || (c.treatment() == resources.Running && !c.sameObject())) {
			in.replaced[family{was.controller, c.Resource}], in.memory = true, in.memory+entryBytes+len(was.controller)
		}
		for _, cidr := range was.podCIDRs {
			in.mark(in.ranges, cidr)
		}
		if !inSnapshot && c.treatment() == resources.CreatedOnly {
			in.mark(in.spared, was.uid)
		}
	}
	owned := slices.ContainsFunc(c.on[:], func(o *object) bool { return o != nil && len(o.owners) > 0 })
	independent := !owned && c.treatment() == resources.Restored && !in.mayDoHarm(c)
	if !c.written || in.replaces || independent {
		in.add(c)
		return
	}
	in.pending, in.memory = append(in.pending, c), in.memory+2*entryBytes+2*len(c.key)
	for _, o := range c.on {
		if in.memory += o.size(); o != nil && !o.opaque {
			in.byUID[o.uid] = c
		}
	}
}

// decideAll settles the pending changes. CRDs come first, because their objects need their versions. IPAddresses come last, because they
// depend on all Services.
func (in *inspection) decideAll() {
	for _, c := range in.pending {
		if c.Resource == definitions {
			in.decide(c, 0)
		}
	}
	for _, last := range []bool{false, true} {
		for _, c := range in.pending {
			if last == (c.Resource == ipAddresses) {
				in.decide(c, 0)
			}
		}
	}
}

func (in *inspection) decide(c *change, depth int) {
	if c == nil || c.decided || depth > maxDepth {
		return
	}
	c.decided = true
	if in.leaveToItsJob(c, depth) {
		in.add(c)
		return
	}
	was, is := c.on[before], c.on[after]
	for _, uid := range slices.Concat(was.parents(), is.parents()) {
		in.decide(in.byUID[uid], depth+1)
	}
	if harm := in.harmOf(c); harm != "" || in.leaves(c) {
		if is != nil && !c.sameObject() {
			in.withheld[is.uid] = true
		}
		if was != nil && !c.sameObject() {
			in.spared[was.uid] = true
		}
		c.written, c.restored, c.on[after] = false, false, was
		in.found.Left[c.key] = true
		in.noteWithheld(c, is, harm)
	}
	in.add(c)
}

// parents returns the UIDs of an object's owners, and that of a volume's claim.
func (o *object) parents() (uids []string) {
	if o == nil {
		return nil
	}
	for _, owner := range o.owners {
		uids = append(uids, owner.UID)
	}
	if o.claimUID != "" {
		uids = append(uids, o.claimUID)
	}
	return uids
}

// leaves reports whether a difference stays unwritten.
func (in *inspection) leaves(c *change) bool {
	was, is := c.on[before], c.on[after]
	if in.followsParents(c) {
		return true
	}
	controller := cmp.Or(is, was).controller
	owner := in.graph.staying(controller)
	movedOn := owner != nil && (owner.diverged || in.replaced[family{controller, c.Resource}])
	switch c.treatment() {
	case resources.Data:
		return false
	case resources.WithService:
		return in.allocated(c, was) || (is != nil && !is.opaque && is.parent.Resource == services && !in.allocated(c, is))
	case resources.CreatedOnly:
		return is != nil && slices.ContainsFunc(is.podCIDRs, func(cidr string) bool { return in.ranges[cidr] })
	case resources.Running:
		if c.Resource == jobs {
			return movedOn || (c.sameObject() && !was.unreadable() && !was.terminating()) || (is != nil && !is.finished && is.controlledBy("CronJob"))
		}
		return movedOn && !c.followsClaims(owner.restored && !owner.diverged)
	default:
		// No controller can be relied on to regenerate a deleted Secret or ConfigMap.
		missingData := was == nil && (c.Resource == "secrets" || c.Resource == "configmaps")
		return movedOn && !missingData && !owner.restored && (was == nil || is == nil)
	}
}

// followsParents reports whether all parents of the snapshot's object stay absent, or a parent of the live one stays.
func (in *inspection) followsParents(c *change) bool {
	parents := c.on[after].parents()
	if len(parents) > 0 && !slices.ContainsFunc(parents, func(uid string) bool { return !in.withheld[uid] }) {
		return true
	}
	return !c.sameObject() && slices.ContainsFunc(c.on[before].parents(), func(uid string) bool { return in.spared[uid] })
}

// followsClaims reports whether a Pod is written although its controller has moved on. The Pod of a restored StatefulSet or operator has to
// match the restored revision and claims: a newer one would keep writing to a disk whose claim the restore deletes.
func (c *change) followsClaims(ownerRestored bool) bool {
	was, is := c.on[before], c.on[after]
	if !ownerRestored || was == nil || c.sameObject() {
		return false
	}
	return is != nil || !was.controlledBy("ReplicaSet", "ReplicationController", "DaemonSet", "Job")
}

func (o *object) controlledBy(kinds ...string) bool {
	return slices.ContainsFunc(o.owners, func(owner owner) bool { return owner.Controller && slices.Contains(kinds, owner.Kind) })
}

// allocated reports whether the Service of an IPAddress has that IP after the restore.
func (in *inspection) allocated(c *change, address *object) bool {
	if address == nil || address.parent.Resource != services {
		return false
	}
	service := in.objects[services][address.parent.Namespace+"/"+address.parentName]
	switch {
	case service == nil || service.on[after] == nil:
		return false
	case service.on[after].opaque:
		return (service.differs && !service.written) == (address == c.on[before])
	}
	return slices.Contains(service.on[after].clusterIPs, c.name)
}

// keepLastRun returns a snapshot's CronJob with the status of the live one. If that is gone, the last run is unknown, and is set to now.
// It returns nil for a value that is not in protobuf.
func keepLastRun(then, live []byte, same bool, now time.Time) []byte {
	cronJob, status := bodyOf(then), bodyOf(live).child(3)
	if cronJob == nil {
		return nil
	}
	if !same || bodyOf(live) == nil {
		seconds := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(now.Unix()))
		status = cronJob.child(3).with(4, seconds)
	}
	if status.child(4).integer(1) < cronJob.child(3).child(4).integer(1) {
		return then
	}
	return withBody(then, cronJob.with(3, status))
}
