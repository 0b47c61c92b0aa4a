package keysync

import (
	"bytes"
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// Running controllers can delete what a restore has just written. So a restore beside running API servers lists its
// objects before it writes them, and reads them back afterwards.

const (
	// maxPlannedBytes limits the keys and UIDs of the planned writes, which have to fit into the checkpoint.
	maxPlannedBytes = 256 << 10
	// maxNamedBytes limits each list of names in the result of a read-back, so that both lists fit into one message.
	maxNamedBytes = 1200
)

// planWrites lists the objects that Write would create or update now, except for the objects that Kubernetes may remove
// in its normal work. It returns nil if there are none.
func (s *Syncer) planWrites(ctx context.Context) (*checkpoint.PlannedWrites, error) {
	planned := &checkpoint.PlannedWrites{}
	plannedBytes := 0
	for change, err := range s.changesIn(ctx, prefixSpan(s.prefix)) {
		if err != nil {
			return nil, err
		}
		if change.Verdict == keyspace.Vanishes {
			continue
		}

		value, err := change.Then.Value()
		if err != nil {
			return nil, err
		}
		key := change.Key[len(s.prefix):]
		if s.filter.IsTransient(key, value) {
			continue
		}

		uid := keyspace.UIDOf(value)
		size := len(key) + len(uid)
		listHasSpace := len(planned.Objects) < maxChangesWhileRunning && plannedBytes+size <= maxPlannedBytes
		if !listHasSpace || len(uid) > maxUID {
			planned.Unlisted++
			continue
		}
		plannedBytes += size
		planned.Objects = append(planned.Objects, checkpoint.PlannedWrite{Key: bytes.Clone(key), UID: uid})
	}

	if planned.Count() == 0 {
		return nil, nil
	}
	return planned, nil
}

// ReadBack reads the written objects from the running etcd, one at a time. The request needs no source.
func (r *Runner) ReadBack(
	ctx context.Context, req Request, planned *checkpoint.PlannedWrites,
) (*checkpoint.ReadBack, error) {
	c := r.newConnection(req)
	defer c.close()

	var result *checkpoint.ReadBack
	err := c.retry(ctx, always, func(space etcd.KeySpace) (err error) {
		result, err = readBack(ctx, space, req.Prefix, planned)
		return err
	})
	return result, err
}

// readBack names the planned objects that are gone, have been replaced, or are being deleted.
func readBack(
	ctx context.Context, space etcd.KeySpace, prefix string, planned *checkpoint.PlannedWrites,
) (*checkpoint.ReadBack, error) {
	result := &checkpoint.ReadBack{Unread: planned.Unlisted}
	for _, object := range planned.Objects {
		value, exists, err := readKey(ctx, space, slices.Concat([]byte(prefix), object.Key))
		if err != nil {
			return nil, err
		}

		// An object that is encrypted at rest shows no UID, so only its existence is checked.
		liveUID := keyspace.UIDOf(value)
		uidsKnown := liveUID != "" && object.UID != ""
		replaced := uidsKnown && liveUID != object.UID

		switch {
		case !exists || replaced:
			addName(&result.Deleted, kube.Describe(object.Key))
		case kube.IsTerminating(value):
			addName(&result.Terminating, kube.Describe(object.Key))
		}
	}
	return result, nil
}

// readKey reads a single key from the running etcd.
func readKey(ctx context.Context, space etcd.KeySpace, key []byte) (value []byte, exists bool, err error) {
	keys := singleKeySpan(key)
	for kv, err := range space.Range(ctx, keys.from, keys.to) {
		if err != nil {
			return nil, false, err
		}
		return kv.Value, true, nil
	}
	return nil, false, nil
}

// addName counts a name, and lists it if there is space.
func addName(list *checkpoint.Names, name string) {
	list.Count++

	joinedBytes := len(name)
	for _, listed := range list.Names {
		joinedBytes += len(listed) + len(", ")
	}
	if joinedBytes <= maxNamedBytes {
		list.Names = append(list.Names, name)
	}
}
