package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	none = "-"
	// maxMessage and maxRows keep the status on one screen. The JSON output has everything.
	maxMessage = 200
	maxRows    = 10
)

func printAll(t *terminal.Terminal, etcds []*fleet.Etcd, now time.Time) {
	if len(etcds) == 0 {
		t.Notef("No etcds found.\n")
		return
	}
	age := func(b *protectionv1alpha1.Backup) string {
		if b == nil {
			return none
		}
		return terminal.Age(now, b.TakenAt.Time)
	}
	table := t.Table("NAMESPACE", "NAME", "HEALTH", "READY", "VERSION", "PROTECTION", "BACKUP", "VERIFIED", "CHANGE LOG", "MIRROR LAG",
		"NEXT", "OPERATIONS")
	var problems []string
	for _, e := range etcds {
		next := none
		if e.NextRun != nil {
			next = terminal.Duration(e.NextRun.Time.Sub(now))
		}
		table.Row(e.Namespace, e.Name, health(e.Health), ready(e), cmp.Or(e.Version, none), protection(e.Protection), age(e.NewestBackup),
			age(e.NewestVerifiedBackup), logSummary(e.ChangeLog, now), mirrorLag(e.Mirror, now), next, operations(e))
		if e.NeedsAttention() {
			problems = append(problems, e.Namespace+"/"+e.Name+": "+e.Describe(e.Attention[0]))
		}
	}
	table.KeepColumnIf("CHANGE LOG", slices.ContainsFunc(etcds, func(e *fleet.Etcd) bool { return e.ChangeLog != nil }))
	table.KeepColumnIf("MIRROR LAG", slices.ContainsFunc(etcds, func(e *fleet.Etcd) bool { return e.Mirror != nil }))
	table.Print()
	terminal.PrintProblems(t.Printf, problems[:min(len(problems), maxRows)])
	if len(problems) > maxRows {
		t.Printf("… and %d more\n", len(problems)-maxRows)
	}
}

func mirrorLag(m *protectionv1alpha1.Mirror, now time.Time) string {
	switch {
	case m == nil:
		return none
	case m.LaggingSince.IsZero():
		return "0s"
	}
	return terminal.Age(now, m.LaggingSince.Time)
}

func offsiteCopy(m *protectionv1alpha1.Mirror, now time.Time) string {
	line := "none"
	if b := m.NewestCopy; b != nil {
		line = fmt.Sprintf("%s, %s ago", b.Name, terminal.Age(now, b.TakenAt.Time))
	}
	if m.PendingBackups > 0 {
		line += "; " + text.Count(m.PendingBackups, "Backup") + " pending"
	}
	if !m.LaggingSince.IsZero() {
		line += ", lag " + mirrorLag(m, now)
	}
	return line
}

func health(h protectionv1alpha1.Health) any {
	switch {
	case h == protectionv1alpha1.Healthy:
		return terminal.Green(string(h))
	case h == protectionv1alpha1.Degraded || h == protectionv1alpha1.Starting || h == protectionv1alpha1.Restoring:
		return terminal.Yellow(string(h))
	case h.Bad():
		return terminal.Red(string(h))
	}
	return h
}

func protection(p protectionv1alpha1.Protection) terminal.Colored {
	if p.Bad() {
		return terminal.Red(string(p))
	}
	return terminal.Green(string(p))
}

func ready(e *fleet.Etcd) string {
	if e.Version == "" { // there is no EtcdCluster
		return none
	}
	return fmt.Sprintf("%d/%d", e.ReadyMembers, e.Replicas)
}

func operations(e *fleet.Etcd) string {
	var types []string
	for _, o := range e.Operations {
		if !slices.Contains(types, o.Type) {
			types = append(types, o.Type)
		}
	}
	if n := len(e.PendingApprovals); n > 0 {
		types = append(types, fmt.Sprintf("%d to approve", n))
	}
	if e.Autoscaler.Blocked() {
		types = append(types, "autoscaler blocked")
	}
	return cmp.Or(strings.Join(types, ", "), none)
}

func (s *report) print(t *terminal.Terminal, now time.Time) {
	s.printSummary(t, now)
	printWindows(t, s.ChangeLog, now)
	s.printMembers(t)
	s.printControlPlanes(t)
	printOperations(t, "OPERATION", s.Operations, now)
	printOperations(t, "PENDING APPROVAL", s.PendingApprovals, now)
	if len(s.PendingApprovals) > 0 {
		first := s.PendingApprovals[0]
		args := []string{"ops", "approve", first.Name}
		for _, o := range s.PendingApprovals {
			if kinds.ApproveTogether(opsv1alpha1.Type(first.Type), opsv1alpha1.Type(o.Type)) {
				args = append(args, o.Name)
			}
		}
		t.Printf("To approve: %s\n", s.Command(args...))
	}
	terminal.PrintProblems(t.Printf, s.Problems)
}

