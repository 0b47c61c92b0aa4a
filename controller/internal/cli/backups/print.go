package backups

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// printTable shows the namespace and the etcd only if they can differ between rows.
func printTable(t *terminal.Terminal, items []item, namespace string, now time.Time) {
	switch {
	case len(items) == 0 && namespace == "":
		t.Notef("No Backups found.\n")
		return
	case len(items) == 0:
		t.Notef("No Backups found in namespace %s.\n", namespace)
		return
	}
	table := t.Table("NAMESPACE", "ETCD", "KUBERNETES", "NAME", "TAKEN", "AGE", "SIZE", "VERIFICATION",
		"CHANGE LOG", "MIRROR", "LINEAGE", "RETENTION")
	for _, b := range items {
		var size, lineage any = "-", "-"
		if b.Kubernetes == "" {
			size, lineage = text.Size(b.SizeBytes), b.lineage()
		}
		table.Row(b.Namespace, cmp.Or(b.Etcd, "-"), cmp.Or(b.Kubernetes, "-"), b.Name, b.TakenAt.Format(time.RFC3339),
			terminal.Age(now, b.TakenAt), size, b.verification(), b.changeLog(), cmp.Or(b.Mirror, "-"), lineage, b.retention(now))
	}
	table.KeepColumnIf("NAMESPACE", namespace == "")
	table.KeepColumnIf("ETCD", slices.ContainsFunc(items, func(b item) bool { return b.Etcd != items[0].Etcd }))
	table.KeepColumnIf("KUBERNETES", slices.ContainsFunc(items, func(b item) bool { return b.Kubernetes != "" }))
	table.KeepColumnIf("CHANGE LOG", slices.ContainsFunc(items, func(b item) bool { return b.Base != nil }))
	table.KeepColumnIf("MIRROR", slices.ContainsFunc(items, func(b item) bool { return b.Mirror != "" }))
	table.Print()
}

func (b item) verification() any {
	switch {
	case b.Verification == backupsv1alpha1.ProofFailed:
		return terminal.Red(b.Verification)
	case b.HalfRestored:
		return terminal.Yellow(b.Verification + ", has a half-restored control plane")
	case b.Verification == backupsv1alpha1.ProofVerified || b.Verification == backupsv1alpha1.ProofRestorable:
		return terminal.Green(b.Verification)
	}
	return b.Verification
}

func (b item) changeLog() any {
	switch {
	case b.Base == nil:
		return "-"
	case b.Base.Audit == logstate.AuditMismatch:
		return terminal.Red("base, log failed its audit")
	case b.Base.End.IsZero():
		return "base"
	}
	return "base until " + b.Base.End.Format(time.RFC3339)
}

func (b item) lineage() any {
	switch short := lineage.Short(b.Lineage); {
	case b.CurrentLineage == nil:
		return short
	case *b.CurrentLineage:
		return short + " (current)"
	default:
		return terminal.Yellow(short + " (earlier)")
	}
}

func (b item) retention(now time.Time) any {
	switch v := b.Retention; {
	case v == nil:
		return "-"
	case v.Expires.IsZero():
		return "keep: " + v.Reason
	case v.Expires.After(now):
		return fmt.Sprintf("delete in %s: %s", terminal.Duration(v.Expires.Sub(now)), v.Reason)
	default:
		return terminal.Yellow("delete now: " + v.Reason)
	}
}
