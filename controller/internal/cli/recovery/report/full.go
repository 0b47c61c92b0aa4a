package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const lostWithFull = "Lost: all writes after these times, disks, addresses, other applications, " +
	"and the Secrets that tenants mounted into their API servers.\n"

// summary has one line for each namespace.
type summary struct {
	parts      map[string][]string
	incomplete map[string]bool
}

func newSummary() summary {
	return summary{parts: map[string][]string{}, incomplete: map[string]bool{}}
}

// addf adds a part to a namespace's line. Several etcds can say the same of an ancestor.
func (l summary) addf(namespace, format string, args ...any) {
	if part := fmt.Sprintf(format, args...); !slices.Contains(l.parts[namespace], part) {
		l.parts[namespace] = append(l.parts[namespace], part)
	}
}

// failf adds something that does not return.
func (l summary) failf(namespace, format string, args ...any) {
	l.incomplete[namespace] = true
	l.addf(namespace, format, args...)
}

func (r *Report) printSummary(lines summary) {
	r.Notef("\n")
	for _, namespace := range slices.Sorted(maps.Keys(lines.parts)) {
		line := strings.Join(lines.parts[namespace], "; ")
		if lines.incomplete[namespace] {
			r.Notef("%s: %s: %s\n", namespace, terminal.Red("incomplete"), line)
		} else {
			r.Notef("%s: %s\n", namespace, line)
		}
	}
	r.Notef("\n" + lostWithFull)
}

// printFullPlan names everything that --full creates or changes.
func (r *Report) printFullPlan() {
	r.printSummary(r.summarizePlan())
	replaysLog := func(t *planning.Tenant) bool { return t.Position.DiffersFromBase() }
	if slices.ContainsFunc(r.Tenants, replaysLog) {
		r.Notef("A restore with a change log also drops the keys that have an etcd lease, such as Events.\n")
	}
	r.Notef("Downtime: nothing that is in use is stopped, unless its line says so.\n")
	if r.Credentials != "" {
		r.Notef("The credentials in Secret %s are copied into the namespace of each etcd that lacks them.\n",
			r.Credentials)
	}
	switch {
	case r.Rehearse:
		r.Notef("This rehearsal creates no Plan, and does not change the mirror.\n")
	case r.TakesOverMirror:
		r.Notef("Once every tenant is recovered or excluded, BackupMirror %s is made writable. "+
			"It then gets new copies, and its retention deletes old ones.\n", r.Mirror)
	case r.MirrorReadOnly:
		r.Notef("BackupMirror %s stays read-only, because only a run with -A changes it.\n", r.Mirror)
	case r.AllNamespaces && slices.ContainsFunc(r.Tenants, (*planning.Tenant).StartsRestore):
		r.Notef("%s BackupMirror %s is writable, so its retention deletes copies, and no other writer is noticed. "+
			"In a new cluster, set its spec.readOnly first.\n", terminal.Yellow("Warning:"), r.Mirror)
	}
}

func (r *Report) summarizePlan() summary {
	lines := newSummary()
	for _, t := range r.Tenants {
		if !t.Recoverable() {
			subject := t.Subject()
			lines.failf(subject.Namespace, "%s is refused: %s", subject.Name, command.Explain(t.Err))
			continue
		}
		for _, n := range t.Namespaces {
			lines.addNamespacePlan(t, n)
		}
		lines.addEtcdPlan(t)
		for _, cp := range t.ControlPlanes {
			r.addControlPlanePlan(lines, t, cp)
		}
		for _, n := range t.Namespaces {
			if n.UsesEtcd && len(n.Pools) > 0 {
				lines.addf(n.Name, "%s", text.Count(len(n.Pools), "worker pool"))
			}
			if n.UsesEtcd && len(n.Plans) > 0 && !r.Rehearse {
				lines.addf(n.Name, "%s", text.Count(len(n.Plans), "Plan"))
			}
		}
	}
	lines.addOmissions(r.Omissions)
	return lines
}

func (l summary) addOmissions(omissions []planning.Omission) {
	for _, omitted := range omissions {
		l.addf(omitted.Name.Namespace, "control plane %s is left out, because %s", omitted.Name.Name, omitted.Why)
	}
}

func (l summary) addNamespacePlan(t *planning.Tenant, n *planning.NamespacePlan) {
	switch {
	case !n.Missing:
	case !t.HasTenants():
		l.addf(n.Name, "create the namespace")
	case n.Tenant == nil:
		l.failf(n.Name, "no copy has its Tenant: create it yourself")
	default:
		l.addf(n.Name, "create the Tenant")
	}
	if len(n.NewLabels) > 0 {
		l.addf(n.Name, "label the namespace %s", labels.Set(n.NewLabels))
	}
	for _, problem := range n.Problems {
		l.failf(n.Name, "%s", problem)
	}
}

