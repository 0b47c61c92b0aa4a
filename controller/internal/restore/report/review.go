package report

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// messageNames is the number of names in one warning or refusal. The report lists more.
const messageNames = 5

const removedNodesRemedy = "A kubelet registers only at startup, so restart the kubelet of each after the restore. " +
	"Pause Cluster API until then, because it deletes the machines of missing Nodes. A restore with method Live keeps Nodes"

// blocker is a reason not to restore a control plane.
type blocker struct {
	reason  string
	applies func(Survey, controlPlane) bool
	// problem is a format string for the names of the control planes.
	problem, remedy string
}

var (
	moving = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneMoved,
		applies: func(_ Survey, p controlPlane) bool { return p.migrating() },
		problem: "Kamaji is migrating %s to another DataStore",
		remedy:  "Wait until the migration has finished, or set spec.dataStore back",
	}
	movedAway = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneMoved,
		applies: func(_ Survey, p controlPlane) bool { return p.state == moved },
		problem: "%s moved to another DataStore, so no API server would read the restored keys",
		remedy:  "Restore a Backup of that etcd, or migrate back first",
	}
	halfRestored = blocker{
		reason:  backupsv1alpha1.ReasonBackupHalfRestored,
		applies: func(_ Survey, p controlPlane) bool { return p.halfRestored() },
		problem: "the Backup holds a half-restored state of %s, on which controllers could delete volumes",
		remedy:  "Choose a Backup from before or after the unfinished restore",
	}
	recreatedSince = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneNotNamed,
		applies: func(s Survey, p controlPlane) bool { return p.state == recreated && !s.includes(p) },
		problem: "the Backup holds the data and Secrets of a predecessor of %s (recreated since the backup)",
		remedy:  "To restore them anyway, list each name in spec.options.includeControlPlanes",
	}
	deletedSince = blocker{
		reason:  backupsv1alpha1.ReasonControlPlaneNotNamed,
		applies: func(s Survey, p controlPlane) bool { return p.state == deleted && !s.includes(p) },
		problem: "no TenantControlPlane uses the keys of %s",
		remedy:  "To restore the keys anyway, list each name in spec.options.includeControlPlanes, or use method Replace",
	}
	// liveBlockers keep a live restore from writing a control plane's keys.
	liveBlockers = []blocker{moving, movedAway, halfRestored, recreatedSince, deletedSince}
)

// includes reports whether the options name a control plane. An undelete picks its own Backup, so naming its target does not accept the
// data of a predecessor.
func (s Survey) includes(p controlPlane) bool {
	return s.named() && !s.cp.Undeletes() || s.lists(p)
}

func (s Survey) lists(p controlPlane) bool {
	return slices.ContainsFunc(s.cp.IncludeControlPlanes, func(name string) bool {
		return name == p.name() || name == path.Base(p.name()) || name == p.root
	})
}

// names lists the control planes that match.
func (s Survey) names(match func(Survey, controlPlane) bool) (n Names) {
	for _, p := range s.controlPlanes {
		if match(s, p) {
			n.Add(p.name())
		}
	}
	return n
}

// refusalFor returns the refusal for the control planes that a blocker applies to, or nil.
func (s Survey) refusalFor(o blocker) *checkpoint.Refusal {
	n := s.names(o.applies)
	if n.Count == 0 {
		return nil
	}
	return &checkpoint.Refusal{Reason: o.reason, Message: fmt.Sprintf(o.problem, n.Join(messageNames)) + ". " + o.remedy}
}

// Skipped returns the prefixes that a live restore of all control planes leaves unchanged.
func (s Survey) Skipped() []string { return s.skipped }

func (s Survey) findSkipped() []string {
	var prefixes []string
	for _, p := range s.controlPlanes {
		if s.cp.AllControlPlanes() && p.state != absent && slices.ContainsFunc(liveBlockers, func(o blocker) bool { return o.applies(s, p) }) {
			prefixes = append(prefixes, prefixOf(p.root))
		}
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes)
}

// Writes reports whether the restore writes the snapshot's keys below a root.
func (s Survey) Writes(root string) bool {
	return s.covers(root) && !slices.Contains(s.skipped, prefixOf(root))
}

func (s Survey) restores(p controlPlane) bool { return p.state != absent && s.Writes(p.root) }

// Refusal returns why the restore must not touch its control planes, or nil.
func (s Survey) Refusal() *checkpoint.Refusal {
	if !s.cp.Live() {
		// Replace cannot leave a prefix out. In a disaster recovery all control planes are new, and are meant to get the old data.
		if s.cp.Origin.SameLineage && !s.cp.RequireUnmodified {
			return s.refusalFor(recreatedSince)
		}
		return nil
	}
	if s.cp.AllControlPlanes() && (s.findings.MoreRoots || slices.ContainsFunc(s.findings.Roots, s.Writes)) {
		return nil
	}
	if refusal := s.originRefusal(); refusal != nil {
		return refusal
	}
	for _, o := range liveBlockers {
		if refusal := s.refusalFor(o); refusal != nil {
			return refusal
		}
	}
	return s.unfinishedRefusal()
}

