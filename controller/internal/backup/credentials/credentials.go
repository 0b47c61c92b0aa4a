// Package credentials copies an administrator's S3 credentials into the namespaces that need them. There are two
// sources, and a strategy chooses one by the name of its copy.
//
// The copy for the platform's bucket has the same name, label and keys as the copy that Cozystack's built-in driver
// creates, because the drivers of other applications read it too. The copy for a dedicated bucket is only for etcds.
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
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// SecretName is the name of the copy for the platform's bucket, as Cozystack's strategies expect it.
const SecretName = "cozy-backups-creds" //nolint:gosec // a name, not a credential

// DedicatedSecretName is the name of the copy for a bucket that holds only etcd backups.
const DedicatedSecretName = "cozy-etcd-bucket-creds" //nolint:gosec // a name, not a credential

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

// Copier creates and refreshes the copies. It does nothing if it is nil or has no source.
type Copier struct {
	Client client.Client
	Reader deps.Uncached
	// Source is the administrator's Secret that is copied as SecretName.
	Source types.NamespacedName
	// DedicatedSource is the administrator's Secret that is copied as DedicatedSecretName. It may name one for each
	// namespace: see SourceFor.
	DedicatedSource types.NamespacedName
	// Namespace is the controller's namespace, which has the Binding of each owner's key.
	Namespace string
}

// LabelsOfCopy returns the labels that mark a Secret of this name as a copy, which may be overwritten. It returns nil
// if no copy has that name.
func LabelsOfCopy(name string) map[string]string {
	switch name {
	case SecretName:
		return map[string]string{backupsv1alpha1.LabelManagedBy: backupsv1alpha1.LabelManagedByCozystackBackup}
	case DedicatedSecretName:
		return map[string]string{etcdv1alpha2.LabelManagedBy: "etcd-controller"}
	default:
		return nil
	}
}

// IsCopy reports whether the controller refreshes a Secret, as opposed to one that a user has created.
func IsCopy(secret *corev1.Secret) bool {
	return LabelsOfCopy(secret.Name) != nil && hasLabelsOfCopy(secret, secret.Name)
}

func hasLabelsOfCopy(secret *corev1.Secret, name string) bool {
	return labels.SelectorFromSet(LabelsOfCopy(name)).Matches(labels.Set(secret.Labels))
}

// Describe names a Secret in a message about rejected credentials. For the dedicated bucket's copy, it also names the
// source, because a correction of the copy would be overwritten.
func Describe(secret *corev1.Secret) string {
	if secret.Name == DedicatedSecretName && IsCopy(secret) {
		return fmt.Sprintf("Secret %q, a copy of controller.dedicatedCredentialsSource", secret.Name)
	}
	return fmt.Sprintf("Secret %q", secret.Name)
}

// RBAC can restrict an apply to a name even if it creates the object. It cannot restrict a plain create.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,resourceNames=cozy-backups-creds,verbs=create;patch
// +kubebuilder:rbac:groups="",resources=secrets,resourceNames=cozy-etcd-bucket-creds,verbs=create;patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=list

// Refresh creates or updates the copy in a namespace, if the destination uses that copy. It creates the copy for the
// dedicated bucket only if the namespace has an EtcdCluster.
func (c *Copier) Refresh(ctx context.Context, namespace string, to backupstrategy.Destination) error {
	if !c.providesSecretFor(to) {
		return nil
	}
	existing, err := c.readCopy(ctx, namespace, to.CredentialsSecretName)
	if err != nil {
		return err
	}

	createsDedicatedCopy := existing.Name == DedicatedSecretName && existing.ResourceVersion == ""
	if createsDedicatedCopy {
		clusters := &etcdv1alpha2.EtcdClusterList{}
		if err := c.Reader.List(ctx, clusters, client.InNamespace(namespace)); err != nil {
			return fmt.Errorf("list the EtcdClusters of namespace %q: %w", namespace, err)
		}
		if len(clusters.Items) == 0 {
			return nil
		}
	}
	return c.refresh(ctx, c.Reader, existing, to, false)
}

// RefreshForRestore is Refresh for a restore that has validated its Backup. It requires no EtcdCluster, because the
// restore may have to create one.
func (c *Copier) RefreshForRestore(ctx context.Context, namespace string, to backupstrategy.Destination) error {
	if !c.providesSecretFor(to) {
		return nil
	}
	existing, err := c.readCopy(ctx, namespace, to.CredentialsSecretName)
	if err != nil {
		return err
	}
	return c.refresh(ctx, c.Reader, existing, to, false)
}

