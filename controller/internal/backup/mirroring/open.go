// Package mirroring connects BackupMirrors and Backups. It validates a BackupMirror and opens its store, and it reads and
// writes what a Backup records about its copies. The format of the copies is in backupstrategy/mirror.
//
// The primary store is the bucket of a BackupClass, to which snapshots are uploaded first. A mirror is a second bucket,
// with encrypted copies of them.
package mirroring

import (
	"bytes"
	"context"
	"fmt"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=mirror.cozy-etcd.io,resources=backupmirrors,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=list
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=list

// Opener opens BackupMirrors. It reads their Secrets only from the controller's namespace.
type Opener struct {
	Reader deps.Uncached
	// Namespace is the controller's namespace.
	Namespace string
}

// Mirror is an open BackupMirror.
type Mirror struct {
	Name   string
	Bucket mirror.Bucket
	// Config is the configuration of the Bucket's store, including the credentials.
	Config s3.Config
	Settings

	opener Opener
}

// Open reads a BackupMirror and its credentials. It sends no request to the store.
func (o Opener) Open(ctx context.Context, name string) (*Mirror, error) {
	notFound := fault.Terminalf(mirrorv1alpha1.ReasonMirrorNotFound,
		"BackupMirror %q does not exist: create it with the same destination", name)
	if !backupsv1alpha1.PossibleName(name) {
		return nil, notFound
	}

	m := &mirrorv1alpha1.BackupMirror{}
	err := o.Reader.Get(ctx, client.ObjectKey{Name: name}, m)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, notFound
	}
	if err != nil {
		return nil, fmt.Errorf("read BackupMirror %q: %w", name, err)
	}
	return o.OpenObject(ctx, m)
}

// OpenObject is Open for a BackupMirror that has already been read.
func (o Opener) OpenObject(ctx context.Context, m *mirrorv1alpha1.BackupMirror) (*Mirror, error) {
	settings, err := SettingsOf(m)
	if err != nil {
		return nil, err
	}

	secretName := client.ObjectKey{Namespace: o.Namespace, Name: settings.Destination.CredentialsSecretName}
	credentials, err := o.readCredentials(ctx, secretName, m.Name)
	if err != nil {
		return nil, err
	}

	config := location.StoreConfig(settings.Destination, credentials, "Secret "+secretName.String())
	config.Roots = settings.Roots
	config.TrustAdvice = fmt.Sprintf(
		"put the CA's certificate into spec.destination.s3.caBundle of BackupMirror %q", m.Name)

	return &Mirror{
		Name:     m.Name,
		Bucket:   mirror.Bucket{Store: s3.New(config), Prefix: settings.Destination.Prefix},
		Config:   config,
		Settings: settings,
		opener:   o,
	}, nil
}

// readCredentials returns the data of the Secret with a mirror's S3 credentials. The error is terminal if the Secret
// is missing or invalid.
func (o Opener) readCredentials(
	ctx context.Context, secretName client.ObjectKey, mirrorName string,
) (map[string][]byte, error) {
	secret := &corev1.Secret{}
	err := o.Reader.Get(ctx, secretName, secret)
	if apierrors.IsNotFound(err) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %s with the credentials of BackupMirror %q was not found: create it with the keys %s and %s",
			secretName, mirrorName, etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey)
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", secretName, err)
	}

	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %s with the credentials of BackupMirror %q: key %s %s", secretName, mirrorName, key, problem)
	}
	return secret.Data, nil
}

// CheckSeparate returns a terminal error if the mirror is in the bucket of a BackupClass. Tenants have that bucket's
// credentials, so they could delete copies, and forge the specs that a recovery applies.
func (m *Mirror) CheckSeparate(ctx context.Context) error {
	strategies := &strategyv1alpha1.EtcdList{}
	classes := &backupsv1alpha1.BackupClassList{}
	for _, list := range []client.ObjectList{strategies, classes} {
		if err := m.opener.Reader.List(ctx, list); err != nil && !meta.IsNoMatchError(err) {
			return fmt.Errorf("list strategies and BackupClasses: %w", err)
		}
	}

	for i := range strategies.Items {
		class := backupstrategy.ClassInBucket(&strategies.Items[i], classes.Items, m.Destination)
		if class != "" {
			return fault.Terminalf(mirrorv1alpha1.ReasonMirrorInvalid,
				"BackupMirror %q: spec.destination.s3.bucket is %q, which BackupClass %q uses too, "+
					"so tenants could delete and forge copies: give the mirror a bucket of its own",
				m.Name, m.Destination.Bucket, class)
		}
	}
	return nil
}

// Identities reads the private keys that decrypt the mirror. There are none if their Secret does not exist.
func (m *Mirror) Identities(ctx context.Context) ([]age.Identity, error) {
	secretName := client.ObjectKey{Namespace: m.opener.Namespace, Name: m.IdentitySecret}
	secret := &corev1.Secret{}
	err := m.opener.Reader.Get(ctx, secretName, secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", secretName, err)
	}

	identities, err := sealing.Identities(bytes.NewReader(secret.Data[mirrorv1alpha1.IdentityKey]))
	if err != nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired,
			"key %s of Secret %s: %w", mirrorv1alpha1.IdentityKey, secretName, err)
	}
	return identities, nil
}

// KeyAdvice says how an administrator supplies the private key. The kubectl command is not at the end of the advice,
// because callers append text to it.
func (m *Mirror) KeyAdvice() string {
	return fmt.Sprintf("an administrator can run 'kubectl -n %s create secret generic %s --from-file=%s=FILE', "+
		"where FILE has the private keys of BackupMirror %q, one per line. If that Secret exists, add the key to it",
		m.opener.Namespace, m.IdentitySecret, mirrorv1alpha1.IdentityKey, m.Name)
}
