package keysync

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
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

// desired replaces the snapshot's values that the inspection has adjusted.
func (s *Syncer) desired(then iter.Seq2[keyspace.Entry, error]) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range then {
			if value, adjusted := s.values[string(e.Key)]; adjusted {
				e.Value = func() ([]byte, error) { return value, nil }
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// findControlPlanes takes the first path segments that hold Kubernetes objects.
func (s *Syncer) findControlPlanes(roots []string) {
	if !s.allPrefixes {
		if root := strings.Trim(string(s.prefix), "/"); s.filter != nil || strings.Contains(root, "/") || slices.Contains(roots, root) {
			s.controlPlanes = []string{string(s.prefix)}
		}
		return
	}
	for _, root := range roots {
		if prefix := "/" + root + "/"; !s.skips([]byte(prefix)) {
			s.controlPlanes = append(s.controlPlanes, prefix)
		}
	}
}

// maxWarnings bounds the warnings of all control planes together.
const maxWarnings = 20

// inspect decides what is left unwritten, and checks the result. Once keys may have been written, nothing is refused.
func (c *connection) inspect(ctx context.Context, s *Syncer) (all selection.Findings, err error) {
	if s.unresolved != nil {
		return selection.Findings{Refusal: s.unresolved}, nil
	}
	if !c.request.Resumed {
		all.Refusal, err = s.checkRemains(ctx)
		if err != nil {
			return all, err
		}
	}
	s.left, s.values = map[string]bool{}, map[string][]byte{}
	for _, prefix := range s.controlPlanes {
		from, to := []byte(prefix), rangeEnd([]byte(prefix))
		filter := cmp.Or(s.filter, selection.Whole(prefix))
		found, err := filter.Inspect(s.snapshot.Range(from, to), s.live(ctx, from, to, nil), func(c keyspace.Change) bool { return !s.kept(c) })
		if err != nil {
			return all, err
		}
		maps.Copy(s.left, found.Left)
		maps.Copy(s.values, found.Values)
		if c.request.Resumed {
			continue
		}
		s.merge(&all, prefix, found, c.request.AllowVolumeDeletion)
		if all.Refusal == nil && found.Hazard != "" && c.request.KeepRunning {
			all.Refusal = &checkpoint.Refusal{Reason: backupsv1alpha1.ReasonPauseNeeded, Message: found.Hazard + ". " + pauseRemedy}
		}
	}
	return all, nil
}

// InspectReplace checks the control planes of a snapshot that replaces all keys. Space is nil if there is no running etcd.
func InspectReplace(ctx context.Context, snapshot verifier.Keys, space etcd.KeySpace, roots []string, allowVolumeDeletion bool) (
	all selection.Findings, err error,
) {
	s := &Syncer{space: space, prefix: []byte(checkpoint.RootPrefix), allPrefixes: true}
	s.findControlPlanes(roots)
	for _, prefix := range s.controlPlanes {
		from, to := []byte(prefix), rangeEnd([]byte(prefix))
		now := func(func(keyspace.Entry, error) bool) {}
		if space != nil {
			now = s.live(ctx, from, to, nil)
		}
		found, err := selection.InspectReplace(prefix, snapshot(ctx, from, to), now)
		if err != nil {
			return all, err
		}
		s.merge(&all, prefix, found, allowVolumeDeletion)
	}
	return all, nil
}

// merge adds the findings of one control plane.
func (s *Syncer) merge(all *selection.Findings, prefix string, found selection.Findings, allowVolumeDeletion bool) {
	where := ""
	if s.allPrefixes {
		where = "below " + printable(prefix) + ", "
	}
	for _, r := range []*checkpoint.Refusal{found.Refusal, found.Displaced} {
		if r == nil {
			continue
		}
		if r.Reason == backupsv1alpha1.ReasonVolumeAtRisk && allowVolumeDeletion {
			all.Warnings = slices.Insert(all.Warnings, 0, where+r.Message)
		} else if all.Refusal == nil {
			all.Refusal = &checkpoint.Refusal{Reason: r.Reason, Message: where + r.Message}
		}
	}
	for _, warning := range found.Warnings {
		all.Warnings = append(all.Warnings, where+warning)
	}
	if len(all.Warnings) > maxWarnings {
		all.Warnings = append(all.Warnings[:maxWarnings], "there are more warnings. A dry run of a single control plane lists its own")
	}
	all.Needs, all.UnlistedNeeds = found.Needs, found.UnlistedNeeds
	all.Remainder = found.Remainder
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
func (c *connection) awaitStart(
	ctx context.Context, t *task, s *Syncer, rechecked func(*checkpoint.PlannedWrites),
) (warnings []string, err error) {
	for recheck := t.recheck; ; recheck = nil {
		select {
		case <-t.begin:
			return warnings, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-recheck:
		}
		var planned *checkpoint.PlannedWrites
		err = c.retry(ctx, c.firstAttempt, func(space etcd.KeySpace) error {
			s.space = space
			found, err := c.inspect(ctx, s)
			if warnings = found.Warnings; found.Refusal != nil {
				return fault.Terminalf(found.Refusal.Reason, "%s", found.Refusal.Message)
			}
			if err != nil {
				return err
			}
			if c.request.KeepRunning {
				planned, err = s.planWrites(ctx)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		rechecked(planned)
	}
}
