package impact

import (
	"fmt"
	"path"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// blocker is a reason not to restore a control plane. A live restore of a blocked control plane is refused. A live
// restore of all control planes skips the blocked ones.
type blocker struct {
	reason  string
	applies func(Survey, controlPlane) bool
	// problem is a format string that takes the names of the control planes.
	problem string
	remedy  string
}

var (
	migratingBlocker = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneMoved,
		applies: func(_ Survey, plane controlPlane) bool { return plane.isMigrating() },
		problem: "Kamaji is migrating %s to another DataStore",
		remedy:  "Wait until the migration has finished, or set spec.dataStore back",
	}
	movedBlocker = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneMoved,
		applies: func(_ Survey, plane controlPlane) bool { return plane.state == stateMoved },
		problem: "%s moved to another DataStore, so no API server would read the restored keys",
		remedy:  "Restore a Backup of that etcd, or migrate back first",
	}
	halfRestoredBlocker = blocker{
		reason:  backupsv1alpha1.ReasonBackupHalfRestored,
		applies: func(_ Survey, plane controlPlane) bool { return plane.isHalfRestoredInBackup() },
		problem: "the Backup holds a half-restored state of %s, on which controllers could delete volumes",
		remedy:  "Choose a Backup from before or after the unfinished restore or Kamaji migration",
	}
	recreatedBlocker = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneNotNamed,
		applies: func(s Survey, plane controlPlane) bool { return plane.state == stateRecreated && !s.includes(plane) },
		problem: "the Backup holds the data and Secrets of a predecessor of %s (recreated since the backup)",
		remedy:  "To restore them anyway, list each name in spec.options.includeControlPlanes",
	}
	deletedBlocker = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneNotNamed,
		applies: func(s Survey, plane controlPlane) bool { return plane.state == stateDeleted && !s.includes(plane) },
		problem: "no TenantControlPlane uses the keys of %s",
		remedy:  "To restore the keys anyway, list each name in spec.options.includeControlPlanes",
	}

	// liveBlockers keep a live restore from writing a control plane's keys. They are checked in this order.
	liveBlockers = []blocker{migratingBlocker, movedBlocker, halfRestoredBlocker, recreatedBlocker, deletedBlocker}
)

// includes reports whether the user has asked for a control plane, and so accepts that it was recreated or deleted.
//
// The user can list the control plane in includeControlPlanes, or name it as the target of the restore. The target of
// an undelete does not count: an undelete picks its own Backup, so the user has not chosen a predecessor's data.
func (s Survey) includes(plane controlPlane) bool {
	isChosenTarget := s.namesOneTarget() && !s.cp.Undeletes()
	return isChosenTarget || s.isExplicitlyIncluded(plane)
}

// isExplicitlyIncluded reports whether the option includeControlPlanes has a control plane: as namespace/name, by its
// name alone, or by its root.
func (s Survey) isExplicitlyIncluded(plane controlPlane) bool {
	for _, spelling := range []string{plane.name(), path.Base(plane.name()), string(plane.root)} {
		if slices.Contains(s.cp.IncludeControlPlanes, spelling) {
			return true
		}
	}
	return false
}

// namesWhere lists the control planes that match a condition.
func (s Survey) namesWhere(matches func(Survey, controlPlane) bool) report.Names {
	var names report.Names
	for _, plane := range s.controlPlanes {
		if matches(s, plane) {
			names.Add(plane.name())
		}
	}
	return names
}

// describe returns the problem and the remedy for some blocked control planes.
func (b blocker) describe(names report.Names) string {
	return fmt.Sprintf(b.problem, names.Join(maxMessageNames)) + ". " + b.remedy
}

// refusalFor returns the refusal for the control planes that a blocker applies to, or nil if there are none.
func (s Survey) refusalFor(b blocker) *checkpoint.Refusal {
	blocked := s.namesWhere(b.applies)
	if blocked.Count == 0 {
		return nil
	}
	return &checkpoint.Refusal{Reason: b.reason, Message: b.describe(blocked)}
}

// isBlocked reports whether a live restore of all control planes leaves a control plane's keys unwritten.
func (s Survey) isBlocked(plane controlPlane) bool {
	if s.isSuperseded(plane) {
		return true
	}
	for _, b := range liveBlockers {
		if b.applies(s, plane) {
			return true
		}
	}
	return false
}

// Skipped returns the prefixes that a live restore of all control planes leaves unchanged.
func (s Survey) Skipped() []string {
	return s.skippedPrefixes
}

func (s Survey) findSkippedPrefixes() []string {
	if !s.cp.AllControlPlanes() {
		return nil
	}

	var prefixes []string
	for _, plane := range s.controlPlanes {
		// A prefix that the snapshot lacks need not be listed, because the restore leaves it unchanged anyway.
		if plane.state != stateAbsent && s.isBlocked(plane) {
			prefixes = append(prefixes, plane.root.Prefix())
		}
	}
	for _, root := range s.findings.NotWholeRoots {
		prefixes = append(prefixes, backupstrategy.Schema(root).Prefix())
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes)
}

// skipWarnings returns a warning for each blocker that makes the restore skip a control plane.
func (s Survey) skipWarnings() []string {
	var warnings []string
	for _, b := range liveBlockers {
		var skipped report.Names
		for _, plane := range s.controlPlanes {
			if !s.Writes(plane.root) && b.applies(s, plane) && !s.isSuperseded(plane) {
				skipped.Add(plane.name())
			}
		}
		if skipped.Count > 0 {
			warnings = append(warnings, "not restored, because "+b.describe(skipped))
		}
	}
	if refusal := s.checkWhole(); refusal != nil {
		warnings = append(warnings, "not restored, because "+refusal.Message)
	}
	return warnings
}

// checkWhole says which roots a live restore skips because the snapshot has no whole control plane there. That is no
// blocker, because an API server that Kamaji does not run has such a root too.
func (s Survey) checkWhole() *checkpoint.Refusal {
	if !s.cp.Live() || len(s.findings.NotWholeRoots) == 0 {
		return nil
	}
	var names report.Names
	for _, root := range s.findings.NotWholeRoots {
		names.Add(s.NameOf(backupstrategy.Schema(root)))
	}
	return refuse(backupsv1alpha1.ReasonPrefixNotFound,
		"the Backup has no whole state of %s. Choose a Backup or a time at which it was running", names.Join(maxMessageNames))
}

// Writes reports whether the restore writes the snapshot's keys below a root.
func (s Survey) Writes(root backupstrategy.Schema) bool {
	return s.covers(root) && !slices.Contains(s.skippedPrefixes, root.Prefix())
}

// restores reports whether a control plane's prefix gets data from the snapshot.
func (s Survey) restores(plane controlPlane) bool {
	return plane.state != stateAbsent && s.Writes(plane.root)
}

// isRestoredUser reports whether a control plane uses this etcd, and gets data from the snapshot.
func (s Survey) isRestoredUser(plane controlPlane) bool {
	return plane.usesThisEtcd() && s.restores(plane)
}
