package harness

import (
	"context"
	"fmt"
	"strings"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// PrivateStore is the Secret of a strategy's private store.
type PrivateStore struct {
	// Secret is its name in SystemNamespace.
	Secret string
	// Identity is the identity that it was created with.
	Identity *age.X25519Identity //nolint:staticcheck // X25519 keys stay valid

	platform *Platform
	strategy string
}

// InstallPrivateBackupClass is InstallNamedBackupClass, followed by SwitchToPrivateStore.
func (p *Platform) InstallPrivateBackupClass(ctx context.Context, name, endpoint string) (*PrivateStore, error) {
	if err := p.InstallNamedBackupClass(ctx, name, endpoint); err != nil {
		return nil, err
	}
	return p.SwitchToPrivateStore(ctx, name)
}

// SwitchToPrivateStore creates a Secret with the environment's S3 key and a new identity, and makes a strategy use it.
func (p *Platform) SwitchToPrivateStore(ctx context.Context, strategyName string) (*PrivateStore, error) {
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // X25519 keys stay valid
	if err != nil {
		return nil, err
	}
	store := &PrivateStore{Secret: strategyName + "-store", Identity: identity, platform: p, strategy: strategyName}
	if err := p.CredentialsSecret(ctx, SystemNamespace, store.Secret); err != nil {
		return nil, err
	}
	if err := store.SetIdentities(ctx, identity.String()); err != nil {
		return nil, err
	}
	return store, store.patchStrategy(ctx, fmt.Sprintf("%q", store.Secret), store.Secret)
}

// SwitchBack gives the strategy the Secret in tenants' namespaces again. Its encrypted Backups become unreadable.
func (s *PrivateStore) SwitchBack(ctx context.Context) error {
	return s.patchStrategy(ctx, "null", exampleCredentials)
}

func (s *PrivateStore) patchStrategy(ctx context.Context, annotationJSON, secret string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}},`+
		`"spec":{"template":{"destination":{"s3":{"credentialsSecretRef":{"name":%q}}}}}}`,
		backupstrategy.AnnotationPrivateStore, annotationJSON, secret)
	return s.platform.Client.Patch(ctx, &strategyv1alpha1.Etcd{Name: s.strategy}, client.RawPatch(types.MergePatchType, patch))
}

// SetIdentities replaces the identities in the Secret. The first one encrypts.
func (s *PrivateStore) SetIdentities(ctx context.Context, identities ...string) error {
	patch := fmt.Appendf(nil, `{"stringData":{%q:%q}}`, private.IdentityKey, strings.Join(identities, "\n"))
	secret := &corev1.Secret{Namespace: SystemNamespace, Name: s.Secret}
	return s.platform.Client.Patch(ctx, secret, client.RawPatch(types.MergePatchType, patch))
}
