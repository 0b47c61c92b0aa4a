package keysync

import (
	"bytes"
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

const (
	// maxPlannedBytes bounds the keys and UIDs of the planned writes, which have to fit into the checkpoint's ConfigMap.
	maxPlannedBytes = 256 << 10
	// maxNamedBytes bounds each list of names in the result of a read-back, so that both fit into one message.
	maxNamedBytes = 1200
)

// planWrites lists the objects that Write would create or update now, and that have to stay. It returns nil if there are none.
func (s *Syncer) planWrites(ctx context.Context) (*checkpoint.PlannedWrites, error) {
	planned := &checkpoint.PlannedWrites{}
	size := 0
	for c, err := range s.changesIn(ctx, span{from: s.prefix, to: rangeEnd(s.prefix)}) {
		if err != nil {
			return nil, err
		}
		if c.Verdict == keyspace.Vanishes {
			continue
		}
		value, err := c.Then.Value()
		if err != nil {
			return nil, err
		}
		key := c.Key[len(s.prefix):]
		if s.filter.IsTransient(key, value) {
			continue
		}
		uid := keyspace.UIDOf(value)
		fits := len(planned.Objects) < maxChangesWhileRunning && size+len(key)+len(uid) <= maxPlannedBytes
		if !fits || len(uid) > maxUID {
			planned.Unlisted++
			continue
		}
		size += len(key) + len(uid)
		planned.Objects = append(planned.Objects, checkpoint.PlannedWrite{Key: bytes.Clone(key), UID: uid})
	}
	if planned.Count() == 0 {
		return nil, nil
	}
	return planned, nil
}

// ReadBack reads the written objects from the running etcd, one at a time. The request needs no source.
func (r *Runner) ReadBack(ctx context.Context, req Request, planned *checkpoint.PlannedWrites) (*checkpoint.ReadBack, error) {
	c := &connection{runner: r, request: req, report: func(error) {}}
	defer c.close()
	var result *checkpoint.ReadBack
	err := c.retry(ctx, always, func(space etcd.KeySpace) (err error) {
		result, err = readBack(ctx, space, req.Prefix, planned)
		return err
	})
	return result, err
}

func readBack(ctx context.Context, space etcd.KeySpace, prefix string, planned *checkpoint.PlannedWrites) (*checkpoint.ReadBack, error) {
	result := &checkpoint.ReadBack{Unread: planned.Unlisted}
	for _, object := range planned.Objects {
		value, exists, err := readKey(ctx, space, slices.Concat([]byte(prefix), object.Key))
		if err != nil {
			return nil, err
		}
		uid := keyspace.UIDOf(value)
		replaced := uid != "" && object.UID != "" && uid != object.UID
		switch {
		case !exists || replaced:
			addName(&result.Deleted, selection.Describe(object.Key))
		case selection.IsTerminating(value):
			addName(&result.Terminating, selection.Describe(object.Key))
		}
	}
	return result, nil
}

func readKey(ctx context.Context, space etcd.KeySpace, key []byte) (value []byte, exists bool, err error) {
	for kv, err := range space.Range(ctx, key, slices.Concat(key, []byte{0})) {
		return kv.Value, err == nil, err
	}
	return nil, false, nil
}

// addName counts a name, and lists it if there is space.
func addName(list *checkpoint.Names, name string) {
	list.Count++
	size := len(name)
	for _, listed := range list.Names {
		size += len(listed) + len(", ")
	}
	if size <= maxNamedBytes {
		list.Names = append(list.Names, name)
	}
}
