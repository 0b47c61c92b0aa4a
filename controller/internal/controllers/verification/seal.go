package verification

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get

// errUnavailable marks a problem of one control plane, which must not affect the others.
var errUnavailable = errors.New("is not available")

// seal stores the encrypted keys of the control planes with the snapshot, and sets the KeysSealed condition. Only the strategy names
// the recipients: a Backup's author could name their own key, and control planes of other tenants may use the same etcd.
func (p *reconcileContext) seal(ctx context.Context, controlPlanes []backupstrategy.ManifestControlPlane) error {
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
	case len(controlPlanes) == 0:
		return p.findSealedKeys(ctx, backupsv1alpha1.ReasonNoControlPlanes, "no control plane used this etcd, so there are no keys to store")
	}
	return p.sealFor(ctx, controlPlanes, recipients)
}

func (p *reconcileContext) sealFor(
	ctx context.Context, controlPlanes []backupstrategy.ManifestControlPlane, recipients []age.Recipient,
) error {
	var items []sealing.Secret
	var missing []string
	for _, cp := range controlPlanes {
		secrets, err := p.keysOf(ctx, cp)
		if errors.Is(err, errUnavailable) {
			missing = append(missing, fmt.Sprintf("%s/%s (%s)", cp.Namespace, cp.Name, err))
		} else if err != nil {
			return err
		}
		items = append(items, secrets...)
	}
	if len(items) > 0 {
		sealed, err := sealing.Seal(items, recipients)
		if err != nil {
			return err
		}
		if err := p.Objects.PutIfAbsent(ctx, p.backup.Namespace, p.source, backupstrategy.SecretsSuffix, sealed); err != nil {
			return err
		}
	}
	stored := "the CA and service-account keys of " + text.Count(len(controlPlanes)-len(missing), "control plane") + " are stored, encrypted"
	if len(missing) > 0 {
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, backupsv1alpha1.ReasonKeysMissing,
			stored+". Missing: "+strings.Join(missing, ", ")+". Fix the cause and take a new backup")
	} else {
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed, stored)
	}
	return nil
}

// keysOf returns both Secrets of a control plane or neither: an import takes all of its keys from one snapshot.
func (p *reconcileContext) keysOf(ctx context.Context, of backupstrategy.ManifestControlPlane) ([]sealing.Secret, error) {
	cp := &kamajiv1alpha1.TenantControlPlane{}
	if err := p.fetch(ctx, "TenantControlPlane", of.Namespace, of.Name, cp); err != nil {
		return nil, err
	}
	if of.UID != "" && of.UID != string(cp.UID) {
		return nil, fmt.Errorf("it was recreated, and its predecessor %w", errUnavailable)
	}
	var secrets []sealing.Secret
	for _, name := range []string{cp.Status.Certificates.CA.SecretName, cp.Status.Certificates.SA.SecretName} {
		if name == "" {
			return nil, fmt.Errorf("one of its keys %w yet", errUnavailable)
		}
		secret := &corev1.Secret{}
		if err := p.fetch(ctx, "Secret", of.Namespace, name, secret); err != nil {
			return nil, err
		}
		secrets = append(secrets, sealing.Secret{
			Namespace: of.Namespace, Name: name, ControlPlane: of.Name, Labels: secret.Labels, Data: secret.Data,
		})
	}
	return secrets, nil
}

func (p *reconcileContext) fetch(ctx context.Context, kind, namespace, name string, into client.Object) error {
	err := p.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return fmt.Errorf("%s %q %w: %s", kind, name, errUnavailable, apierrors.ReasonForError(err))
	case err != nil:
		return fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return nil
}

// findSealedKeys sets the KeysSealed condition when there is nothing to seal now. Keys may have been stored earlier, or by another
// cluster; otherwise the condition gets the reason and the message.
func (p *reconcileContext) findSealedKeys(ctx context.Context, reason, message string) error {
	exists, err := p.Objects.Exists(ctx, p.backup.Namespace, p.source, backupstrategy.SecretsSuffix)
	switch {
	case err != nil:
		return err
	case exists:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed,
			"encrypted keys of control planes were already stored with the snapshot")
	default:
		p.setCondition(backupsv1alpha1.ConditionKeysSealed, metav1.ConditionFalse, reason, message)
	}
	return nil
}
