package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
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

func (s *session) printSummary(lines summary) {
	s.Notef("\n")
	for _, namespace := range slices.Sorted(maps.Keys(lines.parts)) {
		line := strings.Join(lines.parts[namespace], "; ")
		if lines.incomplete[namespace] {
			s.Notef("%s: %s: %s\n", namespace, terminal.Red("incomplete"), line)
		} else {
			s.Notef("%s: %s\n", namespace, line)
		}
	}
	s.Notef("\n" + lostWithFull)
}

// printFullPlan names everything that --full creates or changes.
func (s *session) printFullPlan(tenants []*tenant) {
	s.printSummary(s.summarizePlan(tenants))
	replaysLog := func(t *tenant) bool { return t.Position.DiffersFromBase() }
	if slices.ContainsFunc(tenants, replaysLog) {
		s.Notef("A restore with a change log also drops the keys that have an etcd lease, such as Events.\n")
	}
	s.Notef("Downtime: nothing that is in use is stopped, unless its line says so.\n")
	if s.credentials != "" {
		s.Notef("The credentials in Secret %s are copied into the namespace of each etcd that lacks them.\n",
			s.credentials)
	}
	switch {
	case s.rehearse:
		s.Notef("This rehearsal creates no Plan, and does not change the mirror.\n")
	case s.takesOverMirror():
		s.Notef("Once every tenant is recovered or excluded, BackupMirror %s is made writable. "+
			"It then gets new copies, and its retention deletes old ones.\n", s.Mirror)
	case s.mirrorReadOnly:
		s.Notef("BackupMirror %s stays read-only, because only a run with -A changes it.\n", s.Mirror)
	case s.allNamespaces && slices.ContainsFunc(tenants, (*tenant).startsRestore):
		s.Notef("%s BackupMirror %s is writable, so its retention deletes copies, and no other writer is noticed. "+
			"In a new cluster, set its spec.readOnly first.\n", terminal.Yellow("Warning:"), s.Mirror)
	}
}

func (s *session) summarizePlan(tenants []*tenant) summary {
	lines := newSummary()
	for _, t := range tenants {
		if !t.recoverable() {
			lines.failf(t.name.Namespace, "%s is refused: %s", t.name.Name, command.Explain(t.err))
			continue
		}
		for _, n := range t.namespaces {
			lines.addNamespacePlan(t, n)
		}
		lines.addEtcdPlan(t)
		for _, cp := range t.controlPlanes {
			s.addControlPlanePlan(lines, t, cp)
		}
		for _, n := range t.namespaces {
			if n.usesEtcd && len(n.Pools) > 0 {
				lines.addf(n.Name, "%s", text.Count(len(n.Pools), "worker pool"))
			}
			if n.usesEtcd && len(n.Plans) > 0 && !s.rehearse {
				lines.addf(n.Name, "%s", text.Count(len(n.Plans), "Plan"))
			}
		}
	}
	lines.addOmissions(s.omissions(tenants))
	return lines
}

func (l summary) addOmissions(omissions []omission) {
	for _, omitted := range omissions {
		l.addf(omitted.name.Namespace, "control plane %s is left out, because %s", omitted.name.Name, omitted.why)
	}
}

func (l summary) addNamespacePlan(t *tenant, n *namespacePlan) {
	switch {
	case !n.missing:
	case !t.hasTenants():
		l.addf(n.Name, "create the namespace")
	case n.Tenant == nil:
		l.failf(n.Name, "no copy has its Tenant: create it yourself")
	default:
		l.addf(n.Name, "create the Tenant")
	}
	if len(n.newLabels) > 0 {
		l.addf(n.Name, "label the namespace %s", labels.Set(n.newLabels))
	}
	for _, problem := range n.problems {
		l.failf(n.Name, "%s", problem)
	}
}

func (l summary) addEtcdPlan(t *tenant) {
	namespace := t.name.Namespace
	if t.installer.description != "" {
		l.addf(namespace, "%s", t.installer.description)
	}
	if t.enablesEtcd {
		l.addf(namespace, "set etcd: true in the Tenant")
	}

	at := state.FormatSecond(t.RecoveredTime())
	switch {
	case t.deleted != nil:
		l.addf(namespace, "%s keeps running", t.name.Name)
		l.addChildsState(t)
	case t.restored:
		l.addf(namespace, "%s is already restored to %s", t.name.Name, at)
	case t.hasData():
		l.addf(namespace, "%s %s: stop it, and replace its data with those of %s", t.name.Name, t.describeData(), at)
	case t.Position == nil:
		l.addf(namespace, "restore %s to its snapshot of %s", t.name.Name, at)
	default:
		l.addf(namespace, "restore %s to %s with its change log", t.name.Name, at)
	}
	if t.SourceIsNewer() {
		l.addf(namespace, "that passes over %s", t.describeNewer())
	}
}

