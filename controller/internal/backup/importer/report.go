package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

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
	// MissingSecrets are the S3 credentials Secrets that restores need, as namespace/name.
	MissingSecrets []string `json:"missingSecrets,omitempty"`
	// ControlPlaneSecrets are the decrypted Secrets and their outcomes.
	ControlPlaneSecrets []*ControlPlaneSecret `json:"controlPlaneSecrets,omitempty"`
}

// JSON writes the report as JSON.
func (r Report) JSON(out io.Writer) error {
	if r.Items == nil {
		r.Items = []*Item{}
	}
	printer := json.NewEncoder(out)
	printer.SetIndent("", "  ")
	return printer.Encode(r)
}

// Table writes the report as text.
func (r Report) Table(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAMESPACE\tBACKUP\tTAKEN\tSIZE\tETCD\tLINEAGE\tKIND\tOUTCOME")
	counts := map[Outcome]int{}
	for _, i := range r.Items {
		counts[i.Outcome]++
		outcome := string(i.Outcome)
		if i.Problem != "" {
			outcome += ": " + i.Problem
		} else if !i.Manifest {
			outcome += ", without a manifest"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", cmp.Or(i.Namespace, "?"), cmp.Or(i.Backup, printable(i.Key)),
			i.TakenAt.Format(time.RFC3339), size(i.SizeBytes), cmp.Or(i.EtcdVersion, "?"), lineage.Short(i.Lineage), i.kind(), outcome)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "\n%s: %d imported, %d already present, %d to import, %d refused\n",
		text.Count(len(r.Items), "snapshot"), counts[Imported], counts[Present], counts[Found], counts[Refused])
	r.printSkipped(out)
	if counts[Imported] > 0 {
		_, _ = fmt.Fprintf(out, "\nNo retention rule deletes an imported Backup until you adopt it by removing its label %s.\n",
			backupsv1alpha1.LabelImported)
	}
	if len(r.MissingSecrets) > 0 {
		_, _ = fmt.Fprintf(out, "\nRestores need these Secrets with the S3 credentials (--write-keys creates them):\n  %s\n",
			strings.Join(r.MissingSecrets, "\n  "))
	}
	return errors.Join(r.printControlPlanes(out), r.printSecrets(out))
}

// kind flags the snapshots that are rarely the right ones to restore.
func (i *Item) kind() string {
	var flags []string
	if i.SafetyFor != "" {
		flags = append(flags, "safety")
	}
	if len(backupstrategy.HalfRestored(i.ControlPlanes)) > 0 {
		flags = append(flags, "half-restored")
	}
	return cmp.Or(strings.Join(flags, ","), "-")
}

// maxSkippedKeys is how many keys the table shows for each reason. The JSON output has all of them.
const maxSkippedKeys = 5

// printSkipped lists the skipped objects by reason.
func (r Report) printSkipped(out io.Writer) {
	byReason := map[string][]string{}
	for _, s := range r.Skipped {
		byReason[s.Reason] = append(byReason[s.Reason], printable(s.Key))
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		keys := byReason[reason]
		_, _ = fmt.Fprintf(out, "\nSkipped %s (%s):\n  %s\n", text.Count(len(keys), "object"), reason,
			strings.Join(keys[:min(len(keys), maxSkippedKeys)], "\n  "))
		if more := len(keys) - maxSkippedKeys; more > 0 {
			_, _ = fmt.Fprintf(out, "  and %d more, listed by --json\n", more)
		}
	}
}

func printable(key string) string {
	if hasUnsafeChars(key) {
		return strconv.Quote(key)
	}
	return key
}

// printSecrets prints the outcomes of the control planes' keys, or a hint if sealed keys were not imported.
func (r Report) printSecrets(out io.Writer) error {
	sealed := slices.ContainsFunc(r.Items, func(i *Item) bool { return i.Sealed && len(i.ControlPlanes) > 0 })
	switch {
	case len(r.ControlPlaneSecrets) == 0 && sealed:
		_, err := fmt.Fprintln(out, "\nThe CA and service-account keys of these control planes are in the bucket, encrypted. "+
			"Restore them with --identity FILE. Do that before you create the TenantControlPlanes.")
		return err
	case len(r.ControlPlaneSecrets) == 0:
		return nil
	}
	_, _ = fmt.Fprintln(out, "\nKeys of the control planes:")
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAMESPACE\tSECRET\tFROM\tOUTCOME")
	for _, s := range r.ControlPlaneSecrets {
		outcome := string(s.Outcome)
		if s.Problem != "" {
			outcome += ": " + s.Problem
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", s.Namespace, cmp.Or(s.Name, "?"), s.Backup, outcome)
	}
	return w.Flush()
}

// printControlPlanes lists the settings that a new control plane needs to find its old data: the latest in each lineage of each etcd.
// Settings that several lineages of an etcd share are listed once, with the newest of them.
func (r Report) printControlPlanes(out io.Writer) error {
	var rows []string
	inLineage, listed := map[string]bool{}, map[string]bool{}
	for _, i := range slices.SortedFunc(slices.Values(r.Items), newestFirst) {
		for _, p := range i.ControlPlanes {
			name, etcd := p.Namespace+"/"+p.Name, i.Namespace+"/"+i.Application
			id := strings.Join([]string{name, etcd, i.Lineage}, "\t")
			row := strings.Join([]string{name, p.DataStore, p.DataStoreSchema, p.DataStoreUsername, etcd}, "\t")
			if !inLineage[id] && !listed[row] {
				rows, listed[row] = append(rows, row+"\t"+lineage.Short(i.Lineage)), true
			}
			inLineage[id] = true
		}
	}
	if len(rows) == 0 {
		return nil
	}
	slices.Sort(rows)
	_, _ = fmt.Fprintln(out, "\nSet these when you create the TenantControlPlanes again, or they start empty:")
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "TENANTCONTROLPLANE\tspec.dataStore\tspec.dataStoreSchema\tspec.dataStoreUsername\tETCD\tLINEAGE")
	_, _ = fmt.Fprintln(w, strings.Join(rows, "\n"))
	return w.Flush()
}

func size(bytes int64) string {
	const mib = 1 << 20
	if bytes >= 10*mib {
		bytes = bytes / mib * mib
	} else {
		bytes = (bytes + 1023) / 1024 * 1024
	}
	return resource.NewQuantity(bytes, resource.BinarySI).String()
}
