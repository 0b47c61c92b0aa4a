package assessment

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// An own etcd is deleted with its Kubernetes application, and a later application of that name gets another. Neither
// is a loss of data, and neither is repaired by restoring the etcd.

// concludeDeletedApplications lists the applications that are gone. If the controller has seen the deletion of the last
// one, it also sets the health and the protection, and nothing else has to be concluded.
func (e *Etcd) concludeDeletedApplications() {
	e.goneInstances = slices.DeleteFunc(slices.Clone(e.instances), func(i *Instance) bool { return !e.isGone(i) })
	if len(e.goneInstances) == 0 {
		return
	}

	last := e.instances[0]
	inUse := slices.ContainsFunc(e.controlPlanes, func(plane controlPlane) bool { return !plane.deleted })
	hasCluster := e.Health != protectionv1alpha1.Missing
	clusterIsBeingDeleted := !e.clusterCreatedAt.IsZero() && e.clusterCreatedAt.Before(last.DeletedAt.Time)
	clusterGoesWithIt := !hasCluster || clusterIsBeingDeleted
	e.applicationGone = e.isGone(last) && !inUse && clusterGoesWithIt

	for _, instance := range e.goneInstances {
		// The successor may have been deleted before it had a Backup.
		isOnlyWayBack := e.applicationGone && instance == last
		// Only the control plane was replaced, so the Plan's retention still applies to its Backups.
		etcdRemains := instance.DeletedAt.IsZero() && instance.Lineages.Has(e.lineage)
		onlyInBackups := !e.successorHasData(instance) && !etcdRemains
		if isOnlyWayBack || onlyInBackups {
			e.DeletedApplications = append(e.DeletedApplications, instance.DeletedApplication)
		}
	}

	if e.applicationGone && !last.DeletedAt.IsZero() {
		e.Health = protectionv1alpha1.Deleted
		e.Protection = protectionv1alpha1.Retained
	}
}

// successorHasData reports whether the data of an instance have returned, unless they were deleted again without a
// regular Backup.
func (e *Etcd) successorHasData(instance *Instance) bool {
	leftNoBackup := func(gone *Instance) bool { return gone.UID == instance.ReturnedAs && gone.rank < regularReference }
	return instance.ReturnedAs != "" && !slices.ContainsFunc(e.goneInstances, leftNoBackup)
}

// isGone reports whether the control plane of an instance no longer exists.
func (e *Etcd) isGone(instance *Instance) bool {
	switch {
	case instance.IsDeleted:
		return true
	case instance.Backup != "":
		// The controller would have recorded a deletion on that reference.
		return false
	case e.controlPlanesKnown:
		return e.lacksControlPlane(instance.UID)
	}
	// A tenant may not list control planes.
	return slices.ContainsFunc(e.evidence.DeletedApplications, func(deleted protectionv1alpha1.DeletedApplication) bool {
		return deleted.UID == instance.UID
	})
}

// isOfDeletedApplication reports whether a lineage has only the data of applications that are gone.
func (e *Etcd) isOfDeletedApplication(lineage string) bool {
	found := false
	for _, instance := range e.instances {
		if !instance.Lineages.Has(lineage) {
			continue
		}
		if !slices.Contains(e.goneInstances, instance) {
			return false
		}
		found = true
	}
	return found
}

// expiryWarning is how long before their expiry the data of a deleted application are reported, if a later application
// of its name lacks them. It covers a weekend.
const expiryWarning = 3 * 24 * time.Hour

// expiryProblems reports data that are about to expire while a namesake runs without them. Git may have recreated the
// application empty, so that its deletion went unnoticed.
func (e *Etcd) expiryProblems() []problem {
	if e.applicationGone {
		return nil
	}
	for _, instance := range e.goneInstances {
		expiresUnused := !instance.ExpiresAt.IsZero() && instance.ReturnedAs == ""
		lineages := sets.List(instance.Lineages)
		if !expiresUnused || len(lineages) == 0 || slices.ContainsFunc(lineages, e.isLineageReleased) {
			continue
		}
		if !e.passed(instance.ExpiresAt.Add(-expiryWarning)) {
			continue
		}
		message := fmt.Sprintf("%s, which the present one has not received. "+
			"If they are no longer needed, add %s to the annotation %s of %s. Otherwise restore them.",
			DescribeDeleted("An earlier Kubernetes application of this name", instance.DeletedApplication),
			lineage.Short(lineages[0]), backupsv1alpha1.AnnotationReleaseLineages, e.planToEdit())
		p := newProblem(protectionv1alpha1.ProblemEarlierLineage, message, RestoreCommand(instance.DeletedApplication)...)
		p.Warning = true
		return []problem{p}
	}
	return nil
}

