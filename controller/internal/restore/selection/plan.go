package selection

import (
	"cmp"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// A difference is withheld if it is selected, but must not be written.
//
// The rules in this file decide which differences are withheld. They must give the same answers when an interrupted
// restore is repeated. For example, the first attempt may have recreated an owner but not its dependents. That owner
// now equals the snapshot and has no newer dependents, so the second attempt still restores its dependents.

// family groups the objects that have the same controller and the same resource, such as the Pods of one ReplicaSet.
type family struct {
	controllerUID string
	resource      string
}

// planner is the part of an inspection that decides which differences of the selection are withheld.
type planner struct {
	// pending are the written keys that may have to be withheld, depending on other objects.
	pending []*comparedKey
	// pendingByUID has the same keys, by the UIDs of their objects on both sides.
	pendingByUID map[string]*comparedKey

	// replacedFamilies are the families with a live member that is newer than the snapshot.
	replacedFamilies map[family]bool
	// podCIDRsInUse are the Pod CIDRs of the live Nodes.
	podCIDRsInUse map[string]bool

	// staysAbsent has the UIDs of the snapshot's objects that the restore does not create.
	staysAbsent map[string]bool
	// staysLive has the UIDs of the live objects that the restore keeps, although the snapshot lacks them.
	staysLive map[string]bool
	// harmful has the UIDs of the objects that are withheld because they would do harm, and of their dependents.
	harmful map[string]bool
}

func newPlanner() planner {
	return planner{
		pendingByUID:     map[string]*comparedKey{},
		replacedFamilies: map[family]bool{},
		podCIDRsInUse:    map[string]bool{},
		staysAbsent:      map[string]bool{},
		staysLive:        map[string]bool{},
		harmful:          map[string]bool{},
	}
}

// plan records a key at once if no rule can withhold it. Otherwise the key is pending until all keys are read.
func (insp *inspection) plan(c *comparedKey, existsInSnapshot bool) {
	if c.on[before] != nil {
		insp.noteLiveObject(c, existsInSnapshot)
	}

	if !insp.mayWithhold(c) {
		insp.recordKey(c)
		return
	}

	insp.pending = append(insp.pending, c)
	// Pending keys and their objects count toward maxMemory.
	insp.memory += 2*entryBytes + 2*len(c.key)
	for _, o := range c.on {
		insp.memory += o.Size()
		if o.Readable() {
			insp.pendingByUID[o.UID] = c
		}
	}
}

// noteLiveObject records the facts about a live object that affect the decisions about other keys.
func (insp *inspection) noteLiveObject(c *comparedKey, existsInSnapshot bool) {
	live := c.on[before]

	// A controller can give a new Pod or Job the name of the previous one, as a StatefulSet does.
	reusesName := c.Treatment() == resources.Running && !c.sameObject()
	isNewer := !existsInSnapshot || reusesName
	if isNewer && live.ControllerUID != "" {
		insp.replacedFamilies[family{controllerUID: live.ControllerUID, resource: c.Resource}] = true
		insp.memory += entryBytes + len(live.ControllerUID)
	}

	for _, cidr := range live.PodCIDRs {
		insp.addToSet(insp.podCIDRsInUse, cidr)
	}

	// A live restore never deletes a Node or a CSINode.
	if !existsInSnapshot && c.Treatment() == resources.CreatedOnly {
		insp.addToSet(insp.staysLive, live.UID)
	}
}

// mayWithhold reports whether one of the rules for withholding a key could apply.
func (insp *inspection) mayWithhold(c *comparedKey) bool {
	if !c.written || insp.methodReplace {
		return false
	}
	hasOwners := c.on[before].HasOwners() || c.on[after].HasOwners()
	hasSpecialRules := c.Treatment() != resources.Restored
	return hasOwners || hasSpecialRules || insp.mayDoHarm(c)
}

// decidePending decides about all pending keys. CRDs come first, because the decision about a custom object needs the
// versions of its CRD. IPAddresses come last, because they depend on all Services.
func (insp *inspection) decidePending() {
	for _, c := range insp.pending {
		if c.Resource == kube.Definitions {
			insp.decide(c, 0)
		}
	}
	for _, c := range insp.pending {
		if c.Resource != kube.IPAddresses {
			insp.decide(c, 0)
		}
	}
	for _, c := range insp.pending {
		if c.Resource == kube.IPAddresses {
			insp.decide(c, 0)
		}
	}
}

// decide withholds a pending key or lets the restore write it, and then records the key. It first decides about the
// parents of the key's objects. depth counts these recursive calls. A nil key and a decided key are ignored.
func (insp *inspection) decide(c *comparedKey, depth int) {
	if c == nil || c.decided {
		return
	}
	if depth > maxDepth {
		return
	}
	c.decided = true

	if insp.leaveToItsJob(c, depth) {
		insp.recordKey(c)
		return
	}

	snapshotObject := c.on[after]
	for _, uid := range slices.Concat(c.on[before].Parents(), snapshotObject.Parents()) {
		insp.decide(insp.pendingByUID[uid], depth+1)
	}

	harm := insp.harmOf(c)
	if harm != "" || insp.keepsLiveState(c) {
		insp.withhold(c)
		insp.noteWithheld(c, snapshotObject, harm)
	}
	insp.recordKey(c)
}

// withhold keeps the restore from writing a key, so that the key stays as it is now.
func (insp *inspection) withhold(c *comparedKey) {
	live := c.on[before]
	snapshotObject := c.on[after]
	if !c.sameObject() {
		if snapshotObject != nil {
			insp.staysAbsent[snapshotObject.UID] = true
		}
		if live != nil {
			insp.staysLive[live.UID] = true
		}
	}

	c.written = false
	c.restored = false
	c.on[after] = live
	insp.withheldKeys[c.key] = true
}

// keepsLiveState reports whether a key must stay as it is now, because the snapshot's state of it is outdated.
func (insp *inspection) keepsLiveState(c *comparedKey) bool {
	if insp.allParentsStayAbsent(c) || insp.liveParentStays(c) {
		return true
	}

	switch c.Treatment() {
	case resources.Data:
		return false
	case resources.WithService:
		return insp.keepsLiveIPAddress(c)
	case resources.CreatedOnly:
		return insp.podCIDRIsTaken(c)
	case resources.Running:
		if c.Resource == kube.Jobs {
			return insp.keepsLiveJob(c)
		}
		return insp.keepsLivePod(c)
	default:
		return insp.keepsLiveDependent(c)
	}
}

// allParentsStayAbsent reports whether the snapshot's object has parents, and the restore withholds all of them.
func (insp *inspection) allParentsStayAbsent(c *comparedKey) bool {
	parents := c.on[after].Parents()
	for _, uid := range parents {
		if !insp.staysAbsent[uid] {
			return false
		}
	}
	return len(parents) > 0
}

// liveParentStays reports whether the restore would remove a live object, although it keeps a newer parent of it.
func (insp *inspection) liveParentStays(c *comparedKey) bool {
	if c.sameObject() {
		return false
	}
	for _, uid := range c.on[before].Parents() {
		if insp.staysLive[uid] {
			return true
		}
	}
	return false
}

// controllerThatMovedOn returns the controlling owner of a key's object, if that owner exists on both sides and has
// moved on since the snapshot. Otherwise it returns nil.
//
// An owner has moved on if it no longer wants the snapshot's dependents. There are two signs of that. Either the owner
// still differs from the snapshot after the restore, or it has created a newer dependent of the same resource. The
// second sign can also apply to an owner that is restored.
func (insp *inspection) controllerThatMovedOn(c *comparedKey) *graphNode {
	controllerUID := cmp.Or(c.on[after], c.on[before]).ControllerUID
	controller := insp.graph.findOnBothSides(controllerUID)
	if controller == nil {
		return nil
	}

	hasNewerDependent := insp.replacedFamilies[family{controllerUID: controllerUID, resource: c.Resource}]
	if controller.diverged || hasNewerDependent {
		return controller
	}
	return nil
}

// keepsLiveDependent is the rule for most resources. If the object's controller has moved on, the restore neither
// creates nor deletes the object. The exception is a controller that is itself restored: it returns to the snapshot's
// state, so its dependents return too.
func (insp *inspection) keepsLiveDependent(c *comparedKey) bool {
	controller := insp.controllerThatMovedOn(c)
	if controller == nil || controller.restored {
		return false
	}

	creates := c.on[before] == nil
	deletes := c.on[after] == nil
	if creates && c.IsSecretOrConfigMap() {
		// No controller can be relied on to regenerate a deleted Secret or ConfigMap.
		return false
	}
	return creates || deletes
}

// keepsLiveJob reports whether writing a Job could make it run again. That is so if its controller has moved on, if the
// Job still exists, or if it is an unfinished run of a CronJob.
func (insp *inspection) keepsLiveJob(c *comparedKey) bool {
	if insp.controllerThatMovedOn(c) != nil {
		return true
	}

	live := c.on[before]
	stillExists := c.sameObject() && !live.Unreadable() && !live.Terminating()

	job := c.on[after]
	isUnfinishedCronJobRun := job != nil && !job.Finished && job.ControlledBy("CronJob")
	return stillExists || isUnfinishedCronJobRun
}

// keepsLivePod leaves a Pod to a controller that has moved on, unless the Pod has to match that controller's restored
// state.
func (insp *inspection) keepsLivePod(c *comparedKey) bool {
	controller := insp.controllerThatMovedOn(c)
	if controller == nil {
		return false
	}

	controllerRestored := controller.restored && !controller.diverged
	mustMatchController := controllerRestored && c.removesStatefulPod()
	return !mustMatchController
}

// removesStatefulPod reports whether the restore replaces or deletes a newer Pod that may have its own claims. The Pods
// of StatefulSets and operators are examples. Such a Pod must not stay when its controller is restored: it could keep
// writing to a disk after the restore has deleted the claim.
func (c *comparedKey) removesStatefulPod() bool {
	live := c.on[before]
	if live == nil || c.sameObject() {
		return false
	}

	hasStableName := c.on[after] != nil
	isInterchangeable := live.ControlledBy("ReplicaSet", "ReplicationController", "DaemonSet", "Job")
	return hasStableName || !isInterchangeable
}

// podCIDRIsTaken reports whether the restore would create a Node with a Pod CIDR that a live Node already uses.
func (insp *inspection) podCIDRIsTaken(c *comparedKey) bool {
	node := c.on[after]
	if node == nil {
		return false
	}
	return slices.ContainsFunc(node.PodCIDRs, func(cidr string) bool { return insp.podCIDRsInUse[cidr] })
}

// keepsLiveIPAddress reports whether an IPAddress must be withheld. Either the live IPAddress is still in use, or the
// snapshot's IPAddress would be stale, because its Service does not have this IP after the restore.
func (insp *inspection) keepsLiveIPAddress(c *comparedKey) bool {
	if insp.addressFitsFinalService(c, before) {
		return true
	}

	address := c.on[after]
	belongsToService := address.Readable() && address.Parent.Resource == kube.Services
	return belongsToService && !insp.addressFitsFinalService(c, after)
}

// addressFitsFinalService reports whether an IPAddress names a Service that has this IP after the restore. The side
// selects only the IPAddress: the live one (before), or the snapshot's (after).
func (insp *inspection) addressFitsFinalService(c *comparedKey, s side) bool {
	address := c.on[s]
	if address == nil || address.Parent.Resource != kube.Services {
		return false
	}

	service := insp.lookUp(kube.Services, address.Parent.Namespace+"/"+address.ParentName)
	if service.on[after] == nil {
		return false
	}
	if !service.on[after].Opaque {
		return slices.Contains(service.on[after].ClusterIPs, c.Name)
	}

	// The IPs of an unreadable Service are hidden. Assume that a Service that stays live matches the live IPAddress,
	// and that any other Service matches the snapshot's IPAddress.
	keepsLiveService := service.differs && !service.written
	if keepsLiveService {
		return s == before
	}
	return s == after
}
