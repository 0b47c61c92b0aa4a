package credentials

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestDedicatedCredentials(t *testing.T) {
	ctx := t.Context()
	copier, c := newCopier(t)
	source := &corev1.Secret{
		Namespace: controlPlane.Namespace(t), Name: "bucket",
		StringData: map[string]string{"accessKey": "etcd", "secretKey": "dedicated", "bucketName": "not copied"},
	}
	require.NoError(t, c.Create(ctx, source))
	copier.DedicatedSource = client.ObjectKeyFromObject(source)
	dedicated := backupstrategy.Destination{CredentialsSecretName: DedicatedSecretName}

	copyIn := func(t *testing.T, namespace string) map[string][]byte {
		t.Helper()
		secret := &corev1.Secret{}
		err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: DedicatedSecretName}, secret)
		require.NoError(t, client.IgnoreNotFound(err))
		return secret.Data
	}
	withKey := func(secretKey string) map[string][]byte {
		return map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("etcd"), "AWS_SECRET_ACCESS_KEY": []byte(secretKey)}
	}

	owner := controlPlane.Namespace(t)
	require.NoError(t, c.Create(ctx, builder.Cluster(owner, "etcd").Build()))

	t.Run("the owner of an etcd gets each bucket's own key", func(t *testing.T) {
		require.NoError(t, copier.Refresh(ctx, owner, destination))
		require.Empty(t, copyIn(t, owner))

		require.NoError(t, copier.Refresh(ctx, owner, dedicated))
		require.Equal(t, withKey("dedicated"), copyIn(t, owner))
		require.Equal(t, "first", string(read(t, c, owner).Data["AWS_SECRET_ACCESS_KEY"]))
	})

	t.Run("a namespace without an etcd gets a copy only for a restore", func(t *testing.T) {
		namespace := controlPlane.Namespace(t)
		require.NoError(t, copier.Refresh(ctx, namespace, dedicated))
		require.Empty(t, copyIn(t, namespace))

		require.NoError(t, copier.RefreshForRestore(ctx, namespace, dedicated))
		require.Equal(t, withKey("dedicated"), copyIn(t, namespace))
	})

	t.Run("the platform's source is no substitute", func(t *testing.T) {
		namespace := controlPlane.Namespace(t)
		onlyPlatform := &Copier{Client: c, Reader: deps.Uncached{Reader: c}, Source: copier.Source}
		require.NoError(t, onlyPlatform.RefreshForRestore(ctx, namespace, dedicated))
		require.Empty(t, copyIn(t, namespace))
	})

	t.Run("a user's Secret is not overwritten", func(t *testing.T) {
		namespace := controlPlane.Namespace(t)
		require.NoError(t, c.Create(ctx, &corev1.Secret{
			Namespace: namespace, Name: DedicatedSecretName,
			Data: withKey("own"),
		}))
		require.NoError(t, copier.RefreshForRestore(ctx, namespace, dedicated))
		require.Equal(t, withKey("own"), copyIn(t, namespace))
	})

	// Retention needs the current key to delete the Backups of a deleted etcd.
	t.Run("rotation reaches an existing copy without an etcd", func(t *testing.T) {
		namespace := controlPlane.Namespace(t)
		require.NoError(t, copier.RefreshForRestore(ctx, namespace, dedicated))
		source.StringData = map[string]string{"secretKey": "rotated"}
		require.NoError(t, c.Update(ctx, source))

		require.NoError(t, copier.Refresh(ctx, namespace, dedicated))
		require.Equal(t, withKey("rotated"), copyIn(t, namespace))
	})
}

func TestOwnersShareNoKey(t *testing.T) {
	ctx := t.Context()
	copier, c := newCopier(t)
	system := controlPlane.Namespace(t)
	copier.DedicatedSource = client.ObjectKey{Namespace: system, Name: "bucket-{namespace}"}
	dedicated := backupstrategy.Destination{CredentialsSecretName: DedicatedSecretName}
	owners := []string{controlPlane.Namespace(t), controlPlane.Namespace(t)}
	for _, owner := range owners {
		require.NoError(t, c.Create(ctx, &corev1.Secret{
			Namespace: system, Name: "bucket-" + owner,
			StringData: map[string]string{"accessKey": owner, "secretKey": "secret"},
		}))
	}

	for _, owner := range owners {
		require.NoError(t, copier.RefreshForRestore(ctx, owner, dedicated))
		secret := &corev1.Secret{}
		require.NoError(t, c.Get(ctx, client.ObjectKey{Namespace: owner, Name: DedicatedSecretName}, secret))
		require.Equal(t, owner, string(secret.Data["AWS_ACCESS_KEY_ID"]))
	}

	newcomer := controlPlane.Namespace(t)
	require.ErrorContains(t, copier.RefreshForRestore(ctx, newcomer, dedicated), "create Secret "+system+"/bucket-"+newcomer)
}
