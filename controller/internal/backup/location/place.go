package location

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Place is where a BackupClass has an application stored, as the beginning of a Backup. A terminal fault says why there is none.
func (s Strategies) Place(ctx context.Context, className, namespace string, ref corev1.TypedLocalObjectReference) (backupstrategy.BackupRequest, error) {
	r := backupstrategy.BackupRequest{Namespace: namespace, ApplicationRef: ref}
	class, strategy := &backupsv1alpha1.BackupClass{}, &strategyv1alpha1.Etcd{}
	err := s.Client.Get(ctx, types.NamespacedName{Name: className}, class)
	if apierrors.IsNotFound(err) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound, "there is no BackupClass %q", className)
	}
	if err != nil {
		return r, fmt.Errorf("read BackupClass %q: %w", className, err)
	}
	row, err := backupstrategy.Resolve(class, ref)
	if err != nil {
		return r, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound, "%w", err)
	}
	if !backupstrategy.IsEtcdStrategy(row.StrategyRef) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound, "BackupClass %q has etcds backed up by another kind of strategy, %q", className, row.StrategyRef.Kind)
	}
	err = s.Client.Get(ctx, types.NamespacedName{Name: row.StrategyRef.Name}, strategy)
	if apierrors.IsNotFound(err) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound, "there is no strategy %q, which BackupClass %q names", row.StrategyRef.Name, className)
	}
	if err != nil {
		return r, fmt.Errorf("read strategy %q: %w", row.StrategyRef.Name, err)
	}
	application, err := s.application(ctx, strategy, ref, namespace)
	if err != nil {
		return r, err
	}
	r.Strategy, r.Parameters = strategy.Name, row.Parameters
	r.Destination, err = backupstrategy.Render(strategy.Spec.Template, application, row.Parameters)
	return r, err
}
