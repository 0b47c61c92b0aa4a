package assessment

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// losses has the newest base of each change log that ended because the running cluster's revision fell, oldest first.
type losses []logstate.Base

// add includes a base. The losses of a previous EtcdCluster do not count, because a restore has replaced that cluster,
// or its Backups are of an earlier lineage. Without a cluster, all losses count.
func (l *losses) add(base logstate.Base, backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) {
	clusterUID := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]
	ofPreviousCluster := cluster != nil && clusterUID != string(cluster.GetUID())
	if !base.RevisionFell || ofPreviousCluster {
		return
	}
	i := slices.IndexFunc(*l, func(other logstate.Base) bool { return other.LogID == base.LogID })
	if i < 0 {
		*l = append(*l, base)
	} else if logstate.CompareBases(base, (*l)[i]) > 0 {
		(*l)[i] = base
	}
	slices.SortFunc(*l, logstate.CompareBases)
}

// openLoss returns the base of the first loss that no restore has followed, or nil. The log of a later loss may be that
// of the empty etcd.
func (e *Etcd) openLoss() *logstate.Base {
	for i, base := range e.backups.losses {
		if !e.restoredAfter(base.End) {
			return &e.backups.losses[i]
		}
	}
	return nil
}

// lossProblems suggests no restore, because only the user knows whether the writes since the loss matter more.
func (e *Etcd) lossProblems() []problem {
	base := e.openLoss()
	if base == nil || e.Health == protectionv1alpha1.Missing {
		return nil
	}
	message := fmt.Sprintf("It has lost data: its revision went back, as when a member starts on an empty volume. "+
		"Backup %s and its change log have the earlier data, up to %s (revision %d). "+
		"Pin that Backup before it expires: 'kubectl -n %s annotate --overwrite bkp/%s %s=false'. Then see %s.",
		base.Backup, base.End.UTC().Format(time.RFC3339), base.EndRevision,
		e.Namespace, base.Backup, backupsv1alpha1.AnnotationRemove, manual.DataLost)
	return []problem{newProblem(protectionv1alpha1.ProblemDataLost, message)}
}

func (e *Etcd) restoredAfter(t time.Time) bool {
	return slices.ContainsFunc(e.restores, func(r restoreSummary) bool {
		return r.reason == backupsv1alpha1.ReasonSucceeded && !r.partial && r.Since.After(t)
	})
}
