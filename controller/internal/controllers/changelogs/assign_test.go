package changelogs

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// useDedicatedBucket has the controller copy the credentials, and returns their source.
func (f *fixture) useDedicatedBucket() *corev1.Secret {
	source := &corev1.Secret{
		Namespace: f.system, Name: "bucket",
		StringData: map[string]string{"accessKey": f.env.S3.AccessKey, "secretKey": f.env.S3.SecretKey},
	}
	require.NoError(f, f.Create(f.Context(), source))
	f.r.Credentials = &credentials.Copier{Client: f, Reader: deps.Uncached{Reader: f}, DedicatedSource: client.ObjectKeyFromObject(source)}

	strategy := &strategyv1alpha1.Etcd{}
	require.NoError(f, f.Get(f.Context(), client.ObjectKey{Name: f.key.Namespace}, strategy))
	strategy.Spec.Template.Destination.S3.CredentialsSecretRef.Name = credentials.DedicatedSecretName
	require.NoError(f, f.Update(f.Context(), strategy))
	return source
}

// A leaked key is revoked first, so the writer fails before the source has the new key.
func TestAFailingWriterGetsARotatedKeyAtTheNextRecheck(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	source := f.useDedicatedBucket()
	f.converge()
	f.startLog()
	f.backUp("base")
	f.flush()
	f.expect(backupsv1alpha1.ReasonChangeLogCurrent)

	logs := f.state().Logs
	logs.Problem = "the store rejects the credentials"
	f.setLogs(logs)
	result, err := f.r.Reconcile(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)

	source.Data["secretKey"] = []byte("the-rotated-key")
	require.NoError(t, f.Update(t.Context(), source))
	f.ahead += result.RequeueAfter
	_, err = f.r.Reconcile(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)

	copied := &corev1.Secret{ObjectMeta: f.meta(credentials.DedicatedSecretName)}
	require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(copied), copied))
	require.Equal(t, "the-rotated-key", string(copied.Data[etcdv1alpha2.SecretAccessKeyKey]), "after %s", f.ahead)
	require.LessOrEqual(t, result.RequeueAfter, recheck)
}
