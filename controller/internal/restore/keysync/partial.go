package keysync

import (
	"context"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// limitTo makes the Syncer write only a selection. If the snapshot refuses the selection, it writes nothing.
func (s *Syncer) limitTo(selected checkpoint.Selection) (err error) {
	s.addOnly = selected.AddOnly
	if selected.Partial() {
		s.filter, s.unresolved, err = selection.Resolve(selected, s.snapshot, string(s.prefix))
	}
	return err
}

func (s *Syncer) outsideSelection(c keyspace.Change) bool {
	return s.unresolved != nil || (s.filter != nil && !s.filter.Writes(c))
}

// inspect checks the result of a partial restore. Once keys may have been written, the restore is finished whatever they look like.
func (c *connection) inspect(ctx context.Context, s *Syncer) (selection.Findings, error) {
	if s.filter == nil || c.request.Resumed {
		return selection.Findings{Refusal: s.unresolved}, nil
	}
	now := s.live(ctx, s.prefix, rangeEnd(s.prefix), nil)
	return s.filter.Inspect(s.snapshot.Range(nil, nil), now, func(c keyspace.Change) bool { return !s.kept(c) })
}

// Recheck makes a job's Run inspect its selection once more. Progress.Rechecked reports success, and a refusal ends the Run.
func (r *Runner) Recheck(job types.UID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tasks[job]; t != nil && t.Loaded && !t.Rechecking {
		t.Rechecking = true
		close(t.recheck)
	}
}

// awaitStart waits for StartWriting, and serves Recheck until then. It returns the warnings of that check.
func (c *connection) awaitStart(ctx context.Context, t *task, s *Syncer, rechecked func()) (warnings []string, err error) {
	for recheck := t.recheck; ; recheck = nil {
		select {
		case <-t.begin:
			return warnings, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-recheck:
		}
		err = c.retry(ctx, c.firstAttempt, func(space etcd.KeySpace) error {
			s.space = space
			found, err := c.inspect(ctx, s)
			if warnings = found.Warnings; found.Refusal != nil {
				return fault.Terminalf(found.Refusal.Reason, "%s", found.Refusal.Message)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		rechecked()
	}
}
