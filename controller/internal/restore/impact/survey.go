// Package impact decides what a restore may do to each control plane: whose keys it writes, skips or deletes, and for
// whose sake it is refused. Package report only describes the result.
//
// A root is the first path segment of a key, so the keys of one control plane have the prefix /ROOT/. Kamaji calls it
// the schema. A predecessor is a deleted control plane, and its successor is the one that was created in its place.
package impact

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list

// defaultRoot is the default root of an API server that Kamaji does not run.
const defaultRoot = "registry"

// Survey matches the prefixes in a snapshot with the control planes that exist now.
type Survey struct {
	// job is the restore that the commands in messages repeat.
	job *backupsv1alpha1.RestoreJob
	// cp has the job's options and what the Backup says about its origin. findings lists the roots in the snapshot,
	// which are the first path segments of its keys.
	cp       *checkpoint.Checkpoint
	findings *checkpoint.Findings
	// dataStores are the names of the DataStores on the etcd.
	dataStores []string
	// all are the TenantControlPlanes of all DataStores.
	all []kamajiv1alpha1.TenantControlPlane
	// controlPlanes are the control planes that the restore's options cover.
	controlPlanes []controlPlane
	// successors are the control planes with a new prefix, whether or not the options cover them.
	successors []controlPlane
	// skippedPrefixes are the prefixes that a live restore of all control planes leaves unchanged.
	skippedPrefixes []string
	// fromPrefixUser names the control plane that still uses the prefix in the option fromPrefix, if there is one.
	fromPrefixUser string
}

// ReadSurvey reads the DataStores on the etcd and the TenantControlPlanes of all DataStores, and matches them with the
// prefixes in a restore's snapshot. It reads the TenantControlPlanes only if Kamaji uses the etcd, or did so at the
// time of the backup.
func ReadSurvey(
	ctx context.Context, finder *kamaji.Finder,
	job *backupsv1alpha1.RestoreJob, cp *checkpoint.Checkpoint, findings *checkpoint.Findings,
) (Survey, error) {
	stores, err := finder.DataStores(ctx, cp.Job.Namespace, cp.Application)
	if err != nil {
		return Survey{}, err
	}

	var all []kamajiv1alpha1.TenantControlPlane
	usedByKamaji := len(stores) > 0 || len(cp.Origin.ControlPlanes) > 0
	if usedByKamaji {
		all, err = finder.AllControlPlanes(ctx)
		if err != nil {
			return Survey{}, err
		}
	}
	s := NewSurvey(job, cp, findings, kamaji.DataStoreNames(stores), all)
	return s, s.readUnfinishedRestores(ctx, finder.Reader)
}

// NewSurvey returns the Survey of a restore. stores are the names of the DataStores on the etcd, and all are the
// TenantControlPlanes of all DataStores.
func NewSurvey(
	job *backupsv1alpha1.RestoreJob, cp *checkpoint.Checkpoint, findings *checkpoint.Findings,
	stores []string, all []kamajiv1alpha1.TenantControlPlane,
) Survey {
	s := Survey{
		job:            job,
		cp:             cp,
		findings:       findings,
		dataStores:     stores,
		all:            all,
		fromPrefixUser: controlPlaneWithPrefix(all, cp.FromPrefix),
	}

	usedRoots := map[backupstrategy.Schema]bool{}
	users := kamaji.UsersOf(all, stores)
	for i := range users {
		plane := s.currentControlPlane(&users[i])
		usedRoots[plane.root] = true
		if plane.hasNewPrefix() {
			s.successors = append(s.successors, plane)
		}
		s.controlPlanes = append(s.controlPlanes, plane)
	}
	for _, root := range s.controlPlaneRoots() {
		if !usedRoots[root] {
			s.controlPlanes = append(s.controlPlanes, s.previousControlPlane(root, all))
		}
	}

	outOfScope := func(plane controlPlane) bool { return !s.covers(plane.root) }
	s.controlPlanes = slices.DeleteFunc(s.controlPlanes, outOfScope)
	s.skippedPrefixes = s.findSkippedPrefixes()
	return s
}

