package mirroring

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestKeysInABucketThatTenantsWriteAreNotTrusted(t *testing.T) {
	const endpoint = "https://s3.example.com"
	strategy := &strategyv1alpha1.Etcd{Name: "s3"}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: endpoint, Bucket: "primary", Key: "{{ .Application.metadata.namespace }}/",
		CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "s"},
	}
	class := &backupsv1alpha1.BackupClass{Name: "gold"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{StrategyRef: backupstrategy.StrategyRef("s3")}}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(strategy, class).Build()
	m := &Mirror{Bucket: mirror.Bucket{Store: storetest.NewMemory()}, opener: Opener{Reader: deps.Uncached{Reader: fakeAPI}, Namespace: "system"}}
	require.NoError(t, m.Bucket.WriteKeys(t.Context(), changelogtest.Signer().Keys(), store.Lock{}, time.Now()))
	for bucket, want := range map[string]int{"offsite": 1, "primary": 0} {
		m.Destination = backupstrategy.Destination{Endpoint: endpoint, Bucket: bucket}
		keys, err := m.SigningKeys(t.Context())
		require.NoError(t, err)
		require.Len(t, keys, want, bucket)
	}
}
