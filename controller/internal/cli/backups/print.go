package backups

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// printTable prints a row for each item. It shows the namespace and the etcd only if they can differ between rows, and
// the columns of optional features only if a Backup uses them. An empty namespace means all namespaces.
func printTable(t *terminal.Terminal, items []item, namespace string, now time.Time) {
	if len(items) == 0 {
		if namespace == "" {
			t.Notef("No Backups found.\n")
		} else {
			t.Notef("No Backups found in namespace %s.\n", namespace)
		}
		return
	}

	table := t.Table("NAMESPACE", "ETCD", "KUBERNETES", "NAME", "TYPE", "TAKEN", "AGE", "SIZE", "VERIFICATION",
		"CHANGE LOG", "MIRROR", "LINEAGE", "RETENTION")
	for _, i := range items {
		table.Row(
			i.Namespace,
			cmp.Or(i.Etcd, "-"),
			cmp.Or(i.Kubernetes, "-"),
			i.Name,
			i.typeCell(),
			text.Time(i.TakenAt),
			terminal.Age(now, i.TakenAt),
			i.sizeCell(),
			i.verificationCell(),
			i.changeLogCell(),
			cmp.Or(i.Mirror, "-"),
			i.lineageCell(),
			i.retentionCell(now),
		)
	}

	anyOfKubernetes := slices.ContainsFunc(items, func(i item) bool { return i.Kubernetes != "" })
	anyOfEtcd := slices.ContainsFunc(items, func(i item) bool { return i.Kubernetes == "" })
	table.KeepColumnIf("NAMESPACE", slices.ContainsFunc(items, func(i item) bool { return i.Namespace != namespace }))
	table.KeepColumnIf("ETCD", slices.ContainsFunc(items, func(i item) bool { return i.Etcd != items[0].Etcd }))
	table.KeepColumnIf("KUBERNETES", anyOfKubernetes)
	table.KeepColumnIf("SIZE", anyOfEtcd)
	table.KeepColumnIf("LINEAGE", anyOfEtcd)
	table.KeepColumnIf("CHANGE LOG", slices.ContainsFunc(items, func(i item) bool { return i.Base != nil }))
	table.KeepColumnIf("MIRROR", slices.ContainsFunc(items, func(i item) bool { return i.Mirror != "" }))
	table.Print()

	if slices.ContainsFunc(items, func(i item) bool { return i.Kubernetes != "" && i.Type != typeCozystack }) {
		t.Notef("\nA Backup of a Kubernetes application refers to a Backup of the whole etcd. " +
			"It shows that Backup's verification, and has no size or lineage of its own.\n")
	}
	if slices.ContainsFunc(items, func(i item) bool { return i.Type == typeCozystack }) {
		t.Notef("\nA Backup of the type Cozystack was taken by Cozystack's Kubernetes strategy, " +
			"and only Cozystack restores it. cozy-etcd neither verifies nor deletes it.\n")
	}
}

func (i item) typeCell() any {
	if i.Lineage == backupstrategy.NoLineage {
		return i.Type + " from a file, only " + i.ControlPlane
	}
	if i.ControlPlane != "" {
		return terminal.Yellow(i.Type + " for " + i.SafetyFor + ", only " + i.ControlPlane)
	}
	if i.SafetyFor != "" {
		return terminal.Yellow(i.Type + " for " + i.SafetyFor)
	}
	return i.Type
}

func (i item) sizeCell() any {
	if i.SizeBytes == 0 {
		return "-"
	}
	return text.Size(i.SizeBytes)
}

func (i item) verificationCell() any {
	switch {
	case i.Verification == backupsv1alpha1.VerificationFailed, i.Verification == incomplete:
		return terminal.Red(i.Verification)
	case i.unreadable != "":
		return terminal.Red(i.unreadable)
	case i.HalfRestored:
		return terminal.Yellow(i.Verification + ", has a half-restored control plane")
	case i.Verification == backupsv1alpha1.VerificationVerified, i.Verification == backupsv1alpha1.VerificationRestorable:
		return terminal.Green(i.Verification)
	}
	// The Backup of a Kubernetes application has no verification until the etcd's Backup has one.
	return cmp.Or(i.Verification, backupsv1alpha1.VerificationPending)
}

func (i item) changeLogCell() any {
	switch {
	case i.Base == nil:
		return "-"
	case i.Base.Audit == changelogstate.AuditMismatch:
		return terminal.Red("base, log failed its audit")
	case i.Base.End.IsZero():
		return "base"
	}
	return "base until " + text.Time(i.Base.End)
}

func (i item) lineageCell() any {
	if i.Kubernetes != "" || i.Lineage == backupstrategy.NoLineage {
		return "-"
	}

	short := lineage.Short(i.Lineage)
	switch {
	case i.CurrentLineage == nil:
		return short
	case *i.CurrentLineage:
		return short + " (current)"
	}
	return terminal.Yellow(short + " (earlier)")
}

func (i item) retentionCell(now time.Time) any {
	verdict := i.Retention
	switch {
	case verdict == nil:
		return "-"
	case verdict.Expires.IsZero():
		return "keep: " + verdict.Reason
	case verdict.Expires.After(now):
		return fmt.Sprintf("delete in %s: %s", terminal.Duration(verdict.Expires.Sub(now)), verdict.Reason)
	}
	return terminal.Yellow("delete now: " + verdict.Reason)
}
