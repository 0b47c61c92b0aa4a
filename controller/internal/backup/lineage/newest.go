package lineage

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// NewestGood judges the usable Backups of an application in one lineage. The Backups are those of its namespace, and running is its
// EtcdCluster, or nil.
func NewestGood(backups []backupsv1alpha1.Backup, application, id string, running *unstructured.Unstructured) goodstate.Choice {
	var states []goodstate.State
	for i := range backups {
		b, ref := &backups[i], backups[i].Spec.ApplicationRef
		if backupstrategy.IsEtcdApplication(ref) && ref.Name == application && deletionmark.IsUsable(b) && OfBackup(b, running) == id {
			states = append(states, goodstate.OfBackup(b))
		}
	}
	return goodstate.Choose(states)
}
