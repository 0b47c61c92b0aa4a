package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	emptyCell = "-"
	// maxMessageLength and maxRows keep the status on one screen. The JSON output has everything.
	maxMessageLength = 200
	maxRows          = 10
)

// print prints the report on one etcd.
func (r *report) print(t *terminal.Terminal, now time.Time) {
	r.printSummary(t, now)
	printWindows(t, r.ChangeLog, now)
	r.printMembers(t)
	r.printControlPlanes(t)
	r.printLeftovers(t)
	r.printIsolation(t)
	printOperations(t, "OPERATION", r.Operations, now)
	printOperations(t, "PENDING APPROVAL", r.PendingApprovals, now)
	r.printApprovalCommand(t)
	printDeleted(t, r.Deleted)
	if onlyRollingUpdate := r.RollingUpdate != nil && len(r.Problems) == 1; onlyRollingUpdate {
		t.Printf("\n%s\n", r.Problems[0])
		return
	}
	terminal.PrintProblems(t.Printf, r.Problems)
}

func (r *report) printSummary(t *terminal.Terminal, now time.Time) {
	table := t.Table()
	table.Row("Etcd:", terminal.Bold(r.Namespace+"/"+r.Name))
	table.Row("Health:", coloredHealth(r.Health))
	alarmsKnown := r.firstMemberWithStatus() != nil
	if alarmsKnown {
		table.Row("Alarms:", formatAlarms(r.Alarms))
	}
	if r.Autoscaler != nil {
		table.Row("Autoscaler:", formatAutoscaler(r.Autoscaler))
	}

	table.Row("Protection:", coloredProtection(r.Protection))
	if !r.ProtectionHidden() && r.Health != protectionv1alpha1.Deleted {
		table.Row("Recovery point:", r.formatRecoveryPoint(now))
		if !ptr.Equal(r.NewestBackup, r.LastGoodBackup) {
			table.Row("Newest Backup:", formatBackup(r.NewestBackup, now))
		}
		table.Row("Last good Backup:", formatBackup(r.LastGoodBackup, now))
		if r.hasOnlyOlderVerifiedBackup() {
			table.Row("Verified Backup:", formatBackup(r.NewestVerifiedBackup, now))
		}
		table.Row("Last test restore:", formatTestRestore(r.LastTestRestore, now))
		if r.Mirror != nil {
			table.Row("Off-site copy:", formatMirrorCopy(r.Mirror, now))
		}
		if r.ChangeLog != nil {
			table.Row("Change log:", formatChangeLog(r.ChangeLog, now))
		}
		table.Row("Next run:", formatNextRun(r.NextRun, now))
	}
	table.Print()
}

// coloredHealth returns a table cell with the health in its color. ScaledToZero has no color.
func coloredHealth(health protectionv1alpha1.Health) any {
	switch health {
	case protectionv1alpha1.Healthy:
		return terminal.Green(string(health))
	case protectionv1alpha1.Degraded, protectionv1alpha1.Starting, protectionv1alpha1.Restoring, protectionv1alpha1.Deleted:
		return terminal.Yellow(string(health))
	}
	if health.Bad() {
		return terminal.Red(string(health))
	}
	return health
}

func coloredProtection(protection protectionv1alpha1.Protection) terminal.Colored {
	if protection == protectionv1alpha1.Retained {
		return terminal.Yellow(string(protection))
	}
	if protection.Bad() {
		return terminal.Red(string(protection))
	}
	return terminal.Green(string(protection))
}

// formatAlarms returns a table cell that names each type of alarm once.
func formatAlarms(alarms []alarm) any {
	if len(alarms) == 0 {
		return "none"
	}
	var types []string
	for _, a := range alarms {
		types = append(types, a.Type)
	}
	slices.Sort(types)
	return terminal.Red(strings.Join(slices.Compact(types), ", "))
}

// formatAutoscaler returns the name and the state of an autoscaler, and the values that it owns.
func formatAutoscaler(autoscaler *protectionv1alpha1.Autoscaler) string {
	parts := []string{autoscaler.Name, cmp.Or(autoscaler.State, "no status")}
	if autoscaler.Size != nil {
		parts = append(parts, "volume "+text.Size(autoscaler.Size.Value()))
	}
	if autoscaler.Quota != nil {
		parts = append(parts, "quota "+text.Size(autoscaler.Quota.Value()))
	}
	if autoscaler.Memory != nil {
		parts = append(parts, "memory "+text.Size(autoscaler.Memory.Value()))
	}
	return strings.Join(parts, ", ")
}

