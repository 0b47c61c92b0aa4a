package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// PrintPlan prints what the user is asked to confirm.
func (r *Report) PrintPlan() {
	staging := " Restores are staged in the store of BackupClass " + cmp.Or(r.StagingClass, r.Class) + "."
	if r.FromPrivateStore && !r.Rehearse {
		staging = ""
	}
	r.Notef("Plan: recover %s from %s.%s\n", r.countSubjects(), r.DescribeSource(), staging)
	if r.FromMirror() {
		r.Notef("During the restores, the controller has the private key in Secret %s.\n", r.PrivateKeySecret)
	}
	if !r.SourceTrusted {
		r.Notef("Tenants can write the source, and forge the namespaces, data, keys and values below. " +
			"Check that you expect each snapshot.\n")
	}
	if len(r.SigningKeys) > 0 {
		keyIDs := slices.Sorted(maps.Keys(r.SigningKeys))
		r.Notef("If you continue, the controller will permanently trust change logs that are signed with key %s.\n",
			strings.Join(keyIDs, " or "))
	}

	var warnings notes
	for _, t := range r.Etcds {
		if !r.Brief() {
			r.printDetails(t)
			continue
		}
		for _, warning := range t.Warnings {
			warnings.add(t.Name, warning)
		}
	}

	r.printOverview(r.planOverview(), "ACTION")
	r.printNotes("", r.plannedChanges())
	r.printNotes(terminal.Yellow("Warning: "), warnings)
	for _, place := range r.Unsearched {
		r.Notef("\nCould not look for newer snapshots in %s\n", place)
	}
	if slices.ContainsFunc(r.Etcds, (*execution.Etcd).Recoverable) {
		r.printConsequences()
	}
}

// countSubjects counts the etcds that are replaced, or else the control planes that return.
func (r *Report) countSubjects() string {
	etcds := 0
	controlPlanes := 0
	for _, t := range r.Etcds {
		if t.Action != planning.KeepRunning {
			etcds++
		}
		controlPlanes += len(t.ControlPlanes)
	}
	if etcds > 0 {
		return text.Count(etcds, "etcd")
	}
	return text.Count(controlPlanes, "control plane")
}

func (r *Report) planOverview() *overview {
	o := r.newOverview(r.describePlan)
	for _, t := range r.Etcds {
		for _, n := range t.Namespaces {
			if n.Missing && t.HasTenants() && n.Tenant == nil {
				o.fail(n.Name, "no copy has its Tenant: create it yourself")
			}
		}
	}
	return o
}

func (r *Report) describePlan(t *execution.Etcd, cp *planning.ControlPlane) (action, cause string) {
	if cp == nil {
		if t.Action == planning.AlreadyRestored {
			return "already restored", ""
		}
		return "restore", ""
	}

	cause = cmp.Or(cp.WhyLacksData, cp.WhyOutdated)
	if obstacle := r.CreationObstacle(cp); r.Full && !cp.Exists && obstacle != "" {
		cause = cmp.Or(cp.WhyLacksData, "it is not created, because "+obstacle)
	} else if cp.LeftOut {
		cause = whyLeftOut(t, cp)
	}

	stopsEtcd := t.Action == planning.Restore && t.HasData()
	isStopped := cp.NeedsRestore || stopsEtcd
	switch {
	case cp.Exists && isStopped:
		action = "stop, and replace its data"
	case cp.Exists && t.Action == planning.Restore:
		action = "restore its data"
	case cp.Rebuilt && t.Action != planning.AlreadyRestored:
		action = "restore and create"
	case cp.Exists:
		action = "keep"
	case !r.CreatesControlPlanes():
		action = "restore, and print its manifest"
	case r.CreationObstacle(cp) != "":
		action = "restore, but do not create: " + r.CreationObstacle(cp)
	case cp.NeedsRestore:
		action = "create, then restore its data"
	default:
		action = "restore and create"
	}
	if r.ReturnsAsApplication(cp) {
		action += ", with its application"
	}
	return action, cause
}

