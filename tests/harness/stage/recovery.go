package stage

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Mirror is a BackupMirror of one namespace. Its store is behind a private CA, and its credentials cannot delete.
type Mirror struct {
	*mirrorv1alpha1.BackupMirror
	Store *s3.Server
	// IdentityFile holds the private key, which is not in the cluster.
	IdentityFile string
}

// StartMirror creates a mirror with the namespace's name, and deletes it when the test ends.
func StartMirror(t *testing.T, p *harness.Platform, namespace string) *Mirror {
	t.Helper()
	return StartMirrorOn(t, p, s3.Loopback, namespace)
}

// StartMirrorOn is StartMirror with a store on another IP address of this machine.
func StartMirrorOn(t *testing.T, p *harness.Platform, address, namespace string) *Mirror {
	t.Helper()
	ctx := t.Context()
	binary, err := kube.Binary(p.Bin, "versitygw")
	require.NoError(t, err)
	store, err := s3.Start(ctx, s3.Options{Dir: t.TempDir(), Binary: binary, Bucket: "offsite", Users: true})
	require.NoError(t, err)
	t.Cleanup(store.Stop)
	front, err := s3.StartTLSProxyOn(address, store.Endpoint)
	require.NoError(t, err)
	t.Cleanup(front.Stop)
	access, secret, err := store.WithoutDelete(ctx)
	require.NoError(t, err)
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	o := &Mirror{Store: store, IdentityFile: filepath.Join(t.TempDir(), "key.txt")}
	require.NoError(t, os.WriteFile(o.IdentityFile, []byte(pair.String()+"\n"), 0o600))
	o.BackupMirror = &mirrorv1alpha1.BackupMirror{
		Name: namespace,
		Spec: mirrorv1alpha1.BackupMirrorSpec{
			NamespaceSelector: &metav1.LabelSelector{
				MatchLabels: map[string]string{corev1.LabelMetadataName: namespace},
			},
			Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
				Endpoint:             front.Endpoint,
				Bucket:               store.Bucket,
				Region:               store.Region,
				ForcePathStyle:       true,
				CABundle:             string(front.CA),
				CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: namespace},
			}},
			Encryption: mirrorv1alpha1.Encryption{
				Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(pair.Recipient().String())},
			},
		},
	}
	require.NoError(t, p.Client.Create(ctx, &corev1.Secret{
		Namespace: harness.SystemNamespace, Name: namespace,
		StringData: map[string]string{"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret},
	}))
	require.NoError(t, p.Client.Create(ctx, o.BackupMirror))
	t.Cleanup(func() { require.NoError(t, p.Client.Delete(context.Background(), o.BackupMirror)) })
	return o
}

// AwaitCopy waits until a Backup is in its mirrors.
func AwaitCopy(t *testing.T, tenant *harness.Tenant, name string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		b := &backupsv1alpha1.Backup{}
		require.NoError(c, tenant.Client.Get(t.Context(), client.ObjectKey{Namespace: tenant.Namespace, Name: name}, b))
		require.Equal(c, mirrorv1alpha1.StateCopied, b.Labels[mirrorv1alpha1.LabelMirror], "%v", b.Status.Conditions)
	}, 2*time.Minute, harness.Poll)
}

// Destroy deletes a tenant's control planes, release and namespace, and then all that the primary bucket has of it.
func Destroy(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	name := metav1.ObjectMeta{Namespace: tenant.Namespace, Name: tenant.Release()}
	planes := &kamajiv1alpha1.TenantControlPlaneList{}
	require.NoError(t, tenant.Client.List(ctx, planes, client.InNamespace(tenant.Namespace)))
	var objects []client.Object
	for i := range planes.Items {
		objects = append(objects, &planes.Items[i])
	}

	namespace := &corev1.Namespace{Name: name.Namespace}
	for _, o := range append(objects, &fluxv2.HelmRelease{ObjectMeta: name}, namespace) {
		require.NoError(t, client.IgnoreNotFound(tenant.Client.Delete(ctx, o)))
		require.Eventually(t, func() bool {
			return apierrors.IsNotFound(tenant.Client.Get(ctx, client.ObjectKeyFromObject(o), o))
		},
			2*time.Minute, harness.Poll, "%T %s was not deleted", o, o.GetName())
	}

	keys, err := tenant.S3.List(ctx, "example/"+tenant.Namespace+"/")
	require.NoError(t, err)
	for _, key := range keys {
		require.NoError(t, tenant.S3.Delete(ctx, key))
	}
}

// Plugin returns the plugin's binary: the one that COZY_ETCD_PLUGIN names, or else a new build.
func Plugin(t *testing.T, p *harness.Platform) string {
	t.Helper()
	path, err := p.Plugin(t.Context())
	require.NoError(t, err)
	return path
}