func formatBackup(backup *protectionv1alpha1.Backup, now time.Time) string {
	if backup == nil {
		return "none"
	}
	age := terminal.Age(now, backup.TakenAt.Time)
	verification := cmp.Or(backup.Verification, emptyCell)
	if backup.StoreError != "" {
		verification += " (unreadable now)"
	}
	return fmt.Sprintf("%s, %s ago, %s, %s", backup.Name, age, text.Size(backup.SizeBytes), verification)
}

// hasOnlyOlderVerifiedBackup reports whether the newest verified Backup is older than the last good one.
func (r *report) hasOnlyOlderVerifiedBackup() bool {
	verified := r.NewestVerifiedBackup
	return verified != nil && r.LastGoodBackup != nil && verified.TakenAt.Before(&r.LastGoodBackup.TakenAt)
}

func (r *report) formatRecoveryPoint(now time.Time) string {
	hasWindows := r.ChangeLog != nil && len(r.ChangeLog.Windows) > 0
	switch point := r.RecoveryPoint; {
	case r.StoreUnreadable():
		return "unknown, because the controller cannot read the newest Backup"
	case point == nil && r.NewestBackup == nil && hasWindows:
		return formatEarlierRecoveryPoint(r.ChangeLog.Windows, now)
	case point == nil:
		return "none"
	case point.Time.IsZero():
		return "the last flush of the change log, which is current"
	case point.Backup == "":
		return formatTimeAndAge(point.Time.Time, now) + ", from the change log"
	default:
		return formatTimeAndAge(point.Time.Time, now) + ", from Backup " + point.Backup
	}
}

// formatEarlierRecoveryPoint describes the windows of an etcd that has no Backup since it lost its data or was
// recreated.
func formatEarlierRecoveryPoint(windows []protectionv1alpha1.Window, now time.Time) string {
	const whose = "the change log of an earlier lineage; the current data has no Backup"
	end := windows[len(windows)-1].End
	if end.IsZero() {
		return "the end of " + whose
	}
	return formatTimeAndAge(end.Time, now) + ", from " + whose
}

func formatTestRestore(test *protectionv1alpha1.TestRestore, now time.Time) string {
	if test == nil {
		return "none"
	}
	result := test.Result
	if test.Reason != "" {
		result += " (" + test.Reason + ")"
	}
	return fmt.Sprintf("%s, %s, of Backup %s", result, formatTimeAndAge(test.Time.Time, now), test.Backup)
}

func formatTimeAndAge(t, now time.Time) string {
	return fmt.Sprintf("%s (%s ago)", text.Time(t), terminal.Age(now, t))
}

func formatMirrorCopy(mirror *protectionv1alpha1.Mirror, now time.Time) string {
	line := "none"
	if newest := mirror.NewestCopy; newest != nil {
		line = fmt.Sprintf("%s, %s ago", newest.Name, terminal.Age(now, newest.TakenAt.Time))
	}
	if mirror.PendingBackups > 0 {
		line += "; " + text.Count(mirror.PendingBackups, "Backup") + " pending"
	}
	if !mirror.LaggingSince.IsZero() {
		line += ", lag " + formatMirrorLag(mirror, now)
	}
	return line
}

func formatNextRun(run *protectionv1alpha1.Run, now time.Time) string {
	if run == nil {
		return "none"
	}
	return fmt.Sprintf("in %s (%s, Plan %s)", formatTimeUntil(run, now), text.Time(run.Time.Time), run.Plan)
}

func (r *report) printMembers(t *terminal.Terminal) {
	if len(r.Members) == 0 {
		return
	}

	t.Printf("\n")
	table := t.Table("MEMBER", "NODE", "READY", "ROLE", "VERSION", "SIZE", "IN USE", "QUOTA")
	for _, m := range r.Members {
		ready := terminal.Red("no")
		if m.Ready {
			ready = terminal.Green("yes")
		}

		size := emptyCell
		inUse := emptyCell
		quota := text.Size(m.QuotaBytes)
		if m.Status != nil {
			size = text.Size(m.Status.SizeBytes)
			inUse = text.Size(m.Status.InUseBytes)
			quota = fmt.Sprintf("%d%% of %s", m.quotaPercent(), quota)
		}
		table.Row(m.Name, cmp.Or(m.Node, emptyCell), ready, m.role(), cmp.Or(m.Version, emptyCell), size, inUse, quota)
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
	default:
		return "no leader"
	}
}

