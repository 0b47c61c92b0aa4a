package verification

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get

// retakeSuffix ends the name of the BackupJob that replaces a damaged Backup.
const retakeSuffix = "-again"

// retake takes a new backup in place of a damaged Backup of a Plan, unless a later Backup is good. The BackupJob has a
// fixed name, so each Backup is retaken at most once.
func (rc *reconcileContext) retake(ctx context.Context) error {
	b := rc.backup
	takenHereByPlan := b.Spec.PlanRef != nil && !backupsv1alpha1.IsImported(b)
	if !takenHereByPlan {
		return nil
	}
	isItselfARetake := strings.HasSuffix(b.Name, retakeSuffix)
	if isItselfARetake || rc.alreadyFailed() {
		return nil
	}

	all, err := rc.listSummaries(ctx, b.Namespace)
	if err != nil {
		return err
	}
	if newest, _ := compareWithSiblings(all, b.UID); !newest {
		return nil
	}

	plan := &backupsv1alpha1.Plan{}
	planKey := client.ObjectKey{Namespace: b.Namespace, Name: b.Spec.PlanRef.Name}
	if err := rc.Uncached.Get(ctx, planKey, plan); err != nil {
		return client.IgnoreNotFound(err)
	}

	job := &backupsv1alpha1.BackupJob{
		Namespace: b.Namespace, Name: b.Name + retakeSuffix,
	}
	job.Spec.ApplicationRef = b.Spec.ApplicationRef
	job.Spec.BackupClassName = plan.Spec.BackupClassName
	job.Spec.PlanRef = b.Spec.PlanRef

	err = rc.Create(ctx, job)
	switch {
	case err == nil, apierrors.IsAlreadyExists(err):
		return nil
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsNotFound(err):
		// Another attempt would be refused in the same way.
		log.FromContext(ctx).Error(err, "cannot retake a damaged Backup", "backup", client.ObjectKeyFromObject(b))
		return nil
	default:
		return fmt.Errorf("retake Backup %q: %w", b.Name, err)
	}
}
