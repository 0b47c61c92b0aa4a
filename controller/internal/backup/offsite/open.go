// Package offsite connects BackupMirrors and Backups: it validates a BackupMirror and opens its store, and it reads and writes what a
// Backup records about its copies. The format of the copies is in backupstrategy/mirror.
package offsite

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
)

// +kubebuilder:rbac:groups=mirror.cozy-etcd.io,resources=backupmirrors,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=list
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=list

// Opener opens BackupMirrors. It reads their Secrets only from the controller's namespace.
type Opener struct {
	Reader    client.Reader // uncached
	Namespace string        // the controller's
}

// Mirror is an open BackupMirror.
type Mirror struct {
	Name   string
	Bucket mirror.Bucket
	// Config is that of the Bucket's store. It has the credentials.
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
	to := settings.Destination
	key, secret := client.ObjectKey{Namespace: o.Namespace, Name: to.CredentialsSecretName}, &corev1.Secret{}
	err = o.Reader.Get(ctx, key, secret)
	if apierrors.IsNotFound(err) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %s with the credentials of BackupMirror %q was not found: create it with the keys %s and %s",
			key, m.Name, etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey)
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", key, err)
	}
	if field, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %s with the credentials of BackupMirror %q: key %s %s", key, m.Name, field, problem)
	}
	config := location.StoreConfig(to, secret.Data, "Secret "+key.String())
	config.Roots = settings.Roots
	config.TrustAdvice = fmt.Sprintf("put the CA's certificate into spec.destination.s3.caBundle of BackupMirror %q", m.Name)
	bucket := mirror.Bucket{Store: s3.New(config), Prefix: to.Prefix}
	return &Mirror{Name: m.Name, Bucket: bucket, Config: config, Settings: settings, opener: o}, nil
}

// CheckSeparate refuses a mirror in the bucket of a BackupClass. Tenants have that bucket's credentials, so they could delete copies, and
// forge the specs that a recovery applies.
func (m *Mirror) CheckSeparate(ctx context.Context) error {
	strategies, classes := &strategyv1alpha1.EtcdList{}, &backupsv1alpha1.BackupClassList{}
	for _, list := range []client.ObjectList{strategies, classes} {
		if err := m.opener.Reader.List(ctx, list); err != nil && !meta.IsNoMatchError(err) {
			return fmt.Errorf("list strategies and BackupClasses: %w", err)
		}
	}
	for i := range strategies.Items {
		if class := backupstrategy.ClassInBucket(&strategies.Items[i], classes.Items, m.Destination); class != "" {
			return fault.Terminalf(mirrorv1alpha1.ReasonMirrorInvalid,
				"BackupMirror %q: spec.destination.s3.bucket is %q, which BackupClass %q uses too, so tenants could delete and forge copies: "+
					"give the mirror a bucket of its own", m.Name, m.Destination.Bucket, class)
		}
	}
	return nil
}

// Identities reads the private keys. There are none if their Secret does not exist.
func (m *Mirror) Identities(ctx context.Context) ([]age.Identity, error) {
	key, secret := client.ObjectKey{Namespace: m.opener.Namespace, Name: m.IdentitySecret}, &corev1.Secret{}
	err := m.opener.Reader.Get(ctx, key, secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", key, err)
	}
	identities, err := sealing.Identities(bytes.NewReader(secret.Data[mirrorv1alpha1.IdentityKey]))
	if err != nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonMirrorKeyRequired, "key %s of Secret %s: %w", mirrorv1alpha1.IdentityKey, key, err)
	}
	return identities, nil
}

// KeyAdvice says how an administrator supplies the private key. The command is not at the end, because callers append text.
func (m *Mirror) KeyAdvice() string {
	return fmt.Sprintf("an administrator can run 'kubectl -n %s create secret generic %s --from-file=%s=FILE', where FILE has the private "+
		"keys of BackupMirror %q, one per line. If that Secret exists, add the key to it",
		m.opener.Namespace, m.IdentitySecret, mirrorv1alpha1.IdentityKey, m.Name)
}
