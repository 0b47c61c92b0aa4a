package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const repeatAdvice = "Fix the causes, and run the same command again. It skips what is done.\n"

// brief reports whether the plan shows only what a user needs to decide.
func (s *session) brief() bool {
	if s.details || s.dryRun {
		return false
	}
	return s.full || s.OnScreen
}

func (p *planner) describeSource() string {
	if p.fromMirror() {
		return "BackupMirror " + p.Mirror
	}
	return "the bucket of BackupClass " + p.Class
}

// printPlan prints what the user is asked to confirm.
func (s *session) printPlan(tenants []*tenant) {
	s.Notef("Plan: recover %s from %s. Restores are staged in the store of BackupClass %s.\n",
		text.Count(len(tenants), "etcd"), s.describeSource(), cmp.Or(s.stagingClass, s.Class))
	if s.fromMirror() {
		s.Notef("During the restores, the controller has the private key in Secret %s.\n", s.privateKeySecret())
	}
	if !s.sourceTrusted() {
		s.Notef("Tenants can write the source, and forge the namespaces, data, keys and values below. " +
			"Check that you expect each snapshot.\n")
	}
	if len(s.signingKeys) > 0 {
		keyIDs := slices.Sorted(maps.Keys(s.signingKeys))
		s.Notef("If you continue, the controller will permanently trust change logs that are signed with key %s.\n",
			strings.Join(keyIDs, " or "))
	}

	for _, t := range tenants {
		if !s.brief() {
			s.printTenantPlan(t)
		} else if !s.full {
			s.printBriefPlan(t)
		}
	}
	if s.full {
		s.printFullPlan(tenants)
	}
	if s.brief() {
		s.printWarnings(tenants)
	}
}

func (s *session) printField(label string, value any) {
	s.Notef("  %-15s %s\n", label+":", value)
}

// printBriefPlan says what returns of an etcd, from when, and what is lost.
func (s *session) printBriefPlan(t *tenant) {
	s.Notef("\n%s\n", t.name)
	if !t.recoverable() {
		s.printField("Refused", terminal.Red(command.Explain(t.err)))
		return
	}

	s.printField("Recovers to", moment.Describe(t.RecoveredTime().Truncate(time.Second), s.Now()))
	if t.SourceIsNewer() {
		s.printField("Passes over", t.describeNewer())
	}
	s.printField("Etcd", t.describeSteps())
	for _, cp := range t.controlPlanes {
		s.printField("Control plane", cp.name.String()+": "+s.describeControlPlane(cp))
	}
	if t.restored {
		return
	}
	s.printField("Lost", "all writes after that time")
	if t.hasData() {
		s.printField("Downtime", "all control planes on this etcd, while it is replaced")
	}
}

// printWarnings prints each warning once, with the etcds that it concerns.
func (s *session) printWarnings(tenants []*tenant) {
	concerned := map[string][]string{}
	for _, t := range tenants {
		for _, warning := range t.Warnings {
			concerned[warning] = append(concerned[warning], t.name.String())
		}
	}
	for _, warning := range slices.Sorted(maps.Keys(concerned)) {
		etcds := strings.Join(concerned[warning], ", ")
		if len(tenants) > 1 && len(concerned[warning]) == len(tenants) {
			etcds = "each etcd"
		}
		s.Notef("%s %s: %s\n", terminal.Yellow("Warning:"), etcds, warning)
	}
}

func (s *session) printTenantPlan(t *tenant) {
	s.Notef("\n%s\n", t.name)
	if t.Snapshot != nil {
		age := terminal.Age(s.Now(), t.Snapshot.TakenAt)
		s.printField("Snapshot", state.DescribeSnapshot(t.Snapshot)+", "+age+" old")
	}
	if t.err == nil {
		if !t.resumed() {
			s.printField("Recovers to", s.describeTarget(t))
		}
		if t.SourceIsNewer() {
			s.printField("Passes over", t.describeNewer())
		}
		s.printField("Etcd", t.describeSteps())
		for _, cp := range t.controlPlanes {
			s.printField("Control plane", cp.name.String()+": "+s.describeControlPlane(cp))
		}
	}
	for _, warning := range t.Warnings {
		s.printField("Warning", terminal.Yellow(warning))
	}
	if t.err != nil {
		s.printField("Refused", terminal.Red(command.Explain(t.err)))
	}
}

// describeTarget says which state the etcd is recovered to.
func (s *session) describeTarget(t *tenant) string {
	if t.Position == nil {
		if t.WhyNoLog != "" {
			return "the snapshot; " + t.WhyNoLog
		}
		return "the snapshot, without any change log"
	}

	at := moment.Describe(t.Position.Time.Truncate(time.Second), s.Now())
	if !t.Position.DiffersFromBase() {
		return at + ": the snapshot, because its change log has no change until then"
	}
	revision := t.Position.Recorded
	return fmt.Sprintf("%s: revision %d, from the snapshot and its change log", at, revision)
}

func (t *tenant) describeNewer() string {
	return "newer data in the source, up to " + state.FormatSecond(t.End.Time)
}

// describeSteps says what happens to the etcd. The result is a string, or a colored text for the terminal.
func (t *tenant) describeSteps() any {
	switch {
	case t.deleted != nil:
		return "it keeps running, and its other control planes keep their data"
	case t.restored:
		return "already restored, by RestoreJob " + t.job.Name +
			". To restore it again, delete that job and use --overwrite-etcd " + t.name.String()
	case t.resumed():
		return "follow RestoreJob " + t.job.Name + " of an earlier run"
	case t.hasData():
		return terminal.Yellow("it " + t.describeData() + ". The restore replaces its data")
	}

	var steps []string
	if !t.namespaceExists {
		steps = append(steps, "create the namespace")
	}
	steps = append(steps, cmp.Or(t.installer.description, "already installed"), "restore the data")
	return strings.Join(steps, "; ")
}

