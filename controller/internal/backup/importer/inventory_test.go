package importer

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func destinations() Destinations {
	return Destinations{
		Strategy: &strategyv1alpha1.Etcd{Name: "s3",
			Spec: strategyv1alpha1.EtcdSpec{Template: strategyv1alpha1.EtcdTemplate{Destination: strategyv1alpha1.EtcdDestination{
				S3: &strategyv1alpha1.EtcdS3{
					Endpoint: "http://store.example", Bucket: "{{ .Parameters.bucket }}",
					Key:                  "here/{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
					CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "keys"},
				},
			}}}},
		Entry: backupsv1alpha1.BackupClassStrategy{
			StrategyRef: backupstrategy.StrategyRef("s3"), Parameters: map[string]string{"bucket": "backups"},
		},
	}
}

func stored(t *testing.T, m *storetest.Memory, key, namespace, name string, controlPlanes ...backupstrategy.ManifestControlPlane) {
	t.Helper()
	require.NoError(t, m.Put(t.Context(), key, storetest.Content(storetest.Noise(100))))
	b := builder.Backup(namespace, name).
		TakenAt(time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC)).
		WithArtifact(backupsv1alpha1.BackupArtifact{SizeBytes: 100}).
		Build()
	text, err := backupstrategy.NewManifest(b, key, controlPlanes).Encode()
	require.NoError(t, err)
	require.NoError(t, m.Put(t.Context(), key+backupstrategy.ManifestSuffix, storetest.Content(text)))
}

func TestFind(t *testing.T) {
	m := storetest.NewMemory()
	cp := backupstrategy.ManifestControlPlane{Namespace: "a", Name: "prod", DataStore: "a", DataStoreSchema: "a_prod"}
	stored(t, m, "here/a/etcd/one-1.db", "a", "one", cp)
	stored(t, m, "here/a/etcd/theirs-1.db", "b", "theirs") // a manifest in the folder of a claims to belong to b
	stored(t, m, "here/a/etcd/odd-1.db", "a", "odd", backupstrategy.ManifestControlPlane{
		Namespace: "a", Name: "x", DataStoreSchema: "a\x1b[2J",
	})
	stored(t, m, "here/b/etcd/two-1.db", "b", "two")
	stored(t, m, "elsewhere/b/etcd/three-1.db", "b", "three")
	require.NoError(t, m.Put(t.Context(), "here/b/etcd/two-1.prepared-0b7a.db", storetest.Content(nil)))
	require.NoError(t, m.Put(t.Context(), "here/b/etcd/noise-1.db", storetest.Content(storetest.Noise(20_000))))
	v := &Inventory{Bucket: m, Destinations: destinations()}
	items, err := v.Find(t.Context())
	require.NoError(t, err)
	got := map[string]Outcome{}
	for _, i := range items {
		got[i.Key] = i.Outcome
		require.Equal(t, i.Outcome == Refused, i.Problem != "", "%+v", i)
	}
	require.Equal(t, map[string]Outcome{
		"here/a/etcd/one-1.db": Found, "here/a/etcd/theirs-1.db": Refused, "here/a/etcd/odd-1.db": Refused, "here/b/etcd/two-1.db": Found,
		"here/b/etcd/noise-1.db": Refused,
	}, got)

	var table, document bytes.Buffer
	require.NoError(t, Report{Items: items}.Table(&table))
	require.Regexp(t, `(?m)^a +one +2026-01-02T02:00:00Z +100 B +\? +unknown +- +Found$`, table.String())
	require.Regexp(t, `(?m)^a/prod +a +a_prod`, table.String(), "what a new control plane needs")
	require.NotContains(t, table.String(), "\x1b")
	require.NoError(t, Report{}.JSON(&document))
	require.JSONEq(t, `{"items":[]}`, document.String())

	v.Namespace = "b"
	v.Newest = 1
	items, err = v.Find(t.Context())
	require.NoError(t, err)
	require.Len(t, items, 2)
	require.Equal(t, []Outcome{Refused, Found}, []Outcome{items[0].Outcome, items[1].Outcome}, "a refused object hides no snapshot")
}

// The members' addresses identify the namespace. The test snapshot has no such addresses, so nothing is guessed.
func TestSnapshotWithoutManifestIsIdentifiedByItsMembers(t *testing.T) {
	for address, want := range map[string][2]string{
		"https://etcd-x2k4p.etcd.tenant-a.svc:2380":                    {"tenant-a", "etcd"},
		"https://etcd-0.etcd-headless.tenant-root.svc.cozy.local:2380": {"tenant-root", "etcd"},
		"http://127.0.0.1:2380":                                        {}, "https://svc.example": {}, "::": {}, "": {},
	} {
		namespace, cluster := parseMemberURL(address)
		require.Equal(t, want, [2]string{namespace, cluster}, address)
	}
	m := storetest.NewMemory()
	content := snapshots.ReadFile(t, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	require.NoError(t, m.Put(t.Context(), "here/a/etcd/s.db", storetest.Content(content)))
	items, err := (&Inventory{Bucket: m, Destinations: destinations()}).Find(t.Context())
	require.NoError(t, err)
	require.Len(t, items, 1)
	require.Equal(t, "3.6", items[0].EtcdVersion, "%+v", items[0])
	require.Contains(t, items[0].Problem, "manually")
}
