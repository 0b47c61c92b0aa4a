package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Report is the result of an import.
type Report struct {
	DryRun bool    `json:"dryRun,omitempty"`
	Items  []*Item `json:"items"`
	// Skipped are the other objects in the bucket.
	Skipped []Skip `json:"skipped,omitempty"`
	// MissingSecrets are the Secrets with S3 credentials that restores need and that do not exist, as namespace/name.
	MissingSecrets []string `json:"missingSecrets,omitempty"`
	// ControlPlaneSecrets are the decrypted Secrets and their outcomes.
	ControlPlaneSecrets []*ControlPlaneSecret `json:"controlPlaneSecrets,omitempty"`

	// existingSchemas has the schema of each TenantControlPlane in the cluster, by namespace/name.
	existingSchemas map[string]backupstrategy.Schema
}

func (r Report) hasRefusals() bool {
	return slices.ContainsFunc(r.Items, func(item *Item) bool { return item.Outcome == Refused }) ||
		slices.ContainsFunc(r.ControlPlaneSecrets, func(s *ControlPlaneSecret) bool { return s.Outcome == Refused })
}

// JSON writes the report as JSON.
func (r Report) JSON(out io.Writer) error {
	if r.Items == nil {
		r.Items = []*Item{}
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

// Table writes the report as text.
func (r Report) Table(out io.Writer) error {
	if err := r.printSnapshots(out); err != nil {
		return err
	}

	counts := map[Outcome]int{}
	for _, item := range r.Items {
		counts[item.Outcome]++
	}
	_, _ = fmt.Fprintf(out, "\n%s: %d imported, %d already present, %d to import, %d refused\n",
		text.Count(len(r.Items), "snapshot"), counts[Imported], counts[Present], counts[Found], counts[Refused])
	r.printSkipped(out)

	if counts[Imported] > 0 {
		_, _ = fmt.Fprintf(out,
			"\nNo retention rule deletes an imported Backup until you adopt it by removing its label %s.\n",
			backupsv1alpha1.LabelImported)
	}
	if len(r.MissingSecrets) > 0 {
		_, _ = fmt.Fprintf(out,
			"\nRestores need these Secrets with the S3 credentials (--write-keys creates them, for one tenant at a time):\n  %s\n",
			strings.Join(r.MissingSecrets, "\n  "))
	}
	return errors.Join(r.printControlPlanes(out), r.printSecrets(out))
}

// newTable returns a writer that aligns columns, which are separated by tabs.
func newTable(out io.Writer) *tabwriter.Writer {
	const padding = 2
	return tabwriter.NewWriter(out, 0, 0, padding, ' ', 0)
}

func (r Report) printSnapshots(out io.Writer) error {
	table := newTable(out)
	_, _ = fmt.Fprintln(table, "NAMESPACE\tBACKUP\tTAKEN\tSIZE\tETCD\tLINEAGE\tKIND\tOUTCOME")
	for _, item := range r.Items {
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			cmp.Or(item.Namespace, "?"),
			cmp.Or(item.Backup, text.Escape(item.Key)),
			text.Time(item.TakenAt),
			text.Size(item.SizeBytes),
			cmp.Or(item.EtcdVersion, "?"),
			lineage.Short(item.Lineage),
			item.kindColumn(),
			item.outcomeColumn(),
		)
	}
	return table.Flush()
}

// kindColumn flags the snapshots that are rarely the right ones to restore.
func (i *Item) kindColumn() string {
	var flags []string
	if i.SafetyFor != "" {
		flags = append(flags, "safety")
	}
	if i.OnlyPrefix != "" {
		flags = append(flags, "control-plane")
	}
	if len(i.ControlPlanes.HalfRestored()) > 0 {
		flags = append(flags, "half-restored")
	}
	return cmp.Or(strings.Join(flags, ","), "-")
}

func (i *Item) outcomeColumn() string {
	outcome := string(i.Outcome)
	switch {
	case i.Problem != "":
		return outcome + ": " + i.Problem
	case !i.Manifest:
		return outcome + ", without a manifest"
	}
	return outcome
}

// maxSkippedKeys is how many keys the table shows for each reason. The JSON output has all of them.
const maxSkippedKeys = 5

// printSkipped lists the skipped objects by reason.
func (r Report) printSkipped(out io.Writer) {
	byReason := map[string][]string{}
	for _, skip := range r.Skipped {
		byReason[skip.Reason] = append(byReason[skip.Reason], text.Escape(skip.Key))
	}

	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		keys := byReason[reason]
		shown := keys[:min(len(keys), maxSkippedKeys)]
		_, _ = fmt.Fprintf(out, "\nSkipped %s (%s):\n  %s\n",
			text.Count(len(keys), "object"), reason, strings.Join(shown, "\n  "))
		if more := len(keys) - len(shown); more > 0 {
			_, _ = fmt.Fprintf(out, "  %s, listed by --json\n", text.More(more))
		}
	}
}

