package selection

import (
	"bytes"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// side is the state of the control plane before or after the restore.
type side int

const (
	before side = iota
	after
)

// comparedKey is one key of the control plane, with the objects that it holds before and after the restore.
type comparedKey struct {
	kube.Ref
	// on has the object on each side, or nil where it does not exist. The sides differ only if the key is written.
	on [2]*kube.Object
	// inSnapshot is the snapshot's object, whether it is written or not. To save memory, it is kept only where a check
	// reads it: see keepsSnapshotObject.
	inSnapshot *kube.Object
	// key is the full key. It is set only if the restore writes the key, or has withheld it.
	key string

	// selected is true if the object is in the selection.
	selected bool
	// differs is true if the live value is not the value that the snapshot has.
	differs bool
	// restored is true if the key ends up as in the snapshot: either it is equal already, or the restore writes it.
	restored bool
	// written is true if the key is restored and differs.
	written bool
	// decided is true once the planner has begun to decide whether to withhold the key.
	decided bool
}

// sameObject reports whether the key holds an object with the same UID on both sides.
func (c *comparedKey) sameObject() bool {
	live := c.on[before]
	result := c.on[after]
	return live != nil && result != nil && live.UID == result.UID
}

// resumesDeletion reports whether the object is being deleted after the restore, but not before it.
func (c *comparedKey) resumesDeletion() bool {
	return c.on[after].Terminating() && !c.on[before].Terminating()
}

// mayRemoveLiveObject reports whether the restore deletes the live object, or may replace it with another one.
func (c *comparedKey) mayRemoveLiveObject() bool {
	if !c.written || c.on[before] == nil {
		return false
	}
	return !c.on[after].Readable() || !c.sameObject()
}

// mayRemoveOwner reports whether the dependents of this object may lose it as their owner. The restore may remove the
// object itself, resume its deletion, or give it other owners.
func (c *comparedKey) mayRemoveOwner() bool {
	if !c.written || c.on[before] == nil {
		return false
	}
	if c.mayRemoveLiveObject() {
		return true
	}

	ownersChange := !slices.Equal(c.on[after].Owners, c.on[before].Owners)
	return c.on[after].Terminating() || ownersChange
}

// readKey compares one key, and passes it to the planner. restored says whether the restore would write the key if it
// differed. The snapshot's value is decoded only if it is written, or if a check reads it.
func (insp *inspection) readKey(change keyspace.Change, restored bool) error {
	// A key appears if only the snapshot has it, and vanishes if only the running etcd has it.
	existsNow := change.Verdict != keyspace.Appears
	existsInSnapshot := change.Verdict != keyspace.Vanishes

	r := kube.RefOf(insp.relativeKey(change.Key))
	c := &comparedKey{Ref: r, selected: insp.selects(r), restored: restored}

	var liveValue, snapshotValue []byte
	var err error
	if existsNow {
		liveValue, err = change.Now.Value()
		if err != nil {
			return err
		}
		c.on[before] = kube.Decode(c.Resource, liveValue)
	}
	if change.Now.AsInSnapshot {
		snapshotValue = liveValue
	} else if existsInSnapshot {
		snapshotValue, err = change.Then.Value()
		if err != nil {
			return err
		}
	}
	if restored && c.Resource == kube.Jobs {
		snapshotValue = insp.restartDeadline(change.Key, snapshotValue, liveValue)
	}

	c.differs = existsNow != existsInSnapshot || !bytes.Equal(snapshotValue, liveValue)
	c.written = restored && c.differs
	if c.written {
		c.key = string(change.Key)
	}

	c.on[after] = c.on[before]
	if existsInSnapshot {
		insp.decodeSnapshotValue(c, snapshotValue)
	} else if c.written {
		c.on[after] = nil
	}

	writesObject := c.written && c.on[after] != nil
	if writesObject && c.Treatment() == resources.Scheduled {
		insp.keepSchedule(c, snapshotValue, liveValue)
	}

	insp.plan(c, existsInSnapshot)
	return nil
}

// decodeSnapshotValue sets the fields of a key that hold the snapshot's object.
func (insp *inspection) decodeSnapshotValue(c *comparedKey, value []byte) {
	keep := insp.keepsSnapshotObject(c)
	if !c.written && !keep {
		return
	}

	decoded := kube.Decode(c.Resource, value)
	if c.written {
		c.on[after] = decoded
	}
	if keep {
		c.inSnapshot = decoded
	}
}

// keepsSnapshotObject reports whether a check reads the snapshot's object of a key, even if the key is not written.
// That applies to every Namespace, to a differing CRD in a partial restore, and to every difference in an undelete.
func (insp *inspection) keepsSnapshotObject(c *comparedKey) bool {
	if c.IsNamespace() {
		return true
	}
	isDefinitionInPartialRestore := c.Resource == kube.Definitions && !insp.whole
	needsDifference := isDefinitionInPartialRestore || insp.Undeletes()
	return c.differs && needsDifference
}
