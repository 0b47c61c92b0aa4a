package backupmirror

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestDestinationsThatOthersWriteAreRefused(t *testing.T) {
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	mirrorAt := func(name, endpoint, bucket string) *mirrorv1alpha1.BackupMirror {
		return &mirrorv1alpha1.BackupMirror{Name: name, Spec: mirrorv1alpha1.BackupMirrorSpec{
			Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
				Endpoint: endpoint, Bucket: bucket, Key: "copies", CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: "s"},
			}},
			Encryption: mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(key.Recipient().String())}},
		}}
	}
	strategy := &strategyv1alpha1.Etcd{Name: "s3"}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: "https://S3.example.com:443/", Bucket: "{{ .Parameters.bucket }}", Key: "{{ .Application.metadata.namespace }}/",
	}
	strategy.Spec.Template.Destination.S3.CredentialsSecretRef.Name = "s"
	class := &backupsv1alpha1.BackupClass{Name: "gold"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{
		{StrategyRef: backupstrategy.StrategyRef("another"), Parameters: map[string]string{"bucket": "free"}},
		{StrategyRef: backupstrategy.StrategyRef("s3"), Parameters: map[string]string{"bucket": "primary"}},
	}
	secret := &corev1.Secret{Namespace: "system", Name: "s", Data: map[string][]byte{
		"AWS_ACCESS_KEY_ID": []byte("the-key"), "AWS_SECRET_ACCESS_KEY": []byte("the-secret"),
	}}
	const store = "https://s3.example.com"
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(strategy, class, secret, mirrorAt("first", store, "taken")).Build()
	r := &Reconciler{Client: fakeAPI, Opener: mirroring.Opener{Reader: deps.Uncached{Reader: fakeAPI}, Namespace: "system"}}
	for _, c := range []struct{ endpoint, bucket, want string }{
		{store, "primary", `bucket is "primary", which BackupClass "gold" uses too`},
		{store, "taken", `BackupMirror "first" already writes`},
		{store, "free", ""},
		{"https://offsite.example.com", "primary", ""},
	} {
		m := mirrorAt("second", c.endpoint, c.bucket)
		if _, err := r.open(t.Context(), m); c.want == "" {
			require.NoError(t, err, c)
		} else {
			require.ErrorContains(t, err, c.want)
			require.Equal(t, mirrorv1alpha1.ReasonMirrorInvalid, fault.ReasonOf(err, ""))
		}
		m.Spec.ReadOnly = true
		_, err := r.open(t.Context(), m)
		require.NoError(t, err, "a read-only mirror writes nothing")
	}
}