func (s *session) addControlPlanePlan(lines summary, t *tenant, cp *controlPlane) {
	namespace := cp.name.Namespace
	if namespace != t.name.Namespace {
		lines.addf(namespace, "its data are in %s", t.name)
	}
	obstacle := s.creationObstacle(cp)
	switch {
	case cp.whyLacksData != "":
		lines.failf(namespace, "control plane %s: %s", cp.name.Name, cp.whyLacksData)
	case cp.needsRestore && cp.exists:
		lines.addf(namespace, "stop control plane %s, and replace its data", cp.name.Name)
	case cp.exists && cp.isApplication():
		lines.addf(namespace, "keep control plane %s, and create its application if that is missing", cp.name.Name)
	case cp.exists:
		lines.addf(namespace, "keep control plane %s", cp.name.Name)
	case obstacle != "":
		lines.failf(namespace, "control plane %s is not created, because %s", cp.name.Name, obstacle)
	case cp.isApplication():
		lines.addf(namespace, "create control plane %s with its keys and its application", cp.name.Name)
	default:
		lines.addf(namespace, "create control plane %s with its keys", cp.name.Name)
	}
}

// printFullResult prints how a run with --full has ended, and returns the command's error.
func (s *session) printFullResult(tenants []*tenant) error {
	if s.dryRun {
		s.printAdvice(tenants)
		s.Notef("\nThis was a dry run. Nothing was changed.\n")
		if len(s.summarizePlan(tenants).incomplete) > 0 {
			return command.Exit(command.ExitFailed)
		}
		return nil
	}

	lines := newSummary()
	for _, t := range tenants {
		s.addResult(lines, t)
	}
	lines.addOmissions(s.omissions(tenants))
	s.printSummary(lines)
	if s.mirrorErr != nil {
		s.Notef("BackupMirror %s %s: %s\n", s.Mirror, terminal.Red("stays read-only"), command.Explain(s.mirrorErr))
	}
	if len(lines.incomplete) > 0 || s.mirrorErr != nil {
		s.printAdvice(tenants)
		s.Notef(repeatAdvice)
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func (s *session) addResult(lines summary, t *tenant) {
	home := t.name.Namespace
	if !t.recoverable() {
		lines.failf(home, "%s is not recovered: %s", t.name.Name, command.Explain(t.err))
		for _, n := range t.namespaces {
			if n.usesEtcd && n != t.home() {
				lines.failf(n.Name, "it waits for %s", t.name)
			}
		}
		return
	}

	s.addEtcdResult(lines, t)
	for _, cp := range t.controlPlanes {
		switch why := cmp.Or(cp.whyNotCreated, cp.whyLacksData, cp.whyNotServing); {
		case why != "":
			lines.failf(cp.name.Namespace, "control plane %s is not back, because %s", cp.name.Name, why)
		case len(cp.keys) == 0 && !cp.survived:
			lines.addf(cp.name.Namespace, "control plane %s has its data, but no copy has its keys", cp.name.Name)
		case cp.wasScaledToZero():
			lines.addf(cp.name.Namespace, "control plane %s is scaled to zero, as before", cp.name.Name)
		default:
			lines.addf(cp.name.Namespace, "control plane %s serves", cp.name.Name)
		}
	}
	for _, n := range t.namespaces {
		for _, problem := range n.problems {
			lines.failf(n.Name, "%s", problem)
		}
		if n.missing && len(lines.parts[n.Name]) == 0 {
			lines.addf(n.Name, "created")
		}
	}
}

func (s *session) addEtcdResult(lines summary, t *tenant) {
	if t.deleted != nil {
		lines.addChildsState(t)
		return
	}
	home := t.name.Namespace
	lines.addf(home, "%s is recovered to %s", t.name.Name, state.FormatSecond(t.RecoveredTime()))
	hadNoPlan := !t.olderDocument && len(t.home().Plans) == 0
	if t.protected {
		lines.addf(home, "%s is Protected", t.name.Name)
	} else if hadNoPlan && !s.rehearse {
		lines.addf(home, "%s had no Plan, and is not backed up", t.name.Name)
	}
	for _, schema := range t.Unnamed {
		lines.addf(home, "the control plane with the schema %.80q is left out, because no copy has its keys and spec",
			schema)
	}
}

func (l summary) addChildsState(t *tenant) {
	l.addf(t.deleted.Namespace, "the recovery point of %s is %s", t.deleted.Name, state.FormatSecond(t.RecoveredTime()))
}