// describeControlPlane says what happens to a control plane's keys, and then what happens to the control plane.
func (s *session) describeControlPlane(cp *controlPlane) string {
	if !cp.inOwnNamespace {
		return "its namespace is missing or is not this tenant's, so its keys are not restored and it is not created"
	}
	return cp.describeKeys() + "; " + s.describeAction(cp)
}

func (cp *controlPlane) describeKeys() string {
	allPresent := len(cp.keysWithOutcome(importer.Present)) == len(cp.keys)
	switch {
	case len(cp.keys) == 0:
		return "its keys are not available, so its kubeconfigs, tokens and nodes become invalid"
	case cp.hasOtherKeys():
		return "it keeps its current keys"
	case allPresent:
		return "it has its keys"
	}
	return "restore its keys"
}

func (s *session) describeAction(cp *controlPlane) string {
	switch {
	case cp.needsRestore:
		return "stop or create it, and replace its data"
	case cp.whyLacksData != "":
		return cp.whyLacksData
	case cp.exists:
		return "it exists, and is not changed"
	case !s.createsControlPlanes():
		return "print its manifest or settings"
	}

	if obstacle := s.creationObstacle(cp); obstacle != "" {
		return "not created, because " + obstacle
	}
	return "create it"
}

// printResult prints how the run has ended, and returns the command's error. The command fails if an etcd was refused
// or not recovered, or if a control plane was left out.
func (s *session) printResult(tenants []*tenant) error {
	s.Notef("\n")
	failed := false
	for _, t := range tenants {
		if !s.dryRun {
			s.printTenantResult(t)
		}
		if t.err != nil {
			failed = true
		}
		if anyLeftOut := s.printLeftOut(t); anyLeftOut {
			failed = true
		}
	}
	for _, omitted := range s.omissions(tenants) {
		s.Notef("Control plane %s is left out, because %s.\n", omitted.name, omitted.why)
	}
	s.printAdvice(tenants)

	switch {
	case s.dryRun:
		s.Notef("This was a dry run. Nothing was changed.\n")
	case failed:
		s.Notef(repeatAdvice)
	}
	needsPlans := !s.dryRun && !s.rehearse
	if needsPlans && slices.ContainsFunc(tenants, (*tenant).recoverable) {
		s.Notef("Plans were not recovered. Create them again, or no further backups are taken.\n")
	}

	if failed {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

func (s *session) printTenantResult(t *tenant) {
	if t.err != nil {
		s.reportf(t, "%s: %s", terminal.Red("not recovered"), command.Explain(t.err))
		return
	}

	withLog := ""
	if t.Position != nil {
		withLog = " and its change log, as of " + state.FormatSecond(t.Position.Time)
		if t.Position.EndUnverified {
			withLog += ". The end of the log is unverified"
		}
	}
	s.reportf(t, "%s from Backup %s%s", terminal.Green("recovered"), t.Snapshot.Backup, withLog)
}

// printLeftOut prints the control planes that were not created or have no data, and reports whether there are any.
func (s *session) printLeftOut(t *tenant) bool {
	anyLeftOut := false
	for _, cp := range t.controlPlanes {
		switch {
		case cp.whyNotCreated != "":
			s.reportf(t, "control plane %s was %s: %s", cp.name, terminal.Red("not created"), cp.whyNotCreated)
			anyLeftOut = true
		case cp.leftOut:
			s.reportf(t, "control plane %s is %s, with its keys: "+
				"create its Tenant, or its namespace with the label %s=%s",
				cp.name, terminal.Red("left out"), cozystack.LabelNamespaceEtcd, t.name.Namespace)
			anyLeftOut = true
		case cp.whyLacksData != "":
			s.reportf(t, "control plane %s %s: %s",
				cp.name, terminal.Red("lacks its data"), cp.whyLacksData)
			anyLeftOut = true
		}
	}
	return anyLeftOut
}

// A summary leaves out the parts of a restore's message that a disaster implies, that the plan has shown, or that a
// policy ensures. Text that these do not match is printed as it is, and no decision depends on them.
var (
	keepSecretNote = regexp.MustCompile(`\. Keep Secret "[^"]*" until [^.]*`)
	impliedWarning = regexp.MustCompile(`^keys with an etcd lease[^.]*$|` +
		`^the (snapshot|change log) comes from BackupMirror "[^"]*", because the primary \w+ is missing \(\w+\)$`)
)

// printJobResult prints the final message of a RestoreJob. In a summary, each warning gets its own line.
func (s *session) printJobResult(t *tenant, message string) {
	if !s.brief() {
		s.reportf(t, "%s", message)
		return
	}

	var plannedRevision int64
	if t.Position != nil {
		plannedRevision = t.Position.Recorded
	}
	result, warnings := follow.SplitResult(keepSecretNote.ReplaceAllString(message, ""), plannedRevision)
	s.reportf(t, "%s", result)
	for _, warning := range warnings {
		if s.full && impliedWarning.MatchString(warning) {
			continue
		}
		s.reportf(t, "%s %s", terminal.Yellow("Warning:"), follow.ShortenTimes(warning))
	}
}
