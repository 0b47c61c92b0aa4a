package verification

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get

// retakeSuffix ends the name of the BackupJob that replaces a damaged Backup.
const retakeSuffix = "-again"

// retake repeats a Plan's backup if no later one is good. The fixed name of the job limits this to one attempt.
func (p *reconcileContext) retake(ctx context.Context) error {
	b := p.backup
	if b.Spec.PlanRef == nil || p.failed() || backupsv1alpha1.IsImported(b) || strings.HasSuffix(b.Name, retakeSuffix) {
		return nil
	}
	all, err := p.entries(ctx, b.Namespace)
	if err != nil {
		return err
	}
	if newest, _ := compareWithSiblings(all, b.UID); !newest {
		return nil
	}
	plan := &backupsv1alpha1.Plan{}
	if err := p.Reader.Get(ctx, client.ObjectKey{Namespace: b.Namespace, Name: b.Spec.PlanRef.Name}, plan); err != nil {
		return client.IgnoreNotFound(err)
	}
	job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Name: b.Name + retakeSuffix}}
	job.Spec.ApplicationRef, job.Spec.BackupClassName, job.Spec.PlanRef = b.Spec.ApplicationRef, plan.Spec.BackupClassName, b.Spec.PlanRef
	err = p.Create(ctx, job)
	switch {
	case err == nil, apierrors.IsAlreadyExists(err):
		return nil
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsNotFound(err):
		log.FromContext(ctx).Error(err, "cannot retake a damaged Backup", "backup", client.ObjectKeyFromObject(b))
		return nil
	}
	return fmt.Errorf("retake Backup %q: %w", b.Name, err)
}

// damagedGauge maintains the metric of damaged Backups for one namespace.
type damagedGauge struct {
	exported map[types.NamespacedName]int
}

func (d *damagedGauge) update(all []entry) {
	now := map[types.NamespacedName]int{}
	for i := range all {
		if all[i].level == backupsv1alpha1.ProofFailed {
			now[all[i].application]++
		}
	}
	for application := range d.exported {
		if now[application] == 0 {
			metrics.DamagedBackups.DeleteLabelValues(application.Namespace, application.Name)
		}
	}
	for application, n := range now {
		metrics.DamagedBackups.WithLabelValues(application.Namespace, application.Name).Set(float64(n))
	}
	d.exported = now
}
