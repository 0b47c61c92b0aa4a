package impact

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxMessageNames limits the names in one warning or refusal. The report lists more.
const maxMessageNames = 5

const removedNodesRemedy = "A kubelet registers only at startup, so restart the kubelet of each after the restore. " +
	"Cluster API deletes the machines of missing Nodes without a drain, unless an administrator has paused it"

// Refusal returns why the restore must not touch its control planes, or nil.
func (s Survey) Refusal() *checkpoint.Refusal {
	if !s.cp.Live() {
		// The method Replace cannot leave out a prefix, so Review only warns about the other blockers.
		if s.replaceRewindsHistory() {
			return s.refusalFor(recreatedBlocker)
		}
		return nil
	}

	// A restore of all control planes skips the blocked ones. It is refused only if it would skip everything.
	if s.cp.AllControlPlanes() && s.writesAnyRoot() {
		return s.checkNewPrefix()
	}

	if refusal := cmp.Or(s.checkOrigin(), s.checkNewPrefix(), s.checkWhole()); refusal != nil {
		return refusal
	}
	for _, b := range liveBlockers {
		if refusal := s.refusalFor(b); refusal != nil {
			return refusal
		}
	}
	return s.checkUnfinishedOperations()
}

// replaceRewindsHistory reports whether the method Replace returns the running cluster to an earlier state of its own.
//
// That is not the case in a disaster recovery, where all control planes are new and are meant to get the old data. Nor
// is it the case with RequireUnmodified, because such a restore leaves the data as they are.
func (s Survey) replaceRewindsHistory() bool {
	// SameLineage is true if the running cluster continues the history of the Backup.
	return s.cp.Origin.SameLineage && !s.cp.RequireUnmodified
}

// writesAnyRoot reports whether the restore writes the keys below at least one root. An unlisted root counts.
func (s Survey) writesAnyRoot() bool {
	isWritten := func(root string) bool { return s.Writes(backupstrategy.Schema(root)) }
	return s.findings.MoreRoots || slices.ContainsFunc(s.findings.Roots, isWritten)
}

// Review decides what the restore may touch, and what to warn about.
func (s Survey) Review(facts database.Facts) checkpoint.Review {
	review := checkpoint.Review{
		Refusal:         cmp.Or(s.Refusal(), s.checkEncryptionAllowsMove(facts)),
		Skipped:         s.skippedPrefixes,
		Recreated:       s.Recreated(),
		ControlPlaneUID: s.NamedUID(),
	}

	if review.Refusal == nil {
		review.Warn(s.skipWarnings()...)
		if s.cp.Live() || s.guardsNeighbors() {
			review.Warn(s.NewPrefixAdvice())
		}
		review.Purge = s.Purgeable()
		review.Unowned = s.Unowned()
		s.warnAboutPredecessors(&review)
	}
	warnAbout(&review, s.namesWhere(servesWithoutData),
		"%s has been serving without its data. Kubelets that reached it have stopped their Pods, "+
			"and start them again after the restore")
	warnAbout(&review, s.minorVersionChanges(),
		"the Kubernetes minor version differs for %s. The restore does not change the version. "+
			"Check that it still serves the API versions of the stored objects, "+
			"and expect add-ons to be those of the Backup")

	if !s.cp.Live() {
		review.Emptied = checkpoint.Names(s.ControlPlanes().Lost)
		s.warnAboutUnusedKeys(&review)
		s.warnAboutBlockers(&review)
		s.warnAboutTokens(&review)
		s.reviewNodes(&review, facts)
	}
	return review
}

// warnAbout adds a warning to a review, unless there are no names. The format takes the joined names.
func warnAbout(review *checkpoint.Review, names report.Names, format string) {
	if names.Count > 0 {
		review.Warn(fmt.Sprintf(format, names.Join(maxMessageNames)))
	}
}

// warnAboutPredecessors names the control planes that get the data of a predecessor. The restore of a deleted
// application has no other purpose, and gets no warning.
func (s Survey) warnAboutPredecessors(review *checkpoint.Review) {
	names := s.namesWhere(getsDataOfPredecessor)
	if names.Count == 0 || s.cp.ReturnsApplication() {
		return
	}
	warning := fmt.Sprintf("the data and Secrets of a predecessor are restored into %s (recreated since the backup)",
		names.Join(maxMessageNames))
	review.Warnings = append(review.Warnings, checkpoint.Note{Code: checkpoint.CodePredecessorRestored, Text: warning})
}

