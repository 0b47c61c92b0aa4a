package retention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// scope decides which Backups of one application the retention rules can reach.
type scope struct {
	cluster *unstructured.Unstructured // nil if the application has none
	plans   []backupsv1alpha1.Plan     // all Plans of the namespace
}

// exemption is the reason why no rule can delete a Backup, with the lineage or Plan concerned. The zero value means that rules apply.
type exemption struct{ reason, subject string }

// current reports whether a Backup belongs to the lineage of the running cluster.
func (s scope) current(b *backupsv1alpha1.Backup) bool {
	return lineage.OfBackup(b, s.cluster) == lineage.OfCluster(s.cluster)
}

func (s scope) exemptionOf(b *backupsv1alpha1.Backup) exemption {
	application, id := b.Spec.ApplicationRef.Name, lineage.OfBackup(b, s.cluster)
	switch {
	case backupsv1alpha1.IsImported(b):
		return exemption{reason: backupsv1alpha1.ReasonNotAdopted}
	case s.cluster != nil && !s.current(b) && !lineage.Released(s.plans, application, id):
		return exemption{backupsv1alpha1.ReasonEarlierLineage, id}
	case b.Spec.PlanRef != nil && !s.hasPlan(b.Spec.PlanRef.Name, application):
		return exemption{backupsv1alpha1.ReasonPlanNotFound, b.Spec.PlanRef.Name}
	}
	return exemption{}
}

func (s scope) hasPlan(name, application string) bool {
	return slices.ContainsFunc(s.plans, func(p backupsv1alpha1.Plan) bool {
		return p.Name == name && backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) && p.Spec.ApplicationRef.Name == application
	})
}

// unmanaged counts Backups by their exemption.
type unmanaged map[exemption]int

// add counts a Backup, unless rules apply to it or a user has already decided to keep or delete it.
func (u unmanaged) add(b *backupsv1alpha1.Backup, e exemption) {
	if e.reason != "" && b.Annotations[backupsv1alpha1.AnnotationRemove] == "" && b.DeletionTimestamp.IsZero() {
		u[e]++
	}
}

// describe returns the reason and message of the condition UnmanagedBackups. Both are empty if no Backup was counted.
func (u unmanaged) describe() (reason, message string) {
	all := slices.SortedFunc(maps.Keys(u), func(a, b exemption) int { return strings.Compare(a.reason+a.subject, b.reason+b.subject) })
	if len(all) == 0 {
		return "", ""
	}
	total, details := 0, make([]string, 0, len(all))
	for _, e := range all {
		total += u[e]
		details = append(details, fmt.Sprintf("%d %s", u[e], e.explain()))
	}
	return all[0].reason, fmt.Sprintf("No retention rule applies to %s: %s", text.Count(total, "Backup"), strings.Join(details, "; "))
}

func (e exemption) explain() string {
	switch e.reason {
	case backupsv1alpha1.ReasonNotAdopted:
		return fmt.Sprintf("imported (to adopt a Backup, remove its label %s)", backupsv1alpha1.LabelImported)
	case backupsv1alpha1.ReasonEarlierLineage:
		return fmt.Sprintf("of an earlier lineage (if its data is no longer needed, annotate this Plan with %s=%s)",
			backupsv1alpha1.AnnotationReleaseLineages, e.subject)
	}
	return fmt.Sprintf("of Plan %q, which this application no longer has (recreate it, or annotate each Backup with %s=true or false)",
		e.subject, backupsv1alpha1.AnnotationRemove)
}

// eachBackup visits the Backups of etcd applications in a namespace, one page at a time.
func eachBackup(ctx context.Context, reader client.Reader, namespace string, visit func(*backupsv1alpha1.Backup) error) error {
	for next := ""; ; {
		page := &backupsv1alpha1.BackupList{}
		if err := reader.List(ctx, page, client.InNamespace(namespace), client.Limit(pageSize), client.Continue(next)); err != nil {
			return fmt.Errorf("list Backups: %w", err)
		}
		for i := range page.Items {
			if b := &page.Items[i]; backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) {
				if err := visit(b); err != nil {
					return err
				}
			}
		}
		if next = page.Continue; next == "" {
			return nil
		}
	}
}
