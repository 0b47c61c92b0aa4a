package assessment

import (
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Cozystack has its own strategy for Kubernetes applications. Its Backups never make an etcd Protected, because nothing
// here can check them. They do turn the lack of a Plan from an oversight into a choice.

func (c *BackupCache) addCozystackBackup(backup *backupsv1alpha1.Backup) {
	ready := backup.Status.Phase == backupsv1alpha1.BackupReady && backup.DeletionTimestamp.IsZero()
	if !ready || !backupstrategy.IsOfKubernetesStrategy(backup) {
		return
	}
	application := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}
	described := &protectionv1alpha1.Backup{Name: backup.Name, TakenAt: backup.Spec.TakenAt}
	c.ofCozystack[application] = newerBackup(c.ofCozystack[application], described)
}

// isLeftToCozystack reports whether an application's own etcd has no Plan, while Cozystack has backed up the application.
// A Backup from before the etcd was created may be of an earlier application with the same name.
func (e *Etcd) isLeftToCozystack() bool {
	return len(e.Plans) == 0 && e.cozystackBackup != nil && !e.cozystackBackup.TakenAt.Time.Before(e.clusterCreatedAt)
}

// leftToCozystackProblem takes the place of the problems NoBackup and NoPlan.
func (e *Etcd) leftToCozystackProblem() problem {
	reason := protectionv1alpha1.NoPlan
	if e.Protection == protectionv1alpha1.NoBackup {
		reason = protectionv1alpha1.NoBackup
	}
	p := newProblem(reason, fmt.Sprintf(
		"Cozystack has backed up its application %s, most recently as Backup %s of %s. "+
			"cozy-etcd neither verifies nor restores such Backups. To protect the etcd too, create a Plan as in %s.",
		e.SpecOwner.Application, e.cozystackBackup.Name, text.Time(e.cozystackBackup.TakenAt.Time), manual.ExampleKubernetesPlan))
	p.Warning = true
	return p
}
