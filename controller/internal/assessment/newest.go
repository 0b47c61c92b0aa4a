package assessment

import (
	"maps"
	"slices"
	"strconv"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// newestStates has the newest good state of each lineage of an etcd. All advice to restore a lost or empty etcd takes
// its command from here.
type newestStates map[string]*newestState

// severalLineages replaces the command of a restore if the user has to choose the lineage.
const severalLineages = " It has Backups of several lineages, and the newest may be that of an empty etcd. " +
	"Choose one to restore, with --to latest if a change log follows it."

// newestState is the newest good state of one lineage.
type newestState struct {
	state    changelogstate.StoredState
	found    bool
	snapshot newestGood
	// imported means that this Backup was imported, so only the store knows whether a change log follows it.
	imported bool
	// controlPlaneUIDs are the control planes in the Backup to which the change log is applied.
	controlPlaneUIDs []string

	// bases is set only while the Backups are listed.
	bases []changelogstate.Snapshot
}

// newestGood finds the newest good snapshot of an etcd, and keeps nothing else of the Backups that it is offered.
type newestGood struct{ state *goodstate.State }

// offer reports whether a usable Backup is the newest good one so far.
func (n *newestGood) offer(backup *backupsv1alpha1.Backup) bool {
	if isOnlyHalfRestored(backup) {
		return false
	}
	state := goodstate.Dated(backup).AsRestored(backupsv1alpha1.WholeEtcd)
	n.state = goodstate.Choose(append(n.states(), state)).Newest
	return n.state != nil && n.state.Name == backup.Name
}

func (n *newestGood) states() []goodstate.State {
	if n.state == nil {
		return nil
	}
	return []goodstate.State{*n.state}
}

// add includes a Backup of a lineage.
func (all newestStates) add(backup *backupsv1alpha1.Backup, lineage string) {
	if !deletionmark.IsUsable(backup) {
		return
	}
	if all[lineage] == nil {
		all[lineage] = &newestState{}
	}
	n := all[lineage]

	if _, offered := changelogstate.OfferedBase(backup); offered {
		base, _ := changelogstate.SnapshotOf(backup)
		n.bases = append(n.bases, base)
	}

	if n.snapshot.offer(backup) {
		n.imported = backupsv1alpha1.IsImported(backup)
	}
}

// conclude chooses the states after all Backups have been added.
func (all newestStates) conclude() {
	for _, n := range all {
		n.state, n.found = changelogstate.NewestState(n.snapshot.states(), n.bases)
		for _, base := range n.bases {
			if n.state.Base != nil && base.Backup == n.state.Backup {
				n.controlPlaneUIDs = slices.Collect(maps.Values(base.State.ControlPlanes))
			}
		}
		n.bases = nil
	}
	maps.DeleteFunc(all, func(_ string, n *newestState) bool { return !n.found })
}

// adviseRestore makes a problem end with the command that restores a state, and says what that state may lack.
func (e *Etcd) adviseRestore(p *problem, n *newestState) {
	if slices.ContainsFunc(n.controlPlaneUIDs, e.lacksControlPlane) {
		p.Message += " A control plane of that Backup may have been deleted since, and the log then ends without " +
			"its data. To get it back, use 'recover --include-control-planes' instead."
	}

	p.Command = []string{"restore", n.state.Backup}
	switch target := n.state.Target(); {
	case target.Latest:
		p.Command = append(p.Command, "--to", "latest")
	case target.Revision > 0:
		p.Command = append(p.Command, "--to-revision", strconv.FormatInt(target.Revision, 10))
		p.Message += " The log cannot be used after that revision, so later writes are left out."
		if n.state.Base.Cause == changelogstate.CauseSegmentsMissing {
			p.Message += " If a mirror has the missing segments, use --to latest instead."
		}
	case n.imported:
		p.Message += " That Backup was imported. If the etcd had a change log, add --to latest."
	}
	// The BackupClass may default to Live, which needs a running etcd and does not continue the lineage.
	p.Command = append(p.Command, "--method", "Replace")

	// Without a safety snapshot, the restore keeps the old volumes. It gives them up only if a check has shown that
	// they cannot be kept, because a refusal loses nothing.
	noSafetySnapshot := e.bootstrapped && e.ReadyMembers < quorum.Of(e.Replicas)
	refused := e.evidence.Stored != nil && e.evidence.Stored.KeepOldVolumesRefused
	if noSafetySnapshot && refused {
		p.Message += " The old volume cannot be kept, so this command deletes any data that are still on it."
		p.Command = append(p.Command, "--safety-snapshot=false")
	}
}

// lacksControlPlane reports whether no control plane with a UID is known to use the etcd. A stored Backup may
// record no UID.
func (e *Etcd) lacksControlPlane(uid string) bool {
	hasUID := func(plane controlPlane) bool { return string(plane.uid) == uid }
	return uid != "" && !slices.ContainsFunc(e.controlPlanes, hasUID)
}

// adviseOnMissingCluster describes an etcd without an EtcdCluster.
func (e *Etcd) adviseOnMissingCluster(p *problem) {
	if e.applicationGone {
		e.adviseOnGoneApplication(p)
		return
	}

	var states []*newestState
	for lineage, state := range e.backups.newestStates {
		if !e.isOfDeletedApplication(lineage) {
			states = append(states, state)
		}
	}
	p.Message = "There is no EtcdCluster."
	switch len(states) {
	case 0:
		if cozystack.ApplicationOfEtcdName(e.Name) != "" && len(e.Plans) > 0 {
			p.Message += " If its Kubernetes application was deleted on purpose, delete Plan " + e.Plans[0].NameToEdit + "."
		}
		p.Message += " Find a Backup to restore. If the Backups were deleted, 'import' finds their snapshots."
		p.Command = e.Select("backups")
	case 1:
		p.Message += " Unless that is intended, restore its newest state."
		e.adviseRestore(p, states[0])
	default:
		p.Message += severalLineages
		p.Command = e.Select("backups")
	}
}

// adviseRestoringLineage adds a remedy that calls for a restore, with the newest state of the cluster's own lineage.
func (e *Etcd) adviseRestoringLineage(p *problem, remedy string) {
	if e.NewestBackup == nil && !e.protectionHidden {
		p.Message += " Keep any volume that is left: there is no Backup to restore."
		return
	}

	p.Message += " " + remedy + "."
	if state := e.backups.newestStates[e.lineage]; state != nil {
		e.adviseRestore(p, state)
	} else if e.NewestBackup != nil {
		// All Backups are safety snapshots, so the user has to choose.
		p.Command = e.Select("backups")
	}
}