func (l summary) addEtcdPlan(t *planning.Tenant) {
	namespace := t.Name.Namespace
	if t.Installer.Description != "" {
		l.addf(namespace, "%s", t.Installer.Description)
	}
	if t.EnablesEtcd {
		l.addf(namespace, "set etcd: true in the Tenant")
	}

	at := state.FormatSecond(t.RecoveredTime())
	switch {
	case t.Deleted != nil:
		l.addf(namespace, "%s keeps running", t.Name.Name)
		l.addChildsState(t)
	case t.Restored:
		l.addf(namespace, "%s is already restored to %s", t.Name.Name, at)
	case t.HasData():
		l.addf(namespace, "%s %s: stop it, and replace its data with those of %s", t.Name.Name, t.DescribeData(), at)
	case t.Position == nil:
		l.addf(namespace, "restore %s to its snapshot of %s", t.Name.Name, at)
	default:
		l.addf(namespace, "restore %s to %s with its change log", t.Name.Name, at)
	}
	if t.SourceIsNewer() {
		l.addf(namespace, "that passes over %s", describeNewer(t))
	}
}

func (r *Report) addControlPlanePlan(lines summary, t *planning.Tenant, cp *planning.ControlPlane) {
	namespace := cp.Name.Namespace
	if namespace != t.Name.Namespace {
		lines.addf(namespace, "its data are in %s", t.Name)
	}
	obstacle := r.CreationObstacle(cp)
	switch {
	case cp.WhyLacksData != "":
		lines.failf(namespace, "control plane %s: %s", cp.Name.Name, cp.WhyLacksData)
	case cp.NeedsRestore && cp.Exists:
		lines.addf(namespace, "stop control plane %s, and replace its data", cp.Name.Name)
	case cp.Exists && cp.IsApplication():
		lines.addf(namespace, "keep control plane %s, and create its application if that is missing", cp.Name.Name)
	case cp.Exists:
		lines.addf(namespace, "keep control plane %s", cp.Name.Name)
	case obstacle != "":
		lines.failf(namespace, "control plane %s is not created, because %s", cp.Name.Name, obstacle)
	case cp.IsApplication():
		lines.addf(namespace, "create control plane %s with its keys and its application", cp.Name.Name)
	default:
		lines.addf(namespace, "create control plane %s with its keys", cp.Name.Name)
	}
}

// printFullResult prints how a run with --full has ended, and returns the command's error.
func (r *Report) printFullResult() error {
	if r.DryRun {
		r.printAdvice()
		r.Notef("\nThis was a dry run. Nothing was changed.\n")
		if len(r.summarizePlan().incomplete) > 0 {
			return command.Exit(command.ExitFailed)
		}
		return nil
	}

	lines := newSummary()
	for _, t := range r.Tenants {
		r.addResult(lines, t)
	}
	lines.addOmissions(r.Omissions)
	r.printSummary(lines)
	if r.MirrorErr != nil {
		r.Notef("BackupMirror %s %s: %s\n", r.Mirror, terminal.Red("stays read-only"), command.Explain(r.MirrorErr))
	}
	if len(lines.incomplete) > 0 || r.MirrorErr != nil {
		r.printAdvice()
		r.Notef(repeatAdvice)
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func (r *Report) addResult(lines summary, t *planning.Tenant) {
	if !t.Recoverable() {
		subject := t.Subject()
		lines.failf(subject.Namespace, "%s is not recovered: %s", subject.Name, command.Explain(t.Err))
		for _, n := range t.Namespaces {
			if n.UsesEtcd && n.Name != subject.Namespace {
				lines.failf(n.Name, "it waits for %s", t.Name)
			}
		}
		return
	}

	r.addEtcdResult(lines, t)
	for _, cp := range t.ControlPlanes {
		switch why := cmp.Or(cp.WhyNotCreated, cp.WhyLacksData, cp.WhyNotServing); {
		case why != "":
			lines.failf(cp.Name.Namespace, "control plane %s is not back, because %s", cp.Name.Name, why)
		case len(cp.Keys) == 0 && !cp.Survived:
			lines.addf(cp.Name.Namespace, "control plane %s has its data, but no copy has its keys", cp.Name.Name)
		case cp.WasScaledToZero():
			lines.addf(cp.Name.Namespace, "control plane %s is scaled to zero, as before", cp.Name.Name)
		default:
			lines.addf(cp.Name.Namespace, "control plane %s serves", cp.Name.Name)
		}
	}
	for _, n := range t.Namespaces {
		for _, problem := range n.Problems {
			lines.failf(n.Name, "%s", problem)
		}
		if n.Missing && len(lines.parts[n.Name]) == 0 {
			lines.addf(n.Name, "created")
		}
	}
}

func (r *Report) addEtcdResult(lines summary, t *planning.Tenant) {
	if t.Deleted != nil {
		lines.addChildsState(t)
		return
	}
	home := t.Name.Namespace
	lines.addf(home, "%s is recovered to %s", t.Name.Name, state.FormatSecond(t.RecoveredTime()))
	hadNoPlan := !t.OlderDocument && len(t.Home().Plans) == 0
	if t.Protected {
		lines.addf(home, "%s is Protected", t.Name.Name)
	} else if hadNoPlan && !r.Rehearse {
		lines.addf(home, "%s had no Plan, and is not backed up", t.Name.Name)
	}
	for _, schema := range t.Unnamed {
		lines.addf(home, "the control plane with the schema %.80q is left out, because no copy has its keys and spec",
			schema)
	}
}

func (l summary) addChildsState(t *planning.Tenant) {
	l.addf(t.Deleted.Namespace, "the recovery point of %s is %s", t.Deleted.Name, state.FormatSecond(t.RecoveredTime()))
}