// currentControlPlane describes a TenantControlPlane that refers to a DataStore on this etcd.
func (s Survey) currentControlPlane(current *kamajiv1alpha1.TenantControlPlane) controlPlane {
	plane := controlPlane{root: kamaji.SchemaOf(current), current: current}

	rootInSnapshot := cmp.Or(backupstrategy.SchemaOfPrefix(s.cp.FromPrefix), plane.root)
	plane.atBackup = s.backupEntry(rootInSnapshot, plane.name())
	plane.atBackup = s.entryAtTarget(plane)
	plane.state = s.stateOf(plane)
	plane.previousRoot = s.previousRootOf(plane)
	return plane
}

// previousControlPlane handles a root that the snapshot has, but that is unused on this etcd now. The root's control
// plane was either deleted, or has moved to another etcd.
func (s Survey) previousControlPlane(root backupstrategy.Schema, all []kamajiv1alpha1.TenantControlPlane) controlPlane {
	plane := controlPlane{root: root, state: stateDeleted, atBackup: s.backupEntry(root, "")}
	if elsewhere := plane.findElsewhere(all); elsewhere != nil {
		plane.state = stateMoved
		plane.current = elsewhere
	}
	return plane
}

// covers reports whether the restore's options include the keys below a root.
func (s Survey) covers(root backupstrategy.Schema) bool {
	return !s.namesOneTarget() || strings.HasPrefix(s.cp.Prefix, root.Prefix())
}

// namesOneTarget reports whether the options name a single control plane or prefix.
func (s Survey) namesOneTarget() bool {
	return s.cp.Live() && !s.cp.AllControlPlanes()
}

// namedControlPlane returns the control plane that the options name, if it uses this etcd.
func (s Survey) namedControlPlane() (_ controlPlane, found bool) {
	if !s.namesOneTarget() {
		return controlPlane{}, false
	}
	for _, plane := range s.controlPlanes {
		if plane.usesThisEtcd() {
			return plane, true
		}
	}
	return controlPlane{}, false
}

// NamedUID returns the UID of the control plane that the options name, or "".
func (s Survey) NamedUID() string {
	plane, found := s.namedControlPlane()
	if !found {
		return ""
	}
	return string(plane.current.UID)
}

// backupEntry returns the Backup's entry for a root, or an empty entry. If several control planes shared the root, it
// prefers the entry with the given name.
func (s Survey) backupEntry(root backupstrategy.Schema, name string) checkpoint.OriginControlPlane {
	identities := s.cp.Origin.Identities()
	if i := slices.Index(identities, life.OwnerOf(root, identities, name)); i >= 0 {
		return s.cp.Origin.ControlPlanes[i]
	}
	return checkpoint.OriginControlPlane{}
}

// isListedRoot reports whether the findings list a root of the snapshot. That list is incomplete if MoreRoots is set.
func (s Survey) isListedRoot(root backupstrategy.Schema) bool {
	_, listed := slices.BinarySearch(s.findings.Roots, string(root))
	return listed
}

// controlPlaneRoots returns the roots in the snapshot that belonged to a Kamaji control plane, in sorted order.
func (s Survey) controlPlaneRoots() []backupstrategy.Schema {
	var roots []backupstrategy.Schema
	for _, entry := range s.cp.Origin.ControlPlanes {
		mayBeInSnapshot := s.isListedRoot(entry.Schema) || s.findings.MoreRoots
		if mayBeInSnapshot {
			roots = append(roots, entry.Schema)
		}
	}

	// On an etcd with a DataStore, a root with Kubernetes objects counts even if the Backup does not list it.
	if len(s.dataStores) > 0 {
		for _, root := range s.findings.Roots {
			// OtherRoots are the roots that hold the keys of other programs.
			hasKubernetesObjects := !slices.Contains(s.findings.OtherRoots, root)
			if hasKubernetesObjects && root != defaultRoot {
				roots = append(roots, backupstrategy.Schema(root))
			}
		}
	}

	slices.Sort(roots)
	return slices.Compact(roots)
}

// stateOf classifies a control plane that refers to a DataStore on this etcd.
func (s Survey) stateOf(plane controlPlane) controlPlaneState {
	rootIsListed := s.isListedRoot(plane.root)
	isMissing := !rootIsListed && !s.findings.MoreRoots
	if isMissing || slices.Contains(s.findings.NotWholeRoots, string(plane.root)) {
		return stateAbsent
	}

	snapshotHasData := rootIsListed || plane.atBackup.Name != ""
	switch {
	case snapshotHasData && s.isSuccessor(plane):
		return stateRecreated
	case !rootIsListed:
		return stateUnlisted
	case s.keepsOnlyOverridesHere(plane):
		return stateMoved
	}
	return stateSame
}

