package verification

import (
	"context"
	"fmt"
	"strings"

	"filippo.io/age"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// sealKeys stores the encrypted recovery document beside the snapshot, and sets the KeysSealed condition. The document
// has the CA and service-account keys of the control planes. The recipients are the public keys for which it is
// encrypted.
//
// The recipients come only from the strategy, never from the Backup. Otherwise the author of a Backup could add their
// own key, and read the keys of other tenants' control planes on the same etcd.
func (rc *reconcileContext) sealKeys(ctx context.Context) error {
	strategyName := rc.backup.Spec.StrategyRef.Name
	strategy := &strategyv1alpha1.Etcd{}
	if err := rc.Get(ctx, client.ObjectKey{Name: strategyName}, strategy); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read strategy %q: %w", strategyName, err)
	}
	recipients, err := sealing.Recipients(strategy.Annotations)
	if err != nil {
		return err
	}
	if len(recipients) == 0 && !rc.source.Private {
		message := fmt.Sprintf("no CA and service-account keys are stored: strategy %q has no annotation %s",
			strategyName, sealing.AnnotationRecipients)
		return rc.findSealedKeys(ctx, backupsv1alpha1.ReasonNoRecipients, message)
	}

	built, err := recovery.Build(ctx, rc.Uncached, rc.backup)
	if err != nil {
		return err
	}
	if err := rc.storeDocument(ctx, built.Document, recipients); err != nil {
		return err
	}

	message := "the CA and service-account keys of " + text.Count(built.WithKeys, "control plane") +
		" are stored, encrypted"
	switch {
	case len(built.Missing) > 0:
		rc.setKeysSealed(metav1.ConditionFalse, backupsv1alpha1.ReasonKeysMissing,
			message+". Missing: "+strings.Join(built.Missing, ", ")+". Fix the cause and take a new backup")
	case built.WithKeys == 0:
		rc.setKeysSealed(metav1.ConditionFalse, backupsv1alpha1.ReasonNoControlPlanes,
			"no control plane used this etcd, so there are no keys to store")
	default:
		rc.setKeysSealed(metav1.ConditionTrue, backupsv1alpha1.ReasonSealed, message)
	}
	return nil
}

// storeDocument encrypts and stores a recovery document. No tenant can write to a private store, so that gets the whole
// document, as a mirror does. It is encrypted only for the store's identity: any other recipient could forge it.
func (rc *reconcileContext) storeDocument(ctx context.Context, keys sealing.Secrets, recipients []age.Recipient) error {
	keys.Kind = sealing.Kind
	keys.APIVersion = sealing.APIVersion
	var document any = keys
	if rc.source.Private {
		recipient, err := rc.Objects.Recipient(ctx, rc.backup.Namespace, rc.source)
		if err != nil {
			return err
		}
		recipients = []age.Recipient{recipient}
		etcd := client.ObjectKey{Namespace: rc.backup.Namespace, Name: rc.backup.Spec.ApplicationRef.Name}
		if document, err = tenancy.Extend(ctx, rc.Uncached, etcd, keys); err != nil {
			return err
		}
	} else if keys.Empty() {
		return nil
	}

	sealed, err := sealing.Seal(document, recipients)
	if err != nil {
		return err
	}
	return rc.Objects.PutIfAbsent(ctx, rc.backup.Namespace, rc.source, backupstrategy.SecretsSuffix, sealed)
}

// findSealedKeys sets the KeysSealed condition when there is nothing to seal now. The condition is True if keys were
// stored earlier, or by another cluster. Otherwise it is False, with the given reason and message.
func (rc *reconcileContext) findSealedKeys(ctx context.Context, reason, message string) error {
	documentExists, err := rc.Objects.Exists(ctx, rc.backup.Namespace, rc.source, backupstrategy.SecretsSuffix)
	if err != nil {
		return err
	}

	// Without control planes, the document describes only the Helm release, and has no keys.
	controlPlanes := backupstrategy.ControlPlanesIn(rc.backup)
	hadNoControlPlanes := controlPlanes.Recorded() && len(controlPlanes) == 0
	if !documentExists || hadNoControlPlanes {
		rc.setKeysSealed(metav1.ConditionFalse, reason, message)
		return nil
	}

	rc.setKeysSealed(metav1.ConditionTrue, backupsv1alpha1.ReasonSealed,
		"encrypted keys of control planes were already stored with the snapshot")
	return nil
}

func (rc *reconcileContext) setKeysSealed(status metav1.ConditionStatus, reason, message string) {
	rc.setCondition(backupsv1alpha1.ConditionKeysSealed, status, reason, message)
}
