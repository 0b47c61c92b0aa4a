package importer

import (
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

// Keys are imported once and overwrite nothing. A writer of one tenant's folder cannot plant keys in another tenant.
func TestControlPlaneKeysAreImported(t *testing.T) {
	ctx := t.Context()
	namespace := controlPlane.Namespace(t)
	c := controlPlane.Env(t).Client
	other := controlPlane.Namespace(t)
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	m := storetest.NewMemory()
	secret := func(namespace, name, key string) sealing.Secret {
		return sealing.Secret{
			Namespace: namespace, Name: name, ControlPlane: "kube", Data: map[string][]byte{"ca.key": []byte(key)},
			Labels: map[string]string{"kamaji.clastix.io/name": "kube", "else": "where"},
		}
	}
	seal := func(key string, to age.Recipient, secrets ...sealing.Secret) {
		text, err := sealing.SealDocument(sealing.Secrets{Items: secrets}, []age.Recipient{to})
		require.NoError(t, err)
		require.NoError(t, m.Put(ctx, key+backupstrategy.SecretsSuffix, storetest.Content(text)))
	}
	cp := backupstrategy.ManifestControlPlane{Namespace: namespace, Name: "kube"}
	const folder = "here/"
	stored(t, m, folder+namespace+"/etcd/one-1.db", namespace, "one", cp, backupstrategy.ManifestControlPlane{Namespace: other, Name: "kube"})
	seal(folder+namespace+"/etcd/one-1.db", pair.Recipient(), secret(namespace, "kube-ca", "old"), secret(namespace, "etcd-keys", "x"),
		secret(other, "kube-ca", "foreign"))

	runImport := func(only string, k Importer) map[string]string {
		v := &Inventory{Bucket: m, Destinations: destinations(), Namespace: only}
		items, err := v.Find(ctx)
		require.NoError(t, err)
		secrets, err := v.Unseal(ctx, items, []age.Identity{pair})
		require.NoError(t, err)
		k.Client = c
		require.NoError(t, k.CreateSecrets(ctx, secrets))
		got := map[string]string{}
		for _, s := range secrets {
			got[s.Namespace+"/"+s.Name] = string(s.Outcome)
		}
		return got
	}
	ca := namespace + "/kube-ca"
	foreign := other + "/kube-ca"
	odd := namespace + "/"
	require.Equal(t, map[string]string{ca: "Found", foreign: "Refused", odd: "Refused"}, runImport("", Importer{DryRun: true}))
	require.Equal(t, map[string]string{ca: "Imported", foreign: "Refused", odd: "Refused"}, runImport("", Importer{}))
	got := &corev1.Secret{}
	require.NoError(t, c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "kube-ca"}, got))
	require.Equal(t, "old", string(got.Data["ca.key"]))
	require.Equal(t, map[string]string{"kamaji.clastix.io/name": "kube"}, got.Labels)

	require.NoError(t, c.Create(ctx, &corev1.Secret{
		Namespace: other, Name: "kube-ca", Data: map[string][]byte{"ca.key": []byte("new")},
	}))
	require.Equal(t, map[string]string{ca: "Present", foreign: "Refused", odd: "Refused"}, runImport(namespace, Importer{}),
		"none is overwritten")
	require.NoError(t, c.Delete(ctx, &corev1.Secret{Namespace: other, Name: "kube-ca"}))
	require.Equal(t, "Imported", runImport(namespace, Importer{})[foreign], "if the administrator names the namespace of the etcd")

	stranger, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	seal(folder+namespace+"/etcd/one-1.db", stranger.Recipient(), secret(namespace, "kube-ca", "old"))
	require.Equal(t, map[string]string{odd: "Refused"}, runImport("", Importer{}), "it was encrypted for another recipient")
}
