package stockdriver

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// SourceNamespace and SourceSecret locate the administrator's credentials. The keys are accessKey, secretKey,
	// endpoint, bucketName and optionally region.
	SourceNamespace = "tenant-root"
	SourceSecret    = "bucket-cozy-backups-system-credentials" //nolint:gosec // a name
	// TargetSecret is the copy in the job's namespace. The drivers for Postgres and other applications read it too.
	TargetSecret = "cozy-backups-creds" //nolint:gosec // a name
)

// copyCredentials creates or refreshes the copy in a namespace. An existing Secret without the driver's label fails the
// job.
func (d *Driver) copyCredentials(ctx context.Context, namespace string) error {
	source := &corev1.Secret{}
	key := types.NamespacedName{Namespace: SourceNamespace, Name: SourceSecret}
	if err := d.client.Get(ctx, key, source); err != nil {
		return waiting{"CredentialsProjectionPending", err.Error()}
	}
	if len(source.Data["accessKey"]) == 0 || len(source.Data["secretKey"]) == 0 || len(source.Data["endpoint"]) == 0 {
		return failure{fmt.Errorf("Secret %s/%s lacks accessKey, secretKey or endpoint", SourceNamespace, SourceSecret)}
	}

	target := &corev1.Secret{Namespace: namespace, Name: TargetSecret}
	_, err := controllerutil.CreateOrUpdate(ctx, d.client, target, func() error {
		exists := target.ResourceVersion != ""
		isCopy := target.Labels[backupsv1alpha1.LabelManagedBy] == backupsv1alpha1.LabelManagedByCozystackBackup
		if exists && !isCopy {
			return failure{
				fmt.Errorf("Secret %s/%s lacks the label %s", namespace, TargetSecret, backupsv1alpha1.LabelManagedBy),
			}
		}
		metav1.SetMetaDataLabel(&target.ObjectMeta, backupsv1alpha1.LabelManagedBy,
			backupsv1alpha1.LabelManagedByCozystackBackup)
		target.Type = corev1.SecretTypeOpaque
		target.Data = forEveryDriver(source.Data)
		return nil
	})
	if apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) || apierrors.IsConflict(err) {
		return waiting{"CredentialsProjectionPending", err.Error()}
	}
	return err
}

// forEveryDriver returns the credentials in the formats of all operators that read them.
func forEveryDriver(source map[string][]byte) map[string][]byte {
	id := string(source["accessKey"])
	secret := string(source["secretKey"])
	host := strings.TrimPrefix(strings.TrimPrefix(string(source["endpoint"]), "https://"), "http://")
	blob, _ := json.Marshal(map[string]any{
		"accounts": map[string]any{host: map[string]string{"api_key": id, "secret": secret}},
	})

	region := string(source["region"])
	if region == "" {
		region = "us-east-1"
	}
	data := map[string][]byte{
		"AWS_ACCESS_KEY_ID":     []byte(id),
		"AWS_SECRET_ACCESS_KEY": []byte(secret),
		"accessKey":             []byte(id),
		"secretKey":             []byte(secret),
		"endpoint":              []byte(host),
		"region":                []byte(region),
		"forcePathStyle":        []byte("true"),
		"cloud": fmt.Appendf(nil, "[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n",
			id, secret),
		"blob_credentials.json": blob,
	}
	if bucket := source["bucketName"]; len(bucket) > 0 {
		data["bucketName"] = bucket
	}
	return data
}
