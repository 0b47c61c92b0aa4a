package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// PrintPlan prints what the user is asked to confirm.
func (r *Report) PrintPlan() {
	subject := "etcd"
	if slices.ContainsFunc(r.Tenants, func(t *planning.Tenant) bool { return t.Deleted != nil }) {
		subject = "control plane"
	}
	r.Notef("Plan: recover %s from %s. Restores are staged in the store of BackupClass %s.\n",
		text.Count(len(r.Tenants), subject), r.DescribeSource(), cmp.Or(r.StagingClass, r.Class))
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

	for _, t := range r.Tenants {
		if !r.Brief() {
			r.printTenantPlan(t)
		} else if !r.Full {
			r.printBriefPlan(t)
		}
	}
	if r.Full {
		r.printFullPlan()
	}
	if r.Brief() {
		r.printWarnings()
	}
}

func (r *Report) printField(label string, value any) {
	r.Notef("  %-15s %s\n", label+":", value)
}

// printBriefPlan says what returns of an etcd, from when, and what is lost.
func (r *Report) printBriefPlan(t *planning.Tenant) {
	r.Notef("\n%s\n", t.Name)
	if !t.Recoverable() {
		r.printField("Refused", terminal.Red(command.Explain(t.Err)))
		return
	}

	r.printField("Recovers to", moment.Describe(t.RecoveredTime().Truncate(time.Second), r.Now))
	if t.SourceIsNewer() {
		r.printField("Passes over", describeNewer(t))
	}
	r.printField("Etcd", describeSteps(t))
	for _, cp := range t.ControlPlanes {
		r.printField("Control plane", cp.Name.String()+": "+r.describeControlPlane(cp))
	}
	if t.Restored {
		return
	}
	r.printField("Lost", "all writes after that time")
	if t.HasData() {
		r.printField("Downtime", "all control planes on this etcd, while it is replaced")
	}
}

// printWarnings prints each warning once, with the etcds that it concerns.
func (r *Report) printWarnings() {
	concerned := map[string][]string{}
	for _, t := range r.Tenants {
		for _, warning := range t.Warnings {
			concerned[warning] = append(concerned[warning], t.Name.String())
		}
	}
	for _, warning := range slices.Sorted(maps.Keys(concerned)) {
		etcds := strings.Join(concerned[warning], ", ")
		if len(r.Tenants) > 1 && len(concerned[warning]) == len(r.Tenants) {
			etcds = "each etcd"
		}
		r.Notef("%s %s: %s\n", terminal.Yellow("Warning:"), etcds, warning)
	}
}

func (r *Report) printTenantPlan(t *planning.Tenant) {
	r.Notef("\n%s\n", t.Name)
	if t.Snapshot != nil {
		age := terminal.Age(r.Now, t.Snapshot.TakenAt)
		r.printField("Snapshot", state.DescribeSnapshot(t.Snapshot)+", "+age+" old")
	}
	if t.Err == nil {
		if !t.Resumed() {
			r.printField("Recovers to", r.describeTarget(t))
		}
		if t.SourceIsNewer() {
			r.printField("Passes over", describeNewer(t))
		}
		r.printField("Etcd", describeSteps(t))
		for _, cp := range t.ControlPlanes {
			r.printField("Control plane", cp.Name.String()+": "+r.describeControlPlane(cp))
		}
	}
	for _, warning := range t.Warnings {
		r.printField("Warning", terminal.Yellow(warning))
	}
	if t.Err != nil {
		r.printField("Refused", terminal.Red(command.Explain(t.Err)))
	}
}

// describeTarget says which state the etcd is recovered to.
func (r *Report) describeTarget(t *planning.Tenant) string {
	if t.Position == nil {
		if t.WhyNoLog != "" {
			return "the snapshot; " + t.WhyNoLog
		}
		return "the snapshot, without any change log"
	}

	at := moment.Describe(t.Position.Time.Truncate(time.Second), r.Now)
	if !t.Position.DiffersFromBase() {
		return at + ": the snapshot, because its change log has no change until then"
	}
	revision := t.Position.Recorded
	return fmt.Sprintf("%s: revision %d, from the snapshot and its change log", at, revision)
}

func describeNewer(t *planning.Tenant) string {
	return "newer data in the source, up to " + state.FormatSecond(t.End.Time)
}

// describeSteps says what happens to the etcd. The result is a string, or a colored text for the terminal.
func describeSteps(t *planning.Tenant) any {
	switch {
	case t.Deleted != nil:
		return "it keeps running, and its other control planes keep their data"
	case t.Restored:
		return "already restored, by RestoreJob " + t.Job.Name +
			". To restore it again, delete that job and use --overwrite-etcd " + t.Name.String()
	case t.Resumed():
		return "follow RestoreJob " + t.Job.Name + " of an earlier run"
	case t.HasData():
		return terminal.Yellow("it " + t.DescribeData() + ". The restore replaces its data")
	}

	var steps []string
	if !t.NamespaceExists {
		steps = append(steps, "create the namespace")
	}
	steps = append(steps, cmp.Or(t.Installer.Description, "already installed"), "restore the data")
	return strings.Join(steps, "; ")
}

// describeControlPlane says what happens to a control plane's keys, and then what happens to the control plane.
func (r *Report) describeControlPlane(cp *planning.ControlPlane) string {
	if !cp.InOwnNamespace {
		return "its namespace is missing or is not this tenant's, so its keys are not restored and it is not created"
	}
	return describeKeys(cp) + "; " + r.describeAction(cp)
}

func describeKeys(cp *planning.ControlPlane) string {
	allPresent := len(cp.KeysWithOutcome(importer.Present)) == len(cp.Keys)
	switch {
	case len(cp.Keys) == 0:
		return "its keys are not available, so its kubeconfigs, tokens and nodes become invalid"
	case cp.HasOtherKeys():
		return "it keeps its current keys"
	case allPresent:
		return "it has its keys"
	}
	return "restore its keys"
}

func (r *Report) describeAction(cp *planning.ControlPlane) string {
	switch {
	case cp.NeedsRestore:
		return "stop or create it, and replace its data"
	case cp.WhyLacksData != "":
		return cp.WhyLacksData
	case cp.Exists:
		return "it exists, and is not changed"
	case !r.CreatesControlPlanes():
		return "print its manifest or settings"
	}

	if obstacle := r.CreationObstacle(cp); obstacle != "" {
		return "not created, because " + obstacle
	}
	return "create it"
}