// Review decides what the restore may touch, and what to warn about.
func (s Survey) Review(facts artifact.Facts) checkpoint.Review {
	r := checkpoint.Review{Refusal: cmp.Or(s.Refusal(), s.boundEncryption(facts)), Skipped: s.skipped, ControlPlaneUID: s.NamedUID()}
	warn := func(n Names, format string) {
		if n.Count > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf(format, n.Join(messageNames)))
		}
	}
	if r.Refusal == nil {
		r.Warnings = s.skipWarnings()
		warn(s.names(func(s Survey, p controlPlane) bool { return p.state == recreated && s.restores(p) }),
			"the data and Secrets of a predecessor are restored into %s (recreated since the backup)")
	}
	warn(s.names(servedEmpty), "%s has been serving without its data. Kubelets that reached it have stopped their Pods, "+
		"and start them again after the restore")
	warn(s.versionChanges(), "the Kubernetes minor version differs for %s. The restore does not change the version. "+
		"Check that it still serves the API versions of the stored objects, and expect add-ons to be those of the Backup")
	if s.cp.Live() {
		return r
	}
	if s.cp.Origin.SameLineage && !s.cp.RequireUnmodified {
		warn(s.names(deletedSince.applies), deletedSince.problem+
			". They are restored, and a control plane that is created with that prefix gets them")
	}
	warn(s.names(moving.applies), moving.problem+", and would copy a mix of old and new keys. "+moving.remedy)
	warn(s.names(halfRestored.applies), halfRestored.problem+". No API server is left running on it. "+
		"Restore another Backup with spec.options.controlPlane before you start one")
	if d := facts.Difference; d != nil && s.findings.LiveError == "" {
		removed, returning := s.nodes(d.Vanish.Nodes), s.nodes(d.Appear.Nodes)
		warn(removed, "the restore removes "+text.Count(removed.Count, "Node")+" that joined after the backup: %s. "+removedNodesRemedy)
		warn(returning, "the restore recreates "+text.Count(returning.Count, "deleted Node")+": %s. Delete each whose machine is gone")
		r.RemovedNodes, r.ReturningNodes = checkpoint.Names(removed), checkpoint.Names(returning)
	}
	return r
}

// NamedUID returns the UID of the control plane that the options name, or "".
func (s Survey) NamedUID() string {
	if i := slices.IndexFunc(s.controlPlanes, controlPlane.uses); s.named() && i >= 0 {
		return string(s.controlPlanes[i].current.UID)
	}
	return ""
}

func (s Survey) skipWarnings() (warnings []string) {
	for _, o := range liveBlockers {
		skipped := o
		skipped.applies = func(s Survey, p controlPlane) bool { return !s.Writes(p.root) && o.applies(s, p) }
		if refusal := s.refusalFor(skipped); refusal != nil {
			warnings = append(warnings, "not restored, because "+refusal.Message)
		}
	}
	return warnings
}

// versionChanges lists the restored control planes whose Kubernetes minor version has changed.
func (s Survey) versionChanges() (n Names) {
	for _, p := range s.controlPlanes {
		if p.uses() && s.restores(p) && p.atBackup.Version != "" && database.MinorOf(p.atBackup.Version) != database.MinorOf(p.version()) {
			n.Add(p.versions())
		}
	}
	return n
}

// nodes turns a list of root/name into names for the report. Nodes of deleted control planes are left out.
func (s Survey) nodes(keys []string) (n Names) {
	for _, key := range keys {
		root, node, _ := strings.Cut(key, "/")
		if !slices.ContainsFunc(s.controlPlanes, func(p controlPlane) bool { return p.root == root && !p.uses() }) {
			n.Add(node + " (" + s.NameOf(root) + ")")
		}
	}
	return n
}

// Encryption is the result of checking the snapshot's encryption keys.
type Encryption struct {
	// Unknown lists the keys that API servers lack, and Unchecked those for which that could not be determined.
	Unknown, Unchecked Names
}

// AddTo adds the refusal or the warnings to a review.
func (e Encryption) AddTo(r *checkpoint.Review, allowed bool) {
	if e.Unchecked.Count > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the snapshot is encrypted with %s. Make sure that the API server's "+
			"EncryptionConfiguration has each key, because this could not be checked", e.Unchecked.Join(messageNames)))
	}
	if e.Unknown.Count == 0 {
		return
	}
	problem := fmt.Sprintf("the snapshot needs %s that the API server does not appear to have: %s. Without %s it cannot read the data, "+
		"and may not start. Add %[3]s to its EncryptionConfiguration", text.Form(e.Unknown.Count, "an encryption key", "encryption keys"),
		e.Unknown.Join(messageNames), text.Form(e.Unknown.Count, "that key", "those keys"))
	if allowed || r.Refusal != nil {
		r.Warnings = append(r.Warnings, problem)
		return
	}
	r.Refusal = &checkpoint.Refusal{
		Reason:  backupsv1alpha1.ReasonEncryptionKeyUnknown,
		Message: problem + ", or choose a newer Backup. To restore anyway, set spec.options.allowUnknownEncryptionKeys to true",
	}
}
