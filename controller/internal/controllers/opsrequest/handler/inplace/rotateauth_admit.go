package inplace

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
)

// admitRotation refuses a rotation if etcd has no password, or if the new password could not be stored in the Secret
// for good.
func admitRotation(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	auth := h.Cluster.Spec.Auth
	authEnabled := auth != nil && auth.Enabled
	if !authEnabled || auth.RootCredentialsSecretRef == nil {
		return handler.Refuse(opsv1alpha1.ReasonAuthOff,
			"this etcd has no password: spec.auth of the EtcdCluster is off and cannot be enabled later. "+
				"Clients authenticate with certificates; "+
				"to rotate one, have cert-manager reissue it (cmctl renew)"), nil
	}
	if !h.Cluster.Status.AuthEnabled {
		return handler.Refuse(opsv1alpha1.ReasonAuthOff, "etcd does not require a password yet: "+
			"the operator enables authentication once all members exist. Create another request then"), nil
	}

	secret, err := readRootSecret(ctx, h)
	if apierrors.IsNotFound(err) {
		return handler.Refuse(backupsv1alpha1.ReasonMemberSecretInvalid,
			"spec.auth.rootCredentialsSecretRef: there is no Secret %q: create it with root's current password",
			auth.RootCredentialsSecretRef.Name), nil
	}
	if err != nil {
		return nil, err
	}
	if refusal := checkSecretOwner(secret); refusal != nil {
		return refusal, nil
	}

	// A request that resumes an interrupted rotation uses the staged password, and needs no new one.
	if resumes := len(secret.Data[keyNext]) > 0; !resumes {
		// This only checks that a password can be chosen. The rotation chooses it again later.
		if _, err := nextPassword(ctx, h); err != nil {
			return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, handler.NoPrefix)
		}
	}
	return checkSecretWritable(ctx, h, secret)
}

// checkSecretWritable patches the Secret in a dry run, before anything is changed in etcd.
func checkSecretWritable(ctx context.Context, h *handler.Context, secret *corev1.Secret) (*handler.Refusal, error) {
	changed := secret.DeepCopy()
	changed.Data[keyNext] = changed.Data[corev1.BasicAuthPasswordKey]

	err := h.Client.Patch(ctx, changed, client.MergeFrom(secret), client.DryRunAll)
	switch {
	case apierrors.IsForbidden(err):
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed, "the controller may not write Secret %q: "+
			"grant it RBAC permission for that Secret, as in %s", secret.Name, manual.ExampleRotateAuth), nil
	case apierrors.IsInvalid(err):
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed,
			"Secret %q cannot be changed and may be immutable: replace it", secret.Name), nil
	}
	return nil, err
}

// checkSecretOwner refuses a Secret whose owner would restore the previous password. That would lock out all clients
// that read the Secret.
func checkSecretOwner(secret *corev1.Secret) *handler.Refusal {
	if owner := metav1.GetControllerOf(secret); owner != nil {
		return handler.Refuse(opsv1alpha1.ReasonSecretFixed,
			"Secret %q belongs to %s %q, which would restore the previous password: "+
				"stop it from managing the Secret, and remove the owner reference",
			secret.Name, owner.Kind, owner.Name)
	}
	if ignoredByFlux(secret) {
		return nil
	}

	for _, entry := range secret.ManagedFields {
		if appliesPassword(entry) {
			return handler.Refuse(opsv1alpha1.ReasonSecretFixed,
				"%s applies the password of Secret %q and would restore the previous one. "+
					"With Flux, annotate the Secret in Git with kustomize.toolkit.fluxcd.io/ssa: IfNotPresent; "+
					"otherwise create it with kubectl create",
				entry.Manager, secret.Name)
		}
	}
	return nil
}

// ignoredByFlux reports whether an annotation keeps Flux from applying the Secret again.
func ignoredByFlux(secret *corev1.Secret) bool {
	const prefix = "kustomize.toolkit.fluxcd.io/"
	if secret.Annotations[prefix+"reconcile"] == "disabled" {
		return true
	}
	applyPolicy := secret.Annotations[prefix+"ssa"]
	return applyPolicy == "IfNotPresent" || applyPolicy == "Ignore"
}

// appliesPassword reports whether a field manager sets the password with server-side apply.
func appliesPassword(entry metav1.ManagedFieldsEntry) bool {
	if entry.Operation != metav1.ManagedFieldsOperationApply || entry.FieldsV1 == nil {
		return false
	}
	return strings.Contains(entry.FieldsV1.GetRawString(), `"f:`+corev1.BasicAuthPasswordKey+`"`)
}
