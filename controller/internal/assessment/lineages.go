package assessment

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// lineages finds the lineages that ended before the running one began with an empty etcd.
//
// A restore also leaves Backups of another lineage behind: those of the empty etcd that it replaced. That lineage began later than the
// restored one, so it is not reported.
type lineages struct {
	// begun is a time by which the running lineage had begun, and before which none that it replaced had. Zero means that none is known.
	begun time.Time
	// others has the newest Backup with data of each other lineage.
	others map[string]*protectionv1alpha1.Backup
}

// add counts a Backup of an etcd that has a cluster.
func (l *lineages) add(b *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) {
	id := lineage.OfBackup(b, cluster)
	running := lineage.OfCluster(cluster)
	restored := lineage.IsRestored(cluster)
	if !restored {
		l.begun = cluster.GetCreationTimestamp().Time
	}
	if id == running {
		// A restored cluster does not record when its lineage began. The Backups of that lineage's first cluster show it.
		ofFirstCluster := b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID] == running && running != string(cluster.GetUID())
		oldest := l.begun.IsZero() || b.Spec.TakenAt.Time.Before(l.begun)
		if ofFirstCluster && oldest {
			l.begun = b.Spec.TakenAt.Time
		}
		return
	}
	// A safety snapshot has what a user decided to leave. So has a lineage that was imported, when another one was restored.
	left := backupstrategy.SafetyFor(b) != "" || (restored && backupsv1alpha1.IsImported(b))
	if left || !deletionmark.IsUsable(b) {
		return
	}
	if l.others == nil {
		l.others = map[string]*protectionv1alpha1.Backup{}
	}
	l.others[id] = newer(l.others[id], &protectionv1alpha1.Backup{Name: b.Name, TakenAt: b.Spec.TakenAt})
}

// lineageProblems reports the newest earlier lineage that no Plan has released.
func (e *Etcd) lineageProblems() []problem {
	var newest *protectionv1alpha1.Backup
	var newestID string
	for id, b := range e.backups.lineages.others {
		released := slices.ContainsFunc(e.Plans, func(p Plan) bool { return lineage.Lists(p.releasedLineages, id) })
		if released || b.TakenAt.After(e.backups.lineages.begun) {
			continue
		}
		if newer(newest, b) == b {
			newest = b
			newestID = id
		}
	}
	if newest == nil {
		return nil
	}
	plan := "one of its Plans"
	if len(e.Plans) > 0 {
		plan = "Plan " + e.Plans[0].Name
	}
	p := newProblem(protectionv1alpha1.ProblemEarlierLineage, fmt.Sprintf(
		"This etcd started empty, and lacks the data of an earlier one. Restore Backup %s with method Replace. "+
			"If that data is no longer needed, release it to retention: add %s to the annotation %s of %s.",
		newest.Name, lineage.Short(newestID), backupsv1alpha1.AnnotationReleaseLineages, plan), e.Select("backups")...)
	p.Warning = true // the new start may be intended
	return []problem{p}
}
