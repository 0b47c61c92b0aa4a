package verification

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// seal stores the encrypted recovery document with the snapshot, and sets the KeysSealed condition. Only the strategy names the
// recipients: a Backup's author could name their own key, and control planes of other tenants may use the same etcd.
func (p *reconcileContext) seal(ctx context.Context) error {
	strategy := &strategyv1alpha1.Etcd{}
	if err := p.Get(ctx, client.ObjectKey{Name: p.backup.Spec.StrategyRef.Name}, strategy); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read strategy %q: %w", p.backup.Spec.StrategyRef.Name, err)
	}
	recipients, err := sealing.Recipients(strategy.Annotations)
	switch {
	case err != nil:
		return err
	case len(recipients) == 0:
		return p.findSealedKeys(ctx, backupsv1alpha1.ReasonNoRecipients, fmt.Sprintf(
			"no CA and service-account keys are stored: strategy %q has no annotation %s",
			p.backup.Spec.StrategyRef.Name, sealing.AnnotationRecipients))
	}
	built, err := recovery.Build(ctx, p.Reader, p.backup)
	if err != nil {
		return err
	}
	if !built.Document.Empty() {
		sealed, err := sealing.SealDocument(built.Document, recipients)
		if err != nil {
			return err
		}
		if err := p.Objects.PutIfAbsent(ctx, p.backup.Namespace, p.source, backupstrategy.SecretsSuffix, sealed); err != nil {
			return err
		}
	}
	stored := "the CA and service-account keys of " + text.Count(built.WithKeys, "control plane") + " are stored, encrypted"
	switch {
	case len(built.Missing) > 0:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, backupsv1alpha1.ReasonKeysMissing,
			stored+". Missing: "+strings.Join(built.Missing, ", ")+". Fix the cause and take a new backup")
	case built.WithKeys == 0:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, backupsv1alpha1.ReasonNoControlPlanes,
			"no control plane used this etcd, so there are no keys to store")
	default:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed, stored)
	}
	return nil
}

// findSealedKeys sets the KeysSealed condition when there is nothing to seal now. Keys may have been stored earlier, or by another
// cluster; otherwise the condition gets the reason and the message.
func (p *reconcileContext) findSealedKeys(ctx context.Context, reason, message string) error {
	exists, err := p.Objects.Exists(ctx, p.backup.Namespace, p.source, backupstrategy.SecretsSuffix)
	controlPlanes, recorded := backupstrategy.ControlPlanesOf(p.backup)
	switch {
	case err != nil:
		return err
	case exists && (!recorded || len(controlPlanes) > 0): // without control planes, the document has only the release
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed,
			"encrypted keys of control planes were already stored with the snapshot")
	default:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, reason, message)
	}
	return nil
}