func (s *report) printSummary(t *terminal.Terminal, now time.Time) {
	backup := func(b *protectionv1alpha1.Backup) string {
		if b == nil {
			return "none"
		}
		age := terminal.Age(now, b.TakenAt.Time)
		return fmt.Sprintf("%s, %s ago, %s, %s", b.Name, age, text.Size(b.SizeBytes), cmp.Or(b.Verification, none))
	}
	table := t.Table()
	table.Row("Etcd:", terminal.Bold(s.Namespace+"/"+s.Name))
	table.Row("Health:", health(s.Health))
	if slices.ContainsFunc(s.Members, func(m *member) bool { return m.Status != nil }) {
		table.Row("Alarms:", s.alarms())
	}
	if s.Autoscaler != nil {
		table.Row("Autoscaler:", autoscaler(s.Autoscaler))
	}
	table.Row("Protection:", protection(s.Protection))
	if !s.ProtectionHidden() {
		if !ptr.Equal(s.NewestBackup, s.NewestVerifiedBackup) {
			table.Row("Newest Backup:", backup(s.NewestBackup))
		}
		table.Row("Verified Backup:", backup(s.NewestVerifiedBackup))
		if s.Mirror != nil {
			table.Row("Off-site copy:", offsiteCopy(s.Mirror, now))
		}
		if s.ChangeLog != nil {
			table.Row("Change log:", logSummary(s.ChangeLog, now))
		}
		next := "none"
		if r := s.NextRun; r != nil {
			next = fmt.Sprintf("in %s (%s, Plan %s)", terminal.Duration(r.Time.Sub(now)), r.Time.UTC().Format(time.RFC3339), r.Plan)
		}
		table.Row("Next run:", next)
	}
	table.Print()
}

func autoscaler(a *protectionv1alpha1.Autoscaler) string {
	parts := []string{a.Name, cmp.Or(a.State, "no status")}
	for i, owned := range []*resource.Quantity{a.Size, a.Quota, a.Memory} {
		if owned != nil {
			parts = append(parts, []string{"volume ", "quota ", "memory "}[i]+text.Size(owned.Value()))
		}
	}
	return strings.Join(parts, ", ")
}

func (s *report) alarms() any {
	var types []string
	for _, a := range s.Alarms {
		types = append(types, a.Type)
	}
	if len(types) == 0 {
		return "none"
	}
	slices.Sort(types)
	return terminal.Red(strings.Join(slices.Compact(types), ", "))
}

func (s *report) printMembers(t *terminal.Terminal) {
	if len(s.Members) == 0 {
		return
	}
	t.Printf("\n")
	table := t.Table("MEMBER", "NODE", "READY", "ROLE", "VERSION", "SIZE", "IN USE", "QUOTA")
	for _, m := range s.Members {
		isReady, size, inUse, quota := terminal.Red("no"), none, none, text.Size(m.QuotaBytes)
		if m.Ready {
			isReady = terminal.Green("yes")
		}
		if m.Status != nil {
			size, inUse = text.Size(m.Status.SizeBytes), text.Size(m.Status.InUseBytes)
			quota = fmt.Sprintf("%d%% of %s", 100*m.Status.SizeBytes/m.QuotaBytes, quota)
		}
		table.Row(m.Name, cmp.Or(m.Node, none), isReady, m.role(), cmp.Or(m.Version, none), size, inUse, quota)
	}
	table.Print()
}

func (m *member) role() string {
	switch {
	case m.Learner:
		return "learner"
	case m.Status == nil:
		return "voter"
	case m.Status.Leader:
		return "leader"
	case m.Status.HasLeader:
		return "follower"
	}
	return "no leader"
}

// printControlPlanes prints those that are not ready first, and then the largest.
func (s *report) printControlPlanes(t *terminal.Terminal) {
	if len(s.ControlPlanes) == 0 {
		return
	}
	rank := func(p *controlPlane) []int64 {
		var unready int64
		if p.State != "Ready" {
			unready = 1
		}
		return []int64{unready, ptr.Deref(p.DataBytes, 0), ptr.Deref(p.Keys, 0)}
	}
	sorted := slices.SortedStableFunc(slices.Values(s.ControlPlanes), func(a, b *controlPlane) int { return slices.Compare(rank(b), rank(a)) })
	t.Printf("\n")
	table := t.Table("CONTROL PLANE", "VERSION", "STATE", "KEYS", "DATA", "SHARE")
	for _, p := range sorted[:min(len(sorted), maxRows)] {
		keys, data, share := none, none, none
		if p.Keys != nil {
			keys = fmt.Sprint(*p.Keys)
		}
		if p.DataBytes != nil {
			data, share = text.Size(*p.DataBytes), fmt.Sprintf("%.0f%%", 100*float64(*p.DataBytes)/float64(max(*s.DataBytes, 1)))
		}
		table.Row(p.Name, cmp.Or(p.Version, none), cmp.Or(p.State, "in the newest Backup"), keys, data, share)
	}
	table.Print()
	printRest(t, len(sorted))
	if s.DataBytes == nil {
		t.Printf("DATA and SHARE appear after the next verification of a Backup.\n")
	} else {
		t.Printf("DATA and SHARE are as of Backup %s, without history.\n", s.NewestVerifiedBackup.Name)
	}
}

func printOperations(t *terminal.Terminal, title string, all []protectionv1alpha1.Operation, now time.Time) {
	if len(all) == 0 {
		return
	}
	t.Printf("\n")
	table := t.Table(title, "TYPE", "PHASE", "AGE", "MESSAGE")
	for _, o := range all[:min(len(all), maxRows)] {
		age := terminal.Age(now, o.Since.Time)
		table.Row(strings.ToLower(o.Kind)+"/"+o.Name, o.Type, o.Phase, age, text.Truncate(o.Message, maxMessage))
	}
	table.Print()
	printRest(t, len(all))
}

func printRest(t *terminal.Terminal, rows int) {
	if rows > maxRows {
		t.Printf("… and %d more; -o yaml shows all\n", rows-maxRows)
	}
}
