// Package credentials copies the platform's S3 credentials into the namespaces whose jobs need them, as Cozystack's own backup driver does: under the same name, with the same label, and with the keys by
// which the drivers of all applications read them.
package credentials

import (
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

// CopyName is what Cozystack's strategies call the copy.
const CopyName = "cozy-backups-creds"

// fieldManager owns what this package writes.
const fieldManager = "cozy-etcd-credentials"

// noVersion is older than any object: what is applied with it is created, or refused where somebody was faster.
const noVersion = "1"

// Keys of the source, as Cozystack's buckets have them.
const (
	keyID       = "accessKey"
	keySecret   = "secretKey"
	keyEndpoint = "endpoint"
	keyBucket   = "bucketName"
	keyRegion   = "region"
)

// Copier makes the copies. Nil, and one without a source, copies nothing.
type Copier struct {
	Client client.Client
	Reader client.Reader // uncached
	// Source is the administrator's Secret.
	Source types.NamespacedName
}

// An apply is authorized by the name, creations included, which a plain create is not.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,resourceNames=cozy-backups-creds,verbs=create;patch

// Refresh brings the copy in a namespace up to date where the destination reads its credentials from there.
func (c *Copier) Refresh(ctx context.Context, namespace string, to backupstrategy.Destination) error {
	if !c.copies(to) {
		return nil
	}
	there := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: CopyName}}
	if err := c.Reader.Get(ctx, client.ObjectKeyFromObject(there), there); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", CopyName, err)
	}
	return c.Renew(ctx, c.Reader, there, to)
}

// Renew does the same to a Secret that was read already; one without a resource version does not exist. A Secret without the label of copies is somebody's own and stays as it is. So does a copy
// that cannot be refreshed: a restore must not fail for a source that it does not need. Copies are never removed, as others read them, and so does each Pod of a member that was restored.
func (c *Copier) Renew(ctx context.Context, reader client.Reader, there *corev1.Secret, to backupstrategy.Destination) error {
	missing := there.ResourceVersion == ""
	if !c.copies(to) || !missing && there.Labels[backupsv1alpha1.LabelManagedBy] != backupsv1alpha1.LabelManagedByCozystackBackup {
		return nil
	}
	if err := c.copy(ctx, reader, there, to); err != nil {
		err = fmt.Errorf("copy Secret %s to %s/%s: %w", c.Source, there.Namespace, CopyName, err)
		if missing {
			return err
		}
		log.FromContext(ctx).Error(err, "the S3 credentials in a namespace are not refreshed")
	}
	return nil
}

func (c *Copier) copies(to backupstrategy.Destination) bool {
	return c != nil && c.Source.Name != "" && to.CredentialsSecretName == CopyName
}

func (c *Copier) copy(ctx context.Context, reader client.Reader, there *corev1.Secret, to backupstrategy.Destination) error {
	source := &corev1.Secret{}
	if err := reader.Get(ctx, c.Source, source); err != nil {
		return err
	}
	data, err := forEveryDriver(source.Data, to)
	if err != nil || maps.EqualFunc(data, there.Data, func(a, b []byte) bool { return string(a) == string(b) }) {
		return err
	}
	wanted := corev1ac.Secret(CopyName, there.Namespace).WithResourceVersion(cmp.Or(there.ResourceVersion, noVersion)).
		WithLabels(map[string]string{backupsv1alpha1.LabelManagedBy: backupsv1alpha1.LabelManagedByCozystackBackup}).
		WithType(corev1.SecretTypeOpaque).WithData(data)
	if err := c.Client.Apply(ctx, wanted, client.FieldOwner(fieldManager), client.ForceOwnership); err != nil {
		return err
	}
	there.ResourceVersion, there.Data = *wanted.ResourceVersion, wanted.Data
	return nil
}

// forEveryDriver has the credentials in the forms in which the operators of all applications read them. What the source does not say of the store, the strategy does.
func forEveryDriver(source map[string][]byte, to backupstrategy.Destination) (map[string][]byte, error) {
	for _, key := range []string{keyID, keySecret} {
		if problem := backupstrategy.CredentialProblem(source[key]); problem != "" {
			return nil, fmt.Errorf("key %s %s", key, problem)
		}
	}
	or := func(key, fallback string) string {
		if len(source[key]) > 0 {
			return string(source[key])
		}
		return fallback
	}
	id, secret, endpoint := string(source[keyID]), string(source[keySecret]), or(keyEndpoint, to.Endpoint)
	host := strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(endpoint, "https://"), "http://"), "/")
	blob, err := json.Marshal(map[string]any{"accounts": map[string]any{host: map[string]string{"api_key": id, "secret": secret}}})
	if err != nil {
		return nil, err
	}
	data := map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey: []byte(id), etcdv1alpha2.SecretAccessKeyKey: []byte(secret), // etcd, Postgres, MariaDB
		keyID: []byte(id), keySecret: []byte(secret), keyEndpoint: []byte(host), "forcePathStyle": []byte(strconv.FormatBool(to.ForcePathStyle)), // ClickHouse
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
