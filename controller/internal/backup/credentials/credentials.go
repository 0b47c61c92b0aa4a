// Package credentials copies the platform's S3 credentials into the namespaces whose jobs need them. The copy has the same name, label and
// keys as that of Cozystack's built-in driver, because the drivers of other applications read it too.
package credentials

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// SecretName is the name of the copy, as Cozystack's strategies expect it.
const SecretName = "cozy-backups-creds" //nolint:gosec // a name, not a credential

const fieldManager = "cozy-etcd-credentials"

// noVersion is older than any object. An apply with it creates the Secret, or conflicts if another client created it first.
const noVersion = "1"

// Keys of the source Secret, as in Cozystack's bucket credentials.
const (
	keyID       = "accessKey"
	keySecret   = "secretKey"
	keyEndpoint = "endpoint"
	keyBucket   = "bucketName"
	keyRegion   = "region"
)

// Copier creates and refreshes the copies. A nil Copier, or one without a Source, does nothing.
type Copier struct {
	Client client.Client
	Reader client.Reader // uncached
	// Source is the administrator's Secret.
	Source types.NamespacedName
}

// RBAC can restrict an apply to a name even if it creates the object. It cannot restrict a plain create.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,resourceNames=cozy-backups-creds,verbs=create;patch

// Refresh updates the copy in a namespace, if the destination uses it.
func (c *Copier) Refresh(ctx context.Context, namespace string, to backupstrategy.Destination) error {
	if !c.copies(to) {
		return nil
	}
	existing := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: SecretName}}
	if err := c.Reader.Get(ctx, client.ObjectKeyFromObject(existing), existing); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", SecretName, err)
	}
	return c.RefreshSecret(ctx, c.Reader, existing, to)
}

// RefreshSecret is Refresh for a Secret that has already been read. One without a resource version does not exist.
//
// A Secret without the managed-by label belongs to a user and is not changed. A failure to refresh an existing copy is only logged, because
// a restore does not need the source. Copies are never deleted: other drivers and the Pods of restored members read them.
func (c *Copier) RefreshSecret(ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination) error {
	missing := existing.ResourceVersion == ""
	if !c.copies(to) || !missing && existing.Labels[backupsv1alpha1.LabelManagedBy] != backupsv1alpha1.LabelManagedByCozystackBackup {
		return nil
	}
	if err := c.copy(ctx, reader, existing, to); err != nil {
		err = fmt.Errorf("copy Secret %s to %s/%s: %w", c.Source, existing.Namespace, SecretName, err)
		if missing {
			return err
		}
		log.FromContext(ctx).Error(err, "cannot refresh the S3 credentials in a namespace")
	}
	return nil
}

func (c *Copier) copies(to backupstrategy.Destination) bool {
	return c != nil && c.Source.Name != "" && to.CredentialsSecretName == SecretName
}

func (c *Copier) copy(ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination) error {
	source := &corev1.Secret{}
	if err := reader.Get(ctx, c.Source, source); err != nil {
		return err
	}
	data, err := secretData(source.Data, to)
	if err != nil || maps.EqualFunc(data, existing.Data, bytes.Equal) {
		return err
	}
	wanted := corev1ac.Secret(SecretName, existing.Namespace).WithResourceVersion(cmp.Or(existing.ResourceVersion, noVersion)).
		WithLabels(map[string]string{backupsv1alpha1.LabelManagedBy: backupsv1alpha1.LabelManagedByCozystackBackup}).
		WithType(corev1.SecretTypeOpaque).WithData(data)
	if err := c.Client.Apply(ctx, wanted, client.FieldOwner(fieldManager), client.ForceOwnership); err != nil {
		return err
	}
	existing.ResourceVersion, existing.Data = *wanted.ResourceVersion, wanted.Data
	return nil
}

// secretData returns the credentials in the formats of all applications' operators. The strategy supplies what the source lacks.
func secretData(source map[string][]byte, to backupstrategy.Destination) (map[string][]byte, error) {
	for _, key := range []string{keyID, keySecret} {
		if problem := backupstrategy.CredentialProblem(source[key]); problem != "" {
			return nil, fmt.Errorf("key %s %s", key, problem)
		}
	}
	or := func(key, fallback string) string { return cmp.Or(string(source[key]), fallback) }
	id, secret, endpoint := string(source[keyID]), string(source[keySecret]), or(keyEndpoint, to.Endpoint)
	host := strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(endpoint, "https://"), "http://"), "/")
	blob, err := json.Marshal(map[string]any{"accounts": map[string]any{host: map[string]string{"api_key": id, "secret": secret}}})
	if err != nil {
		return nil, err
	}
	data := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey: []byte(id), etcdv1alpha2.SecretAccessKeyKey: []byte(secret), // etcd, Postgres, MariaDB
		keyID: []byte(id), keySecret: []byte(secret), keyEndpoint: []byte(host), // ClickHouse
		"forcePathStyle":        []byte(strconv.FormatBool(to.ForcePathStyle)),                                               // ClickHouse
		"cloud":                 fmt.Appendf(nil, "[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n", id, secret), // Velero
		"blob_credentials.json": blob,                                                                                        // FoundationDB
	}
	for key, value := range map[string]string{keyBucket: or(keyBucket, ""), keyRegion: or(keyRegion, to.Region)} {
		if value != "" {
			data[key] = []byte(value)
		}
	}
	return data, nil
}
