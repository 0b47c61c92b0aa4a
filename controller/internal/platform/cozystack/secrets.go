package cozystack

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// These follow the name of a control plane in those of the Secrets that make up its cluster's identity. Kamaji, Helm and
// cert-manager generate each of them only if it is missing, and derive all other credentials from them.
const (
	suffixCA             = "-ca"
	suffixServiceAccount = "-sa-certificate"
	suffixTalosSecrets   = "-talos-secrets"
	suffixTalosCA        = "-talos-ca"
)

const caCertificateKey = "ca.crt"

// identityKeys has the keys of each of those Secrets. The chart's policy on writes admits the same.
var identityKeys = map[string][]string{
	suffixCA:             {caCertificateKey, "ca.key", corev1.TLSCertKey, corev1.TLSPrivateKeyKey},
	suffixServiceAccount: {"sa.key", "sa.pub"},
	suffixTalosSecrets:   {"token", "clusterId", "clusterSecret", "bootstrapToken", "bootstrapTokenId", "bootstrapTokenSecret"},
	suffixTalosCA:        {caCertificateKey, corev1.TLSCertKey, corev1.TLSPrivateKeyKey},
}

// Secret is the stored form of one of an application's Secrets.
type Secret struct {
	Name string            `json:"name"`
	Type corev1.SecretType `json:"type,omitempty"`
	Data map[string][]byte `json:"data"`
}

// CASecret names the Secret with the CA of a control plane.
func CASecret(controlPlane string) string { return controlPlane + suffixCA }

// DataStoreSecret names the Secret in which Kamaji keeps the schema of a control plane.
func DataStoreSecret(controlPlane string) string { return controlPlane + "-datastore-config" }

// TalosSecrets names the Secrets with which the workers of a Kubernetes application join its control plane.
func TalosSecrets(controlPlane string) []string {
	return []string{controlPlane + suffixTalosSecrets, controlPlane + suffixTalosCA}
}

// IdentitySecrets names the Secrets without which a recreated Kubernetes application would be another cluster.
func IdentitySecrets(controlPlane string) []string {
	return append([]string{CASecret(controlPlane), controlPlane + suffixServiceAccount}, TalosSecrets(controlPlane)...)
}

// ReadSecrets returns those of the named Secrets that exist.
func ReadSecrets(ctx context.Context, r client.Reader, namespace string, names []string) ([]Secret, error) {
	var secrets []Secret
	for _, name := range names {
		live := &corev1.Secret{}
		err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, live)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read Secret %s/%s: %w", namespace, name, err)
		}
		secrets = append(secrets, Secret{Name: name, Type: live.Type, Data: live.Data})
	}
	return secrets, nil
}

// SameCA reports whether two Secrets have the same CA certificate.
func SameCA(a, b Secret) bool {
	certificate := a.Data[caCertificateKey]
	return len(certificate) > 0 && bytes.Equal(certificate, b.Data[caCertificateKey])
}

// NewIdentitySecret returns one of the IdentitySecrets of a control plane, with stored data. It reports false for any
// other name. The stored Secret is not trusted: the type, the keys and the metadata follow from the name.
func NewIdentitySecret(controlPlane client.ObjectKey, stored Secret) (*corev1.Secret, bool) {
	suffix, ofControlPlane := strings.CutPrefix(stored.Name, controlPlane.Name)
	keys, known := identityKeys[suffix]
	if !ofControlPlane || !known {
		return nil, false
	}

	secret := &corev1.Secret{
		Namespace: controlPlane.Namespace, Name: stored.Name,
		Type: corev1.SecretTypeOpaque,
		Data: map[string][]byte{},
	}
	for _, key := range keys {
		if value, found := stored.Data[key]; found {
			secret.Data[key] = value
		}
	}

	switch suffix {
	case suffixTalosCA:
		secret.Type = corev1.SecretTypeTLS
	case suffixTalosSecrets:
		// The chart renders this Secret, so Helm has to adopt it.
		secret.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
		secret.Annotations = map[string]string{
			"meta.helm.sh/release-name":      controlPlane.Name,
			"meta.helm.sh/release-namespace": controlPlane.Namespace,
		}
	default:
		// Kamaji labels only the Secrets that it generates, and Cozystack's backups select them by these labels.
		secret.Labels = map[string]string{
			"kamaji.clastix.io/project":   "kamaji",
			"kamaji.clastix.io/name":      controlPlane.Name,
			"kamaji.clastix.io/component": strings.TrimPrefix(suffix, "-"),
		}
	}
	return secret, true
}