// ApplicationIsGone reports whether this is the own etcd of a Kubernetes application that no longer exists.
func (e *Etcd) ApplicationIsGone() bool { return e.applicationGone }

// adviseOnGoneApplication describes an own etcd whose application has disappeared without the controller seeing that.
func (e *Etcd) adviseOnGoneApplication(p *problem) {
	last := e.DeletedApplications[0]
	p.Message = DescribeDeleted("Kubernetes application "+cozystack.ApplicationOfEtcdName(e.Name), last) + "."
	if len(e.Plans) > 0 {
		p.Message += " If it was deleted on purpose, delete Plan " + e.Plans[0].NameToEdit + "."
	}
	if last.Backup == "" {
		p.Message += " To get its data back, see " + manual.DeletedApplication + "."
	}
	p.Command = RestoreCommand(last)
}

// DescribeDeleted says when an application was deleted, and until when it can return. subject starts the first
// sentence, and the last one has no period.
func DescribeDeleted(subject string, deleted protectionv1alpha1.DeletedApplication) string {
	what := subject + " was deleted at " + text.Time(deleted.DeletedAt.Time)
	if deleted.DeletedAt.IsZero() {
		what = subject + " is gone, but the controller has not seen its deletion"
	}

	takenAt := text.Time(deleted.TakenAt.Time)
	switch {
	case deleted.Backup == "":
		return what + ". It has no Backup that a RestoreJob can recreate it from"
	case deleted.ExpiresAt.IsZero():
		return fmt.Sprintf("%s. It can return with its data of %s, which do not expire", what, takenAt)
	}
	return fmt.Sprintf("%s. It can return until %s, with its data of %s", what, text.Time(deleted.ExpiresAt.Time), takenAt)
}

// RestoreCommand returns the arguments of the plugin's command that brings an application back, or nil.
func RestoreCommand(deleted protectionv1alpha1.DeletedApplication) []string {
	if deleted.Backup == "" {
		return nil
	}
	return []string{"restore", deleted.Backup}
}

// OfGoneApplication returns the assessment of an application without a control plane, from that of its own etcd. It
// reports false if nothing is left of the application.
func OfGoneApplication(etcd protectionv1alpha1.Assessment) (protectionv1alpha1.ApplicationAssessment, bool) {
	result := protectionv1alpha1.ApplicationAssessment{
		Health:              etcd.Health,
		Protection:          etcd.Protection,
		DeletedApplications: etcd.DeletedApplications,
	}
	for _, p := range etcd.Attention {
		if p.Area == protectionv1alpha1.AreaService {
			result.Attention = append(result.Attention, p)
		}
	}
	etcdIsGone := etcd.Health == protectionv1alpha1.Deleted || etcd.Health == protectionv1alpha1.Missing
	return result, etcdIsGone && len(etcd.DeletedApplications) > 0
}

// heldSymptom ends a sentence about a control plane with RestoreState.AwaitsData.
const heldSymptom = " is held at zero replicas, so that it does not start empty: a RestoreJob has recreated " +
	"the deleted application, but has ended before the data were back. To continue, restore again."

// continueCommand returns the restore that a held control plane waits for, or nil.
func (s RestoreState) continueCommand(deleted []protectionv1alpha1.DeletedApplication) []string {
	for _, application := range deleted {
		if s.predecessor == "" || s.predecessor == application.UID {
			return RestoreCommand(application)
		}
	}
	return nil
}

// isBeingRebuilt reports whether a RestoreJob that recreates the etcd's application is running.
func (e *Etcd) isBeingRebuilt() bool {
	return slices.ContainsFunc(e.restores, func(restore restoreSummary) bool { return restore.rebuilding })
}
