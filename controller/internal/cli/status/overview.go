package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// printAll prints the table of "status -A", with one row per etcd, and then the first problem of each etcd,
// and its failed backup.
func printAll(t *terminal.Terminal, etcds []*fleet.Etcd, now time.Time) {
	if len(etcds) == 0 {
		t.Notef("No etcds found.\n")
		return
	}

	table := t.Table("NAMESPACE", "NAME", "HEALTH", "READY", "VERSION", "PROTECTION", "BACKUP", "VERIFIED",
		"CHANGE LOG", "MIRROR LAG", "NEXT", "OPERATIONS")
	var problems []string
	for _, e := range etcds {
		table.Row(
			e.Namespace,
			e.Name,
			coloredHealth(e.Health),
			formatReadyMembers(e),
			cmp.Or(e.Version, emptyCell),
			coloredProtection(e.Protection),
			formatBackupAge(e.NewestBackup, now),
			formatBackupAge(e.NewestVerifiedBackup, now),
			formatChangeLog(e.ChangeLog, now),
			formatMirrorLag(e.Mirror, now),
			formatTimeUntil(e.NextRun, now),
			formatOperationTypes(e),
		)
		if e.NeedsAttention() {
			problems = append(problems, e.Namespace+"/"+e.Name+": "+e.Describe(e.Attention[0]))
		}
		if failure, failed := e.FailedBackup(); failed {
			problems = append(problems, e.Namespace+"/"+e.Name+": "+e.Describe(failure))
		}
	}

	anyChangeLog := slices.ContainsFunc(etcds, func(e *fleet.Etcd) bool { return e.ChangeLog != nil })
	table.KeepColumnIf("CHANGE LOG", anyChangeLog)
	anyMirror := slices.ContainsFunc(etcds, func(e *fleet.Etcd) bool { return e.Mirror != nil })
	table.KeepColumnIf("MIRROR LAG", anyMirror)
	table.Print()

	deleted := deletedOfAll(etcds)
	printDeleted(t, firstRows(deleted))
	printOmittedRows(t, len(deleted))

	terminal.PrintProblems(t.Printf, firstRows(problems))
	if len(problems) > maxRows {
		t.Printf("… %s\n", text.More(len(problems)-maxRows))
	}
	printIsolationWarnings(t, etcds)
}

// printIsolationWarnings names the shared etcds that are not isolated. They do not count as needing attention.
func printIsolationWarnings(t *terminal.Terminal, etcds []*fleet.Etcd) {
	affected := slices.DeleteFunc(slices.Clone(etcds), func(e *fleet.Etcd) bool { return e.IsolationWarning() == "" })
	if len(affected) > 0 {
		t.Printf("\n%s\n", terminal.Yellow("Warnings:"))
	}
	for _, e := range firstRows(affected) {
		t.Printf("- %s/%s: %s\n", e.Namespace, e.Name, e.IsolationWarning())
	}
	printOmittedRows(t, len(affected))
}

func formatReadyMembers(e *fleet.Etcd) string {
	// The version comes from the EtcdCluster.
	hasCluster := e.Version != ""
	if !hasCluster {
		return emptyCell
	}
	return fmt.Sprintf("%d/%d", e.ReadyMembers, e.Replicas)
}

func formatBackupAge(backup *protectionv1alpha1.Backup, now time.Time) string {
	if backup == nil {
		return emptyCell
	}
	return terminal.Age(now, backup.TakenAt.Time)
}

func formatMirrorLag(mirror *protectionv1alpha1.Mirror, now time.Time) string {
	switch {
	case mirror == nil:
		return emptyCell
	case mirror.LaggingSince.IsZero():
		return "0s"
	default:
		return terminal.Age(now, mirror.LaggingSince.Time)
	}
}

func formatTimeUntil(run *protectionv1alpha1.Run, now time.Time) string {
	if run == nil {
		return emptyCell
	}
	return terminal.Duration(run.Time.Sub(now))
}

// formatOperationTypes lists the types of the running operations, and what waits for a user.
func formatOperationTypes(e *fleet.Etcd) string {
	var parts []string
	for _, operation := range e.Operations {
		if !slices.Contains(parts, operation.Type) {
			parts = append(parts, operation.Type)
		}
	}
	if len(e.PendingApprovals) > 0 {
		parts = append(parts, fmt.Sprintf("%d to approve", len(e.PendingApprovals)))
	}
	if e.Autoscaler.Blocked() {
		parts = append(parts, "autoscaler blocked")
	}
	return cmp.Or(strings.Join(parts, ", "), emptyCell)
}
