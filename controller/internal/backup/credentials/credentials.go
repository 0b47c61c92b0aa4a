// Package credentials copies the platform's S3 credentials into the namespaces whose jobs need them. The copy has the
// same name, label and keys as the copy that Cozystack's built-in driver creates, because the drivers of other
// applications read it too.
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

// noVersion is a resource version that is older than any object. An apply with this version creates a missing Secret.
// If another client has created the Secret first, the apply conflicts and overwrites nothing.
const noVersion = "1"

// Keys of the source Secret, as in Cozystack's bucket credentials.
const (
	keyID       = "accessKey"
	keySecret   = "secretKey"
	keyEndpoint = "endpoint"
	keyBucket   = "bucketName"
	keyRegion   = "region"
)

// Copier creates and refreshes the copies. It does nothing if it is nil or has no Source.
type Copier struct {
	Client client.Client
	// Reader reads from the API server, without a cache.
	Reader client.Reader
	// Source is the administrator's Secret.
	Source types.NamespacedName
}

// RBAC can restrict an apply to a name even if it creates the object. It cannot restrict a plain create.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,resourceNames=cozy-backups-creds,verbs=create;patch

// Refresh creates or updates the copy in a namespace, if the destination uses that copy.
func (c *Copier) Refresh(ctx context.Context, namespace string, to backupstrategy.Destination) error {
	if !c.providesSecretFor(to) {
		return nil
	}

	existing := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: SecretName}}
	err := c.Reader.Get(ctx, client.ObjectKeyFromObject(existing), existing)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", SecretName, err)
	}
	return c.RefreshSecret(ctx, c.Reader, existing, to)
}

// RefreshSecret is Refresh for a caller that has already read the copy. If the copy does not exist, existing must have
// no resource version.
//
// A Secret without the managed-by label belongs to a user, and is not changed. A failure to refresh an existing copy is
// only logged, because a restore does not need the source. Copies are never deleted, because other drivers and the Pods
// of restored members read them.
func (c *Copier) RefreshSecret(
	ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination,
) error {
	exists := existing.ResourceVersion != ""
	if !c.providesSecretFor(to) {
		return nil
	}
	managed := existing.Labels[backupsv1alpha1.LabelManagedBy] == backupsv1alpha1.LabelManagedByCozystackBackup
	if exists && !managed {
		return nil
	}

	if err := c.writeCopy(ctx, reader, existing, to); err != nil {
		err = fmt.Errorf("copy Secret %s to %s/%s: %w", c.Source, existing.Namespace, SecretName, err)
		if !exists {
			return err
		}
		log.FromContext(ctx).Error(err, "cannot refresh the S3 credentials in a namespace")
	}
	return nil
}

// providesSecretFor reports whether copying is configured, and the destination takes its credentials from the copy.
func (c *Copier) providesSecretFor(to backupstrategy.Destination) bool {
	configured := c != nil && c.Source.Name != ""
	return configured && to.CredentialsSecretName == SecretName
}

// writeCopy reads the source, and writes the copy if the data differs. After a write, existing has the new data and
// resource version.
func (c *Copier) writeCopy(
	ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination,
) error {
	source := &corev1.Secret{}
	if err := reader.Get(ctx, c.Source, source); err != nil {
		return err
	}
	data, err := secretData(source.Data, to)
	if err != nil {
		return err
	}
	if maps.EqualFunc(data, existing.Data, bytes.Equal) {
		return nil
	}

	wanted := corev1ac.Secret(SecretName, existing.Namespace).
		WithResourceVersion(cmp.Or(existing.ResourceVersion, noVersion)).
		WithLabels(map[string]string{backupsv1alpha1.LabelManagedBy: backupsv1alpha1.LabelManagedByCozystackBackup}).
		WithType(corev1.SecretTypeOpaque).
		WithData(data)
	if err := c.Client.Apply(ctx, wanted, client.FieldOwner(fieldManager), client.ForceOwnership); err != nil {
		return err
	}

	existing.ResourceVersion = *wanted.ResourceVersion
	existing.Data = wanted.Data
	return nil
}

// ValidateSource returns an error if the data of the administrator's Secret cannot be copied. The error has the name of
// the key, but never its value.
func ValidateSource(source map[string][]byte) error {
	for _, key := range []string{keyID, keySecret} {
		if problem := backupstrategy.CredentialProblem(source[key]); problem != "" {
			return fmt.Errorf("key %s %s", key, problem)
		}
	}
	return nil
}

// secretData returns the credentials in the formats that the operators of all applications expect. If the source lacks
// the endpoint or the region, they are taken from the destination.
func secretData(source map[string][]byte, to backupstrategy.Destination) (map[string][]byte, error) {
	if err := ValidateSource(source); err != nil {
		return nil, err
	}
	id := string(source[keyID])
	secret := string(source[keySecret])
	host := hostOf(cmp.Or(string(source[keyEndpoint]), to.Endpoint))

	account := map[string]string{"api_key": id, "secret": secret}
	blobCredentials, err := json.Marshal(map[string]any{"accounts": map[string]any{host: account}})
	if err != nil {
		return nil, err
	}

	data := map[string][]byte{
		// etcd, Postgres and MariaDB
		etcdv1alpha2.AccessKeyIDKey:     []byte(id),
		etcdv1alpha2.SecretAccessKeyKey: []byte(secret),

		// ClickHouse
		keyID:            []byte(id),
		keySecret:        []byte(secret),
		keyEndpoint:      []byte(host),
		"forcePathStyle": []byte(strconv.FormatBool(to.ForcePathStyle)),

		// Velero
		"cloud": fmt.Appendf(nil, "[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n", id, secret),

		// FoundationDB
		"blob_credentials.json": blobCredentials,
	}
	if bucket := string(source[keyBucket]); bucket != "" {
		data[keyBucket] = []byte(bucket)
	}
	if region := cmp.Or(string(source[keyRegion]), to.Region); region != "" {
		data[keyRegion] = []byte(region)
	}
	return data, nil
}

// hostOf returns an endpoint without its scheme and its trailing slash.
func hostOf(endpoint string) string {
	host := strings.TrimPrefix(endpoint, "https://")
	host = strings.TrimPrefix(host, "http://")
	return strings.TrimSuffix(host, "/")
}