func getsDataOfPredecessor(s Survey, plane controlPlane) bool {
	return plane.state == stateRecreated && s.restores(plane)
}

// Recreated returns the prefixes of the control planes that get the data of a predecessor.
func (s Survey) Recreated() []string {
	var prefixes []string
	for _, plane := range s.controlPlanes {
		if getsDataOfPredecessor(s, plane) {
			prefixes = append(prefixes, plane.root.Prefix())
		}
	}
	return prefixes
}

// minorVersionChanges lists the restored control planes whose Kubernetes minor version has changed since the backup.
func (s Survey) minorVersionChanges() report.Names {
	var names report.Names
	for _, plane := range s.controlPlanes {
		if !s.isRestoredUser(plane) || plane.atBackup.Version == "" {
			continue
		}
		if database.MinorOf(plane.atBackup.Version) != database.MinorOf(plane.version()) {
			names.Add(plane.nameWithVersions())
		}
	}
	return names
}

// warnAboutBlockers warns about blocked control planes. The method Replace restores them anyway, because it cannot
// leave out a prefix.
func (s Survey) warnAboutBlockers(review *checkpoint.Review) {
	warnAbout(review, s.namesWhere(migratingBlocker.applies), migratingBlocker.problem+
		", and would copy a mix of old and new keys. "+migratingBlocker.remedy)
	warnAbout(review, s.namesWhere(halfRestoredBlocker.applies), halfRestoredBlocker.problem+
		". No API server is left running on it. "+
		"Restore another Backup with spec.options.controlPlane before you start one")
}

// warnAboutTokens warns that the method Replace cannot keep the bootstrap tokens of recreated control planes.
func (s Survey) warnAboutTokens(review *checkpoint.Review) {
	if review.Refusal != nil || s.cp.RequireUnmodified {
		return
	}
	warnAbout(review, s.namesWhere(getsDataOfPredecessor),
		"the restore removes the new bootstrap tokens of %s. Create them again afterwards, so that machines can join. "+
			"A restore with method Live keeps them")
}

// reviewNodes lists the Nodes that the method Replace removes and recreates.
func (s Survey) reviewNodes(review *checkpoint.Review, facts database.Facts) {
	if s.findings.LiveError != "" {
		s.warnAboutUnknownNodes(review)
		return
	}
	if facts.Difference == nil {
		return
	}

	// A Node vanishes if only the running etcd has it, and appears if only the snapshot has it.
	removed := s.nodeNames(facts.Difference.Vanish.Nodes)
	review.RemovedNodes = checkpoint.Names(removed)
	warnAbout(review, removed, "the restore removes "+text.Count(removed.Count, "Node")+
		" that joined after the backup: %s. "+removedNodesRemedy+". A restore with method Live keeps Nodes")

	returning := s.nodeNames(facts.Difference.Appear.Nodes)
	review.ReturningNodes = checkpoint.Names(returning)
	warnAbout(review, returning, "the restore recreates "+text.Count(returning.Count, "deleted Node")+
		": %s. Delete each whose machine is gone")
}

// warnAboutUnknownNodes warns that Nodes may be removed, for an etcd whose live keys could not be listed.
func (s Survey) warnAboutUnknownNodes(review *checkpoint.Review) {
	if review.Refusal != nil || s.cp.RequireUnmodified {
		return
	}
	warnAbout(review, s.namesWhere(Survey.isRestoredUser),
		"the Nodes of %s were not compared, and the restore removes any that joined after the backup. "+
			removedNodesRemedy)
}

// nodeNames turns a list of root/name into names for the report. It leaves out the Nodes of control planes that were
// deleted or have moved away.
func (s Survey) nodeNames(nodes []string) report.Names {
	var names report.Names
	for _, rootAndName := range nodes {
		root, name, _ := strings.Cut(rootAndName, "/")
		if schema := backupstrategy.Schema(root); !s.isAbandonedRoot(schema) {
			names.Add(name + " (" + s.NameOf(schema) + ")")
		}
	}
	return names
}

// isAbandonedRoot reports whether a root belongs to a control plane that no longer uses this etcd.
func (s Survey) isAbandonedRoot(root backupstrategy.Schema) bool {
	for _, plane := range s.controlPlanes {
		if plane.root == root && !plane.usesThisEtcd() {
			return true
		}
	}
	return false
}
