package expiry

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// Scope decides which Backups of one application the retention rules can reach.
type Scope struct {
	Cluster *unstructured.Unstructured // nil if the application has none
	Plans   []backupsv1alpha1.Plan     // all Plans of the namespace
}

// Exemption is the reason why no rule can delete a Backup, with the lineage or Plan concerned. The zero value means that rules apply.
type Exemption struct{ Reason, Subject string }

// current reports whether a Backup belongs to the lineage of the running cluster.
func (s Scope) current(b *backupsv1alpha1.Backup) bool {
	return lineage.OfBackup(b, s.Cluster) == lineage.OfCluster(s.Cluster)
}

// ExemptionOf returns why no rule can delete a Backup, if that is so.
func (s Scope) ExemptionOf(b *backupsv1alpha1.Backup) Exemption {
	application, id := b.Spec.ApplicationRef.Name, lineage.OfBackup(b, s.Cluster)
	switch {
	case backupsv1alpha1.IsImported(b):
		return Exemption{Reason: backupsv1alpha1.ReasonNotAdopted}
	case s.Cluster != nil && !s.current(b) && !lineage.Released(s.Plans, application, id):
		return Exemption{backupsv1alpha1.ReasonEarlierLineage, id}
	case b.Spec.PlanRef != nil && !s.hasPlan(b.Spec.PlanRef.Name, application):
		return Exemption{backupsv1alpha1.ReasonPlanNotFound, b.Spec.PlanRef.Name}
	}
	return Exemption{}
}

func (s Scope) hasPlan(name, application string) bool {
	return slices.ContainsFunc(s.Plans, func(p backupsv1alpha1.Plan) bool {
		return p.Name == name && backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) && p.Spec.ApplicationRef.Name == application
	})
}
