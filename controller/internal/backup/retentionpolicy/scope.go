package retentionpolicy

import (
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// Scope decides to which Backups of one application the retention rules apply.
type Scope struct {
	// Cluster is the application's EtcdCluster, or nil if there is none.
	Cluster *unstructured.Unstructured
	// Plans are all Plans of the namespace.
	Plans []backupsv1alpha1.Plan
	// SafetyMaxAge is the result of SafetyMaxAge for the application's Plans.
	SafetyMaxAge time.Duration
}

// Exemption says why no retention rule applies to a Backup. The zero value means that the rules apply.
type Exemption struct {
	// Reason is a reason of the condition UnmanagedBackups.
	Reason string
	// Subject is the lineage, Plan or RestoreJob that the reason is about, if any.
	Subject string
}

// ExemptionOf returns why no retention rule applies to a Backup, or the zero value if the rules apply.
//
// A Backup is exempt if it is imported, or if its Plan is gone, unless that was a default Plan and has been replaced. A
// Backup of an earlier lineage is exempt until a user releases that lineage.
func (s Scope) ExemptionOf(backup *backupsv1alpha1.Backup) Exemption {
	if backupsv1alpha1.IsImported(backup) || backupstrategy.KindOf(backup) == backupstrategy.FromFile {
		return Exemption{Reason: backupsv1alpha1.ReasonNotAdopted}
	}

	application := backup.Spec.ApplicationRef.Name
	lineageID := lineage.OfBackup(backup, s.Cluster)
	// Without a cluster, there is no running lineage to compare with. Retention deletes nothing meanwhile.
	ofEarlierLineage := s.Cluster != nil && !s.inRunningLineage(backup)
	if ofEarlierLineage && !IsReleased(backup, lineageID, s.Plans) {
		return Exemption{Reason: backupsv1alpha1.ReasonEarlierLineage, Subject: lineageID}
	}

	planRef := backup.Spec.PlanRef
	if planRef != nil && !s.hasPlan(planRef.Name, application) && !s.isOfReplacedPlan(backup) {
		return Exemption{Reason: backupsv1alpha1.ReasonPlanNotFound, Subject: planRef.Name}
	}
	return Exemption{}
}

// IsReleased reports whether the rules apply to a Backup of an earlier lineage. A user releases the lineage, and so does
// a successor whose Backups have the data of a deleted application. If the Backup has a date, only that applies.
func IsReleased(backup *backupsv1alpha1.Backup, lineageID string, plans []backupsv1alpha1.Plan) bool {
	deleted, _ := backupsv1alpha1.DeletedOf(backup)
	if !deleted.ExpiresAt.IsZero() {
		return false
	}
	return deleted.Replaced || lineage.Released(plans, backup.Spec.ApplicationRef.Name, lineageID)
}

// inRunningLineage reports whether a Backup belongs to the lineage of the running cluster.
func (s Scope) inRunningLineage(backup *backupsv1alpha1.Backup) bool {
	return lineage.OfBackup(backup, s.Cluster) == lineage.OfCluster(s.Cluster)
}

// ofRunningCluster reports whether a Backup was taken from the EtcdCluster that runs now.
func (s Scope) ofRunningCluster(backup *backupsv1alpha1.Backup) bool {
	takenFrom := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]
	return s.Cluster != nil && takenFrom == string(s.Cluster.GetUID())
}

// hasPlan reports whether the named Plan exists and backs up the application.
func (s Scope) hasPlan(name, application string) bool {
	for i := range s.Plans {
		if s.Plans[i].Name == name && isPlanOf(&s.Plans[i], application) {
			return true
		}
	}
	return false
}

func isPlanOf(plan *backupsv1alpha1.Plan, application string) bool {
	ref := plan.Spec.ApplicationRef
	return backupstrategy.IsEtcdApplication(ref) && ref.Name == application
}
