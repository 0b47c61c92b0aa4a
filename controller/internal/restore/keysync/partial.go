package keysync

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file connects the Syncer with package selection, which limits a partial restore and inspects every restore.

// maxWarnings limits the warnings of all control planes together.
const maxWarnings = 20

// limitTo makes the Syncer write only a selection. If the selection is refused, the Syncer writes nothing.
func (s *Syncer) limitTo(selected checkpoint.Selection) error {
	s.addOnly = selected.AddOnly
	if !selected.Partial() {
		return nil
	}

	resolve := selection.Resolve
	if s.undoes {
		resolve = selection.ResolveUndo
	}
	filter, refusal, err := resolve(selected, s.snapshot, string(s.prefix))
	if err != nil {
		return err
	}
	s.filter = filter
	s.snapshotRefusal = refusal
	return nil
}

// outsideSelection reports whether the selection excludes a change. A refused selection excludes all changes.
func (s *Syncer) outsideSelection(change keyspace.Change) bool {
	if s.snapshotRefusal != nil {
		return true
	}
	return s.filter != nil && !s.filter.Writes(change)
}

// withAdjustedValues yields the snapshot's keys, with the values that the inspection has adjusted.
func (s *Syncer) withAdjustedValues(snapshot iter.Seq2[keyspace.Entry, error]) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for entry, err := range snapshot {
			if value, adjusted := s.adjustedValues[string(entry.Key)]; adjusted {
				entry.Value = func() ([]byte, error) { return value, nil }
			}
			if !yield(entry, err) {
				return
			}
		}
	}
}

// findControlPlanes decides which prefixes are inspected. kubernetesRoots are the first path segments that hold
// Kubernetes objects in the snapshot. The checks make no sense for the keys of other programs.
func (s *Syncer) findControlPlanes(kubernetesRoots []string) {
	if s.allPrefixes {
		for _, root := range kubernetesRoots {
			prefix := "/" + root + "/"
			if !s.skips([]byte(prefix)) {
				s.controlPlanes = append(s.controlPlanes, prefix)
			}
		}
		return
	}

	path := strings.Trim(string(s.prefix), "/")
	isPartial := s.filter != nil
	// The roots say nothing about a prefix of several segments, so such a prefix is always inspected.
	isNested := strings.Contains(path, "/")
	if isPartial || isNested || slices.Contains(kubernetesRoots, path) {
		s.controlPlanes = []string{string(s.prefix)}
	}
}

// inspect decides which keys the Syncer withholds or adjusts, and checks the result of the restore. For a resumed
// restore, it reports no findings of those checks, because keys may have been written already. If it fails, it returns
// the findings so far together with the error.
func (c *connection) inspect(ctx context.Context, s *Syncer) (selection.Findings, error) {
	if s.snapshotRefusal != nil {
		return selection.Findings{Refusal: s.snapshotRefusal}, nil
	}

	var all selection.Findings
	if !c.request.Resumed && !c.request.OnlyOverrides {
		refusal, err := s.checkRemains(ctx, c.request.OfControlPlane)
		if err != nil {
			return all, err
		}
		all.Refusal = refusal
	}

	s.withheldKeys = map[string]bool{}
	s.adjustedValues = map[string][]byte{}
	for _, prefix := range s.controlPlanes {
		found, err := s.inspectControlPlane(ctx, prefix)
		if err != nil {
			return all, err
		}
		// Left has the keys that must not be written, and Values has the values that replace the snapshot's.
		maps.Copy(s.withheldKeys, found.Left)
		maps.Copy(s.adjustedValues, found.Values)
		if c.request.Resumed {
			continue
		}

		// The check protects only disks that exist now, so a control plane without volumes does not need it.
		if found.Incomplete {
			if found.Incomplete, err = s.hasVolumes(ctx, prefix); err != nil {
				return all, err
			}
		}
		s.mergeFindings(&all, prefix, found, c.request.AllowVolumeDeletion)

		needsPause := c.request.KeepRunning && found.Hazard != ""
		if needsPause && all.Refusal == nil {
			all.Refusal = &checkpoint.Refusal{
				Reason:  backupsv1alpha1.ReasonPauseNeeded,
				Message: found.Hazard + ". " + pauseRemedy,
			}
		}
	}
	return all, nil
}

// hasVolumes reports whether the live control plane below a prefix has a PersistentVolume.
func (s *Syncer) hasVolumes(ctx context.Context, prefix string) (bool, error) {
	for _, err := range readEtcd(ctx, s.space, prefixSpan([]byte(prefix+kube.Volumes+"/"))) {
		return true, err
	}
	return false, nil
}

// mergeFindings adds the findings of one control plane to all. The first refusal wins.
func (s *Syncer) mergeFindings(
	all *selection.Findings, prefix string, found selection.Findings, allowVolumeDeletion bool,
) {
	where := ""
	if s.allPrefixes {
		where = "below " + text.Escape(prefix) + ", "
	}

	if found.Incomplete && found.Refusal == nil && !allowVolumeDeletion {
		found.Refusal = selection.RefuseUnchecked("there are too many objects to check the restore")
	}

	// Displaced is a second, less urgent refusal. It applies if the user has accepted the risk of the first.
	for _, refusal := range []*checkpoint.Refusal{found.Refusal, found.Displaced} {
		if refusal == nil {
			continue
		}

		accepted := allowVolumeDeletion && refusal.Reason == backupsv1alpha1.ReasonVolumeAtRisk
		if accepted {
			// This warning comes first, so that the limit does not cut it off.
			all.Warnings = slices.Insert(all.Warnings, 0, where+refusal.Message)
		} else if all.Refusal == nil {
			all.Refusal = &checkpoint.Refusal{Reason: refusal.Reason, Message: where + refusal.Message}
		}
	}

	for _, warning := range found.Warnings {
		all.Warnings = append(all.Warnings, where+warning)
	}
	if len(all.Warnings) > maxWarnings {
		all.Warnings = append(all.Warnings[:maxWarnings],
			"there are more warnings. A dry run of a single control plane lists its own")
	}

	// Only a partial restore has these findings, and it covers a single control plane.
	all.Needs = found.Needs
	all.UnlistedNeeds = found.UnlistedNeeds
	all.Remainder = found.Remainder
}
