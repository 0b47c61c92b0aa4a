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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// lineages finds data that were left behind when an etcd was recreated empty, or its revision went back. The running
// etcd lacks the data of any lineage that ended before its own lineage began.
//
// A restore also leaves Backups of another lineage behind: the Backups of the empty etcd that it replaced. That lineage
// began later than the restored lineage, so it is not reported.
type lineages struct {
	// dataLost means that the running cluster has started its lineage because its revision went back. All other
	// lineages are then earlier.
	dataLost bool
	// runningSince is the earliest known time at which the running lineage existed, or zero if none is known. A
	// lineage with a Backup after that time did not end before the running lineage began.
	runningSince time.Time
	// newestOfOthers has, for each other lineage, the newest Backup with data that a user may still need.
	newestOfOthers map[string]*protectionv1alpha1.Backup
}

// add includes a Backup of an etcd that has a running cluster.
func (l *lineages) add(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) {
	backupLineage := lineage.OfBackup(backup, cluster)
	runningLineage := lineage.OfCluster(cluster)
	l.dataLost = lineage.LostData(cluster)
	restored := lineage.IsRestored(cluster) && !l.dataLost
	if !restored {
		l.runningSince = cluster.GetCreationTimestamp().Time
	}

	if backupLineage == runningLineage {
		// A restored cluster does not record when its lineage began, so use the oldest Backup of the lineage's first
		// cluster.
		firstClusterReplaced := !lineage.BeganOn(runningLineage, string(cluster.GetUID()))
		ofFirstCluster := lineage.BeganOn(runningLineage, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID])
		isOldest := l.runningSince.IsZero() || backup.Spec.TakenAt.Time.Before(l.runningSince)
		if firstClusterReplaced && ofFirstCluster && isOldest {
			l.runningSince = backup.Spec.TakenAt.Time
		}
		return
	}

	// A safety snapshot holds data that a user decided to replace. Likewise, a user who imported several lineages and
	// restored one of them has decided against the others.
	importedButNotChosen := restored && backupsv1alpha1.IsImported(backup)
	if backupstrategy.KindOf(backup).IsSafety() || importedButNotChosen {
		return
	}
	if !deletionmark.IsUsable(backup) {
		return
	}

	if l.newestOfOthers == nil {
		l.newestOfOthers = map[string]*protectionv1alpha1.Backup{}
	}
	described := &protectionv1alpha1.Backup{Name: backup.Name, TakenAt: backup.Spec.TakenAt}
	l.newestOfOthers[backupLineage] = newerBackup(l.newestOfOthers[backupLineage], described)
}

// earlierLineages returns the earlier lineages that no Plan has released. A user releases a lineage with an annotation
// on a Plan, which allows retention to delete its Backups.
func (e *Etcd) earlierLineages() []string {
	var earlier []string
	all := e.backups.lineages
	for id, backup := range all.newestOfOthers {
		endedEarlier := all.dataLost || !backup.TakenAt.After(all.runningSince)
		if endedEarlier && !e.isLineageReleased(id) && !e.isOfDeletedApplication(id) {
			earlier = append(earlier, id)
		}
	}
	return earlier
}

// lossProblems reports the earlier lineages of a cluster whose revision went back.
func (e *Etcd) lossProblems() []problem {
	earlier := e.earlierLineages()
	if len(earlier) == 0 || !e.backups.lineages.dataLost {
		return nil
	}
	cause := "It has lost data: its revision went back, as when a member starts on an empty volume. " +
		"Its earlier Backups are kept (see " + manual.DataLost + ")."
	const beforeRelease = "take a Backup and restore it with method Replace, " +
		"because API servers and their clients still cache the lost data"
	return []problem{e.lineageProblem(protectionv1alpha1.ProblemDataLost, cause, beforeRelease, earlier)}
}

// earlierLineageProblems reports the earlier lineages of any other cluster.
func (e *Etcd) earlierLineageProblems() []problem {
	earlier := e.earlierLineages()
	if len(earlier) == 0 || e.backups.lineages.dataLost {
		return nil
	}
	const cause = "This etcd started empty, and lacks the data of an earlier one."
	const beforeRelease = "restart any API server that has run since the earlier etcd, and its clients"
	p := e.lineageProblem(protectionv1alpha1.ProblemEarlierLineage, cause, beforeRelease, earlier)
	// The user may have wanted to start with an empty etcd.
	p.Warning = true
	return []problem{p}
}

// lineageProblem advises to release or restore the newest of some earlier lineages. beforeRelease is the step that
// clears the caches of that data. It comes first, because the release ends the problem, and with it the advice.
func (e *Etcd) lineageProblem(reason, cause, beforeRelease string, earlier []string) problem {
	newestOf := e.backups.lineages.newestOfOthers
	newest := earlier[0]
	for _, id := range earlier {
		if isNewerBackup(newestOf[id], newestOf[newest]) {
			newest = id
		}
	}

	message := fmt.Sprintf(
		"%s If that data is no longer needed, %s. "+
			"Then release the earlier data to retention: add %s to the annotation %s of %s. "+
			"Otherwise restore its newest state.",
		cause, beforeRelease, lineage.Short(newest), backupsv1alpha1.AnnotationReleaseLineages, e.planToEdit())
	p := newProblem(reason, message, e.Select("backups")...)
	if len(earlier) > 1 {
		p.Message += severalLineages
	} else if state := e.backups.newestStates[newest]; state != nil {
		e.adviseRestore(&p, state)
	}
	return p
}

// planToEdit names a Plan on which a user can release a lineage.
func (e *Etcd) planToEdit() string {
	if len(e.Plans) == 0 {
		return "one of its Plans"
	}
	return "Plan " + e.Plans[0].NameToEdit
}

func (e *Etcd) isLineageReleased(id string) bool {
	return slices.ContainsFunc(e.Plans, func(plan Plan) bool { return lineage.Lists(plan.releasedLineages, id) })
}