// printSecrets prints the outcomes of the control planes' keys, or a hint if there are keys that were not decrypted.
func (r Report) printSecrets(out io.Writer) error {
	if len(r.ControlPlaneSecrets) == 0 {
		return r.printIdentityHint(out)
	}

	_, _ = fmt.Fprintln(out, "\nKeys of the control planes:")
	table := newTable(out)
	_, _ = fmt.Fprintln(table, "NAMESPACE\tSECRET\tFROM\tOUTCOME")
	for _, s := range r.ControlPlaneSecrets {
		outcome := string(s.Outcome)
		if s.Problem != "" {
			outcome += ": " + s.Problem
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", s.Namespace, cmp.Or(s.Name, "?"), s.Backup, outcome)
	}
	return table.Flush()
}

// printIdentityHint suggests --identity if any snapshot is stored with the encrypted keys of control planes.
func (r Report) printIdentityHint(out io.Writer) error {
	hasSealedKeys := func(item *Item) bool { return item.Sealed && len(item.ControlPlanes) > 0 }
	if !slices.ContainsFunc(r.Items, hasSealedKeys) {
		return nil
	}
	_, err := fmt.Fprintln(out,
		"\nThe CA and service-account keys of these control planes are in the bucket, encrypted. "+
			"Restore them with --identity FILE. Do that before you create the TenantControlPlanes.")
	return err
}

// printControlPlanes lists the settings that a new control plane needs to find its old data.
func (r Report) printControlPlanes(out io.Writer) error {
	rows := r.controlPlaneRows()
	if len(rows) == 0 {
		return nil
	}

	heading := "Set these when you create the TenantControlPlanes again, or they start empty:"
	if r.allControlPlanesExist() {
		heading = "These TenantControlPlanes exist, and have their previous schemas:"
	}
	_, _ = fmt.Fprintln(out, "\n"+heading)
	table := newTable(out)
	_, _ = fmt.Fprintln(table,
		"TENANTCONTROLPLANE\tspec.dataStore\tspec.dataStoreSchema\tspec.dataStoreUsername\tETCD\tLINEAGE")
	_, _ = fmt.Fprintln(table, strings.Join(rows, "\n"))
	return table.Flush()
}

// itemsWithSettings returns the items that record the settings of their control planes, newest first.
func (r Report) itemsWithSettings() []*Item {
	return slices.DeleteFunc(sortedNewestFirst(r.Items), (*Item).IsFromFile)
}

func (r Report) allControlPlanesExist() bool {
	for _, item := range r.itemsWithSettings() {
		for _, cp := range item.ControlPlanes {
			if schema, exists := r.existingSchemas[cp.QualifiedName()]; !exists || schema != cp.DataStoreSchema {
				return false
			}
		}
	}
	return true
}

// controlPlaneRows returns a row with the latest settings of each control plane in each lineage of each etcd. If
// several lineages of an etcd have the same settings, there is only one row, which names the newest of those lineages.
func (r Report) controlPlaneRows() []string {
	var rows []string
	seenInLineage := map[string]bool{}
	listedSettings := map[string]bool{}
	for _, item := range r.itemsWithSettings() {
		etcd := item.Namespace + "/" + item.Application
		for _, cp := range item.ControlPlanes {
			name := cp.QualifiedName()
			id := strings.Join([]string{name, etcd, item.Lineage}, "\t")
			if seenInLineage[id] {
				continue
			}
			seenInLineage[id] = true

			settings := strings.Join([]string{name, cp.DataStore, string(cp.DataStoreSchema), cp.DataStoreUsername, etcd}, "\t")
			if listedSettings[settings] {
				continue
			}
			listedSettings[settings] = true
			rows = append(rows, settings+"\t"+lineage.Short(item.Lineage))
		}
	}
	slices.Sort(rows)
	return rows
}
