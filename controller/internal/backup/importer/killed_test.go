package importer

import (
	"errors"
	"fmt"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// An import that is killed after any write is completed by the next one.
func TestKilledAfterEachWrite(t *testing.T) {
	ctx := t.Context()
	c := controlPlane.Env(t).Client
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	writes := 0
	for dead := true; dead; {
		writes++
		namespace := controlPlane.Namespace(t)
		m := storetest.NewMemory()
		for _, name := range []string{"one", "two"} {
			key := fmt.Sprintf("here/%s/etcd/%s-1.db", namespace, name)
			stored(t, m, key, namespace, name, backupstrategy.ManifestControlPlane{Namespace: namespace, Name: "kube"})
			secret := sealing.Secret{Namespace: namespace, Name: "kube-ca", ControlPlane: "kube", Data: map[string][]byte{"ca.key": []byte("x")}}
			sealed, err := sealing.SealDocument(sealing.Secrets{Items: []sealing.Secret{secret}}, []age.Recipient{pair.Recipient()})
			require.NoError(t, err)
			require.NoError(t, m.Put(ctx, key+backupstrategy.SecretsSuffix, storetest.Content(sealed)))
		}
		runImport := func(c client.Client) error {
			v := &Inventory{Bucket: m, Destinations: destinations()}
			k := Importer{
				Client: c, Credentials: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id")},
			}
			items, err := v.Find(ctx)
			require.NoError(t, err)
			if _, err := k.CreateBackups(ctx, items); err != nil {
				return err
			}
			secrets, err := v.Unseal(ctx, items, []age.Identity{pair})
			require.NoError(t, err)
			return k.CreateSecrets(ctx, secrets)
		}
		err := runImport(faults.Mortal(c, writes))
		if dead = errors.Is(err, faults.ErrDead); !dead {
			require.NoError(t, err)
		}
		require.NoError(t, runImport(c))
		backups := &backupsv1alpha1.BackupList{}
		secrets := &corev1.SecretList{}
		require.NoError(t, c.List(ctx, backups, client.InNamespace(namespace)))
		require.NoError(t, c.List(ctx, secrets, client.InNamespace(namespace)))
		require.Len(t, backups.Items, 2, "killed after write %d", writes)
		for _, b := range backups.Items {
			require.Equal(t, backupsv1alpha1.BackupReady, b.Status.Phase, "killed after write %d", writes)
		}
		require.Len(t, secrets.Items, 2, "killed after write %d", writes)
	}
	require.Greater(t, writes, 4, "two Backups and two Secrets")
}