func (r *report) printControlPlanes(t *terminal.Terminal) {
	if len(r.ControlPlanes) == 0 {
		return
	}
	sorted := slices.Clone(r.ControlPlanes)
	slices.SortStableFunc(sorted, compareControlPlanes)

	t.Printf("\n")
	table := t.Table("CONTROL PLANE", "VERSION", "STATE", "KEYS", "DATA", "SHARE")
	for _, plane := range firstRows(sorted) {
		keys := emptyCell
		if plane.Keys != nil {
			keys = fmt.Sprint(*plane.Keys)
		}

		data := emptyCell
		share := emptyCell
		if plane.DataBytes != nil {
			data = text.Size(*plane.DataBytes)
			// The lower bound avoids a division by zero if the Backup has no data.
			total := max(*r.DataBytes, 1)
			share = fmt.Sprintf("%.0f%%", 100*float64(*plane.DataBytes)/float64(total))
		}

		state := cmp.Or(plane.State, "in the newest Backup")
		table.Row(plane.Name, cmp.Or(plane.Version, emptyCell), state, keys, data, share)
	}
	table.Print()
	printOmittedRows(t, len(sorted))

	if r.DataBytes == nil {
		t.Printf("DATA and SHARE appear after the next verification of a Backup.\n")
	} else {
		t.Printf("DATA and SHARE are as of Backup %s, without history.\n", r.NewestVerifiedBackup.Name)
	}
}

func (r *report) printIsolation(t *terminal.Terminal) {
	if warning := r.IsolationWarning(); warning != "" {
		t.Printf("\n%s %s\n", terminal.Yellow("Warning:"), warning)
	} else if r.Isolation != nil {
		t.Printf("\nAuthentication isolates the control planes from each other.\n")
	}
}

// compareControlPlanes puts the control planes that are not ready first, and otherwise the largest.
func compareControlPlanes(a, b *controlPlane) int {
	const ready = "Ready"
	switch {
	case a.State != ready && b.State == ready:
		return -1
	case a.State == ready && b.State != ready:
		return 1
	}
	return cmp.Or(
		cmp.Compare(ptr.Deref(b.DataBytes, 0), ptr.Deref(a.DataBytes, 0)),
		cmp.Compare(ptr.Deref(b.Keys, 0), ptr.Deref(a.Keys, 0)),
	)
}

func printOperations(t *terminal.Terminal, title string, operations []protectionv1alpha1.Operation, now time.Time) {
	if len(operations) == 0 {
		return
	}

	t.Printf("\n")
	table := t.Table(title, "TYPE", "PHASE", "AGE", "MESSAGE")
	for _, operation := range firstRows(operations) {
		object := strings.ToLower(operation.Kind) + "/" + operation.Name
		age := terminal.Age(now, operation.Since.Time)
		table.Row(object, operation.Type, operation.Phase, age, text.Truncate(operation.Message, maxMessageLength))
	}
	table.Print()
	printOmittedRows(t, len(operations))
}

// printApprovalCommand prints the command that approves the oldest pending request, together with the requests that
// can share its restart of the members.
func (r *report) printApprovalCommand(t *terminal.Terminal) {
	if len(r.PendingApprovals) == 0 {
		return
	}

	oldest := r.PendingApprovals[0]
	args := []string{"ops", "approve", oldest.Name}
	for _, other := range r.PendingApprovals[1:] {
		if kinds.ApproveTogether(opsv1alpha1.Type(oldest.Type), opsv1alpha1.Type(other.Type)) {
			args = append(args, other.Name)
		}
	}
	t.Printf("To approve: %s\n", r.Command(args...))
}

// firstRows returns as many rows as a table may show.
func firstRows[T any](rows []T) []T {
	return rows[:min(len(rows), maxRows)]
}

// printOmittedRows says how many rows a table has left out, if any.
func printOmittedRows(t *terminal.Terminal, totalRows int) {
	if totalRows > maxRows {
		t.Printf("… %s; -o yaml shows all\n", text.More(totalRows-maxRows))
	}
}