// plannedChanges names everything that the run creates or changes besides the control planes.
func (r *Report) plannedChanges() notes {
	var changes notes
	for _, t := range r.Etcds {
		if !t.Recoverable() {
			continue
		}
		for _, n := range t.Namespaces {
			r.addNamespaceChanges(&changes, t, n)
		}
		if !r.Full && !t.NamespaceExists {
			changes.add(t.Name.Namespace, "create the namespace")
		}
		if t.ReleasesKey {
			changes.add(t.Name.Namespace, "release the S3 key of the earlier namespace of that name to this one, "+
				"whose tenant can then read the earlier snapshots")
		}
		if t.InheritsFolder {
			changes.add(t.Name.Namespace, "give this namespace the folder of the earlier one of that name, "+
				"so that its tenant can restore the earlier snapshots")
		}
		if t.Installer.Description != "" {
			changes.add(t.Name, t.Installer.Description)
		}
		if t.Rebuilt() != nil && startsRestore(t) {
			changes.add(t.Name, "a RestoreJob recreates it with its application, from the stored values and keys")
		}
		if t.EnablesEtcd {
			changes.add(t.Name.Namespace, "set etcd: true in the Tenant")
		}

		switch t.Action {
		case planning.KeepRunning:
			changes.add(t.Name, "it keeps running, and its other control planes keep their data")
			continue
		case planning.AlreadyRestored:
			changes.add(t.Name, "already restored. To restore it again, delete its RestoreJob, and use --overwrite-etcd")
		case planning.FollowEarlierRestore:
			changes.add(t.Name, "follow RestoreJob "+t.ResumedJob().Name+" of an earlier run")
		case planning.Restore:
			if t.HasData() {
				changes.add(t.Name, "it "+t.DescribeData()+": stop it, and replace its data")
			}
		}
		if t.SourceIsNewer() {
			changes.add(t.Name, "its state passes over newer data in the source, up to "+state.FormatSecond(t.End.Time))
		}
	}
	return changes
}

func (r *Report) addNamespaceChanges(changes *notes, t *execution.Etcd, n *planning.NamespacePlan) {
	newLabels := maps.Clone(n.NewLabels)
	switch {
	case !n.Missing:
	case !t.HasTenants():
		changes.add(n.Name, "create the namespace")
		if n == t.Home() && newLabels[cozystack.LabelNamespaceEtcd] == n.Name {
			// This label would give each etcd a line of its own, and says only that it is in its namespace.
			delete(newLabels, cozystack.LabelNamespaceEtcd)
		}
	case n.Tenant != nil:
		changes.add(n.Name, "create the Tenant")
	}
	if len(newLabels) > 0 {
		changes.add(n.Name, "label the namespace "+labels.Set(newLabels).String())
	}
	if n.UsesEtcd && len(n.Pools) > 0 {
		changes.add(n.Name, "create the missing worker pools")
	}
	if n.UsesEtcd && len(n.Plans) > 0 && !r.Rehearse {
		changes.add(n.Name, "create the missing Plans")
	}
}

// printConsequences says what is lost, what is stopped, and what becomes of the mirror.
func (r *Report) printConsequences() {
	r.Notef("\nLost: all writes after these times")
	if r.Full {
		r.Notef(", disks, addresses, other applications, and the Secrets that tenants mounted")
	}
	r.Notef(".\n")
	replaysLog := func(t *execution.Etcd) bool {
		return slices.ContainsFunc(t.States(), func(s *state.State) bool { return s.Position.DiffersFromBase() })
	}
	if slices.ContainsFunc(r.Etcds, replaysLog) {
		r.Notef("A restore with a change log also drops the keys that have an etcd lease, such as Events.\n")
	}
	r.Notef("Downtime: nothing that is in use is stopped, unless a line above says so.\n")
	if r.Credentials != "" {
		r.Notef("The credentials in Secret %s are copied into the namespace of each etcd that lacks them.\n",
			r.Credentials)
	}

	switch {
	case !r.Full:
	case r.Rehearse && !r.FromMirror():
		r.Notef("This rehearsal creates no Plan.\n")
	case !r.FromMirror():
	case r.Rehearse:
		r.Notef("This rehearsal creates no Plan, and does not change the mirror.\n")
	case r.TakesOverMirror:
		r.Notef("Once every tenant is recovered or excluded, BackupMirror %s is made writable.\n"+
			"It then gets new copies, and its retention deletes old ones.\n", r.Mirror)
	case r.MirrorReadOnly:
		r.Notef("BackupMirror %s stays read-only, because only a run with -A changes it.\n", r.Mirror)
	case r.AllNamespaces && slices.ContainsFunc(r.Etcds, startsRestore):
		r.Notef("%s BackupMirror %s is writable, so its retention deletes copies, and no other writer is noticed. "+
			"In a new cluster, set its spec.readOnly first.\n", terminal.Yellow("Warning:"), r.Mirror)
	}
}

func startsRestore(t *execution.Etcd) bool {
	return t.Action == planning.Restore
}
