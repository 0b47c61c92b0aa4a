// Package backups implements the command "backups".
package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// item is one Backup. Its JSON form is the output of "backups -o json".
type item struct {
	Namespace    string    `json:"namespace"`
	Name         string    `json:"name"`
	Etcd         string    `json:"etcd"`
	TakenAt      time.Time `json:"takenAt"`
	SizeBytes    int64     `json:"sizeBytes"`
	Verification string    `json:"verification"`
	HalfRestored bool      `json:"halfRestored,omitempty"`
	Lineage      string    `json:"lineage"`
	// Kubernetes is set in place of Etcd for the Backup of a Kubernetes application, which has neither size nor lineage.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Mirror is the state of its off-site copy. It is empty unless a BackupMirror selects it.
	Mirror string `json:"mirror,omitempty"`
	// Base is nil unless a change log follows it.
	Base *base `json:"base,omitempty"`
	// CurrentLineage is nil if there is no cluster to compare with.
	CurrentLineage *bool `json:"currentLineage,omitempty"`
	// Retention is nil if the user may not read what it depends on.
	Retention *expiry.Verdict `json:"retention,omitempty"`
}

// base says from when to when the change log can be restored from a Backup.
type base struct {
	LogID    string    `json:"logID"`
	Revision int64     `json:"revision"`
	Start    time.Time `json:"start"`
	// End is zero while the log is open and current.
	End time.Time `json:"end,omitzero"`
	// Audit is whether the Backup plus the log equals the next base.
	Audit string `json:"audit,omitempty"`
}

type options struct {
	all    bool
	target command.Target
	output command.Output
}

// Command returns the command "backups".
func Command(env *command.Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List Backups with their verification, lineage and retention",
		Long: `List Backups, newest first, with their size, verification and lineage, and what retention will do with each.
The column CHANGE LOG marks the bases, from which a restore to a time starts.

The forecast uses the controller's own rules on today's Backups. Newer Backups can displace one earlier, by maxCount or a daily, weekly or
monthly rule.`,
		Example: `  kubectl cozy-etcd backups -n tenant-a
  kubectl cozy-etcd backups -n tenant-a -o json | jq -r '.items[0].name'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), env, o) },
	}
	cmd.Flags().BoolVarP(&o.all, "all-namespaces", "A", false, "List the Backups of all namespaces")
	env.AddTargetFlags(cmd, &o.target)
	command.AddOutputFlag(cmd, &o.output)
	return cmd
}

func run(ctx context.Context, env *command.Env, o options) error {
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	if o.all {
		namespace = ""
	}
	items, now := []item{}, env.Now()
	backups := map[client.ObjectKey][]backupsv1alpha1.Backup{} // by etcd
	err = command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		switch ref := b.Spec.ApplicationRef; {
		case !o.target.Matches(ref):
		case backupstrategy.IsReference(b):
			kept := "as long as the etcd's Backup"
			if b.Labels[backupsv1alpha1.LabelAutomatic] == "true" {
				kept = "until newer automatic Backups replace it"
			}
			items = append(items, item{
				Namespace: b.Namespace, Name: b.Name, Kubernetes: ref.Name, TakenAt: b.Spec.TakenAt.UTC(),
				Verification: b.Labels[backupsv1alpha1.LabelSourceProof], Retention: &expiry.Verdict{Reason: kept},
			})
		case backupstrategy.IsEtcdApplication(ref):
			key := client.ObjectKey{Namespace: b.Namespace, Name: ref.Name}
			b.ManagedFields, b.Status.UnderlyingResources = nil, nil // most of its size
			backups[key] = append(backups[key], *b)
		}
	}, client.InNamespace(namespace))
	if err != nil {
		return err
	}
	var omitted command.Omissions
	inputs, err := readInputs(ctx, c, namespace, &omitted)
	if err != nil {
		return err
	}
	for key, ofEtcd := range backups {
		verdicts := inputs.verdicts(env, key, ofEtcd, now)
		for i := range ofEtcd {
			items = append(items, newItem(&ofEtcd[i], inputs.clusters[key], verdicts))
		}
	}
	slices.SortFunc(items, func(a, b item) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Kubernetes, b.Kubernetes), cmp.Compare(a.Etcd, b.Etcd),
			b.TakenAt.Compare(a.TakenAt), cmp.Compare(b.Name, a.Name))
	})
	defer env.NoteOmissions(&omitted)
	if o.output != "" {
		return env.PrintAs(o.output, map[string]any{"items": items})
	}
	printTable(env.Terminal, items, namespace, now)
	return nil
}

func newItem(b *backupsv1alpha1.Backup, cluster *unstructured.Unstructured, verdicts map[string]expiry.Verdict) item {
	found := item{
		Namespace: b.Namespace, Name: b.Name, Etcd: b.Spec.ApplicationRef.Name, TakenAt: b.Spec.TakenAt.UTC(),
		Verification: cmp.Or(b.Labels[backupsv1alpha1.LabelProof], backupsv1alpha1.ProofPending), Lineage: lineage.OfBackup(b, cluster),
		HalfRestored: meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionHalfRestored),
		Mirror:       b.Labels[mirrorv1alpha1.LabelMirror],
	}
	if b.Labels[backupsv1alpha1.LabelProof] == "" && offsite.OnlyInMirror(b) {
		found.Verification = "None" // only objects in the primary store are verified
	}
	if b.Status.Phase == backupsv1alpha1.BackupFailed {
		found.Verification = backupsv1alpha1.ProofFailed
	}
	if b.Status.Artifact != nil {
		found.SizeBytes = b.Status.Artifact.SizeBytes
	}
	if r, ok := logstate.BaseOf(b); ok && r.Expires.IsZero() && !r.Untrusted {
		found.Base = &base{LogID: r.LogID, Revision: r.Revision, Start: r.Start.UTC(), End: r.End.UTC(), Audit: r.Audit}
	}
	if cluster != nil {
		found.CurrentLineage = new(found.Lineage == lineage.OfCluster(cluster))
	}
	if v, known := verdicts[b.Name]; known {
		v.Expires = v.Expires.UTC().Truncate(time.Second)
		found.Retention = &v
	}
	return found
}