// readCopy reads a copy. If the copy does not exist, the result has only a namespace and a name.
func (c *Copier) readCopy(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	existing := &corev1.Secret{Namespace: namespace, Name: name}
	err := c.Reader.Get(ctx, client.ObjectKeyFromObject(existing), existing)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read Secret %q: %w", name, err)
	}
	return existing, nil
}

// RefreshForBackup is Refresh for a caller that has already found an EtcdCluster in the namespace, and read the copy.
// If the copy does not exist, existing must have no resource version.
//
// It fails for an owner without a key, or with a stale Binding, even if a copy exists. That copy may be of a key that
// all owners share.
func (c *Copier) RefreshForBackup(
	ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination,
) error {
	return c.refresh(ctx, reader, existing, to, true)
}

// refresh brings a copy up to date.
//
// A Secret without the managed-by label belongs to a user, and is not changed. A failure to refresh an existing copy is
// only logged, because a restore does not need the source. Copies are never deleted, because other drivers and the Pods
// of restored members read them.
func (c *Copier) refresh(
	ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination, needsOwnKey bool,
) error {
	exists := existing.ResourceVersion != ""
	if !c.providesSecretFor(to) {
		return nil
	}
	name := to.CredentialsSecretName
	if exists && !hasLabelsOfCopy(existing, name) {
		return nil
	}

	err := c.writeCopy(ctx, reader, existing, to)
	if needsOwnKey && fault.ReasonOf(err, "") == backupsv1alpha1.ReasonCredentialsSecretInvalid {
		return err
	}
	if err != nil && exists {
		log.FromContext(ctx).Error(err, "cannot refresh the S3 credentials in a namespace")
		return nil
	}
	return err
}

// providesSecretFor reports whether copying is configured, and the destination takes its credentials from the copy.
func (c *Copier) providesSecretFor(to backupstrategy.Destination) bool {
	return c != nil && !to.Private && c.sourceOf(to.CredentialsSecretName).Name != ""
}

// sourceOf returns the Secret that is copied under a name. The result is empty if there is none.
func (c *Copier) sourceOf(name string) types.NamespacedName {
	switch name {
	case SecretName:
		return c.Source
	case DedicatedSecretName:
		return c.DedicatedSource
	default:
		return types.NamespacedName{}
	}
}

// writeCopy reads the source, and writes the copy if the data differs. After a write, existing has the new data and
// resource version.
func (c *Copier) writeCopy(
	ctx context.Context, reader client.Reader, existing *corev1.Secret, to backupstrategy.Destination,
) error {
	name := to.CredentialsSecretName
	sourceName := SourceFor(c.sourceOf(name), existing.Namespace)
	failed := func(err error) error {
		return fmt.Errorf("copy Secret %s to %s/%s: %w", sourceName, existing.Namespace, name, err)
	}

	source := &corev1.Secret{}
	err := reader.Get(ctx, sourceName, source)
	if apierrors.IsNotFound(err) && IsPerOwner(c.sourceOf(name)) {
		return OwnerHasNoKey(sourceName)
	}
	if err != nil {
		return failed(err)
	}
	data, err := secretData(source.Data, to)
	if err != nil {
		return failed(err)
	}
	// This precedes the comparison, so that a copy that is older than its binding gets one too.
	if IsPerOwner(c.sourceOf(name)) {
		binding := Binding{ControllerNamespace: c.Namespace, Owner: existing.Namespace}
		if err := binding.claim(ctx, c.Client, c.Reader); err != nil {
			return err
		}
	}
	if maps.EqualFunc(data, existing.Data, bytes.Equal) {
		return nil
	}

	wanted := corev1ac.Secret(name, existing.Namespace).
		WithResourceVersion(cmp.Or(existing.ResourceVersion, noVersion)).
		WithLabels(LabelsOfCopy(name)).
		WithType(corev1.SecretTypeOpaque).
		WithData(data)
	if err := c.Client.Apply(ctx, wanted, client.FieldOwner(fieldManager), client.ForceOwnership); err != nil {
		return failed(err)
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

// secretData returns the data of the copy that the destination names.
func secretData(source map[string][]byte, to backupstrategy.Destination) (map[string][]byte, error) {
	if err := ValidateSource(source); err != nil {
		return nil, err
	}
	if to.CredentialsSecretName == SecretName {
		return platformData(source, to)
	}
	return map[string][]byte{
		etcdv1alpha2.AccessKeyIDKey:     source[keyID],
		etcdv1alpha2.SecretAccessKeyKey: source[keySecret],
	}, nil
}

// platformData returns the credentials in the formats that the operators of all applications expect. If the source
// lacks the endpoint or the region, they are taken from the destination.
func platformData(source map[string][]byte, to backupstrategy.Destination) (map[string][]byte, error) {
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
