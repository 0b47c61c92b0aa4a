package rotateauth

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

func admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	auth := w.Cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil {
		return refuse(opsv1alpha1.ReasonAuthOff, "this etcd has no password, as spec.auth of the EtcdCluster is off, and nobody can turn that on later. "+
			"Clients that have a certificate log in with that: have cert-manager issue it anew (cmctl renew)"), nil
	}
	if !w.Cluster.Status.AuthEnabled {
		return refuse(opsv1alpha1.ReasonAuthOff, "etcd does not ask for a password yet: the operator turns that on once all members are there. Create another request then"), nil
	}
	secret, err := read(ctx, w)
	if apierrors.IsNotFound(err) {
		return refuse(backupsv1alpha1.ReasonMemberSecretInvalid, "spec.auth.rootCredentialsSecretRef: there is no Secret %q: create it with the password that etcd's root has", auth.RootCredentialsSecretRef.Name), nil
	}
	if err != nil {
		return nil, err
	}
	if refusal := fixed(secret); refusal != nil {
		return refusal, nil
	}
	if len(secret.Data[keyNext]) == 0 { // else a change that has begun is finished
		if _, err := choose(ctx, w); err != nil {
			return handler.Terminal(err, "")
		}
	}
	return rehearse(ctx, w, secret)
}

// rehearse tries whether the Secret can be written before etcd learns of anything.
func rehearse(ctx context.Context, w *handler.Context, secret *corev1.Secret) (*handler.Refusal, error) {
	tried := secret.DeepCopy()
	tried.Data[keyNext] = tried.Data[corev1.BasicAuthPasswordKey]
	err := w.Client.Patch(ctx, tried, client.MergeFrom(secret), client.DryRunAll)
	switch {
	case apierrors.IsForbidden(err):
		return refuse(opsv1alpha1.ReasonSecretFixed, "the controller may not write Secret %q: grant it that, as examples/changes/rotate-auth.yaml does for one of that name", secret.Name), nil
	case apierrors.IsInvalid(err):
		return refuse(opsv1alpha1.ReasonSecretFixed, "nobody can write Secret %q, as where it is immutable: replace it", secret.Name), nil
	}
	return nil, err
}

func refuse(reason, format string, args ...any) *handler.Refusal {
	return &handler.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// fixed tells that somebody would write the former password back, and lock everybody out who reads it there.
func fixed(secret *corev1.Secret) *handler.Refusal {
	if c := metav1.GetControllerOf(secret); c != nil {
		return refuse(opsv1alpha1.ReasonSecretFixed, "Secret %q belongs to %s %q, which would write the former password back: have that one leave the Secret to itself, and take the owner reference off",
			secret.Name, c.Kind, c.Name)
	}
	for key, value := range secret.Annotations {
		if strings.HasPrefix(key, "kustomize.toolkit.fluxcd.io/") && (value == "disabled" || value == "IfNotPresent" || value == "Ignore") {
			return nil // Flux leaves it to itself by now
		}
	}
	for _, e := range secret.ManagedFields {
		if e.Operation == metav1.ManagedFieldsOperationApply && e.FieldsV1 != nil && strings.Contains(e.FieldsV1.GetRawString(), `"f:`+corev1.BasicAuthPasswordKey+`"`) {
			return refuse(opsv1alpha1.ReasonSecretFixed, "%s applies the password of Secret %q, and would write the former one back. With Flux, give the Secret annotation "+
				"kustomize.toolkit.fluxcd.io/ssa: IfNotPresent where it comes from; else have it made by kubectl create", e.Manager, secret.Name)
		}
	}
	return nil
}