// keepsOnlyOverridesHere reports whether a control plane has moved its main DataStore to another etcd since the backup.
// It then refers to this etcd only in its DataStore overrides.
func (s Survey) keepsOnlyOverridesHere(plane controlPlane) bool {
	mainStore := cmp.Or(plane.current.Status.Storage.DataStoreName, plane.current.Spec.DataStore)
	wasHere := slices.Contains(s.dataStores, plane.atBackup.DataStore)
	isHere := slices.Contains(s.dataStores, mainStore)
	return wasHere && !isHere && !plane.isMigrating()
}

// isSuccessor reports whether another control plane has written the snapshot's keys below this control plane's prefix.
func (s Survey) isSuccessor(plane controlPlane) bool {
	uid := string(plane.current.UID)
	if plane.atBackup.UID != "" {
		return !life.Of(plane.current).Owns(plane.atBackup.Identity())
	}

	backupListsControlPlanes := s.cp.Origin.ControlPlanes != nil
	hasNoEntry := plane.atBackup.Name == ""
	if backupListsControlPlanes && hasNoEntry {
		// The Backup may list the control plane under another root, because it had no prefix yet.
		hasSameUID := func(entry checkpoint.OriginControlPlane) bool { return entry.UID == uid }
		return !slices.ContainsFunc(s.cp.Origin.ControlPlanes, hasSameUID)
	}

	// The Backup has no UID, so the creation time decides. A control plane that is newer than the snapshot cannot have
	// written the keys in it.
	return !s.cp.TakenAt.IsZero() && plane.current.CreationTimestamp.After(s.cp.TakenAt.Time)
}

// Users returns the control planes that use the etcd and get data from the snapshot, by the root of their keys.
func (s Survey) Users() map[backupstrategy.Schema]*kamajiv1alpha1.TenantControlPlane {
	users := map[backupstrategy.Schema]*kamajiv1alpha1.TenantControlPlane{}
	for _, plane := range s.controlPlanes {
		if s.isRestoredUser(plane) {
			users[plane.root] = plane.current
		}
	}
	return users
}

// NameOf returns the name of the control plane that has a root. If there is none, it returns the prefix.
func (s Survey) NameOf(root backupstrategy.Schema) string {
	for _, plane := range s.controlPlanes {
		if plane.root == root {
			return plane.name()
		}
	}
	return root.Prefix()
}

// ControlPlanes returns the report's lists of control planes.
func (s Survey) ControlPlanes() report.ControlPlanes {
	lists := report.ControlPlanes{DataStores: s.dataStores}
	for _, plane := range s.controlPlanes {
		s.listByEffect(&lists, plane)
		listByState(&lists, plane)
		if s.isRestoredUser(plane) {
			listByVersion(&lists, plane)
		}
	}
	return lists
}

// listByEffect adds a control plane to the lists that say what the restore does to it.
func (s Survey) listByEffect(lists *report.ControlPlanes, plane controlPlane) {
	replacesEtcd := !s.cp.Live()
	restored := s.restores(plane)

	keysChange := replacesEtcd || restored
	if keysChange && plane.usesThisEtcd() {
		lists.Affected.Add(plane.name())
	}
	if s.cp.AllControlPlanes() && !restored {
		lists.Skipped.Add(plane.name())
	}
	if replacesEtcd && plane.state == stateAbsent {
		lists.Lost.Add(plane.name())
	}
}

// listByState adds a control plane to the lists that say how it relates to the snapshot.
func listByState(lists *report.ControlPlanes, plane controlPlane) {
	switch plane.state {
	case stateRecreated:
		lists.Replaced.Add(plane.name())
	case stateUnlisted:
		lists.Unknown.Add(plane.name())
	case stateDeleted:
		lists.Deleted.Add(string(plane.root))
	}

	if plane.state == stateMoved || plane.isMigrating() {
		lists.Moved.Add(plane.name())
	}
	if plane.isHalfRestoredInBackup() {
		lists.HalfRestored.Add(plane.name())
	}
}

// listByVersion lists a control plane unless it is known to run the same Kubernetes version as at the backup.
func listByVersion(lists *report.ControlPlanes, plane controlPlane) {
	if plane.atBackup.Version == "" {
		lists.VersionUnknown.Add(plane.name())
		return
	}
	if plane.atBackup.Version != plane.version() {
		lists.VersionChanged.Add(plane.nameWithVersions())
	}
}
