package cozystack

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// WritePolicy is the chart's ValidatingAdmissionPolicy that confines the controller's writes.
const WritePolicy = "etcd-controller-writes.cozy-etcd.io"

// CheckSecretPolicy returns nil if WritePolicy confines the Secrets that the controller creates in a namespace. It
// returns ErrPolicyInactive if it does not. Any other error comes from the API server, and leaves that open.
func CheckSecretPolicy(ctx context.Context, c client.Writer, namespace string) error {
	err := c.Create(ctx, &corev1.Secret{Namespace: namespace, Name: "policy-probe"}, client.DryRunAll)
	switch {
	case err == nil, apierrors.IsAlreadyExists(err):
		return ErrPolicyInactive
	case DeniedByPolicy(err, WritePolicy):
		return nil
	}
	return err
}
