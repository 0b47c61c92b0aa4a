package opsrequest

import (
	"testing"

	"github.com/stretchr/testify/require"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAMigrationWaitsOutsideTheQueueForCozystacksRestore(t *testing.T) {
	f := newFakeCluster(t, 1)
	strategy := &strategyv1alpha1.Etcd{Name: "s3"}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: "https://s3.example", Bucket: "backups", Key: "{{ .Application.metadata.namespace }}/",
		CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "creds"},
	}
	class := &backupsv1alpha1.BackupClass{Name: "etcd-s3"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}, StrategyRef: backupstrategy.StrategyRef("s3"),
	}}
	classes := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(strategy, class).Build()
	f.controller.Locations = location.Resolver{Client: classes, Reader: deps.Uncached{Reader: f.store}}
	f.must(f.store.Create(t.Context(), &storagev1.StorageClass{Name: "other"}))

	store := &kamajiv1alpha1.DataStore{Name: "store"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd." + tenant + ".svc:2379"}
	f.must(f.store.Create(t.Context(), store))
	controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "kubernetes-prod"}
	controlPlane.Spec.DataStore = store.Name
	f.must(f.store.Create(t.Context(), controlPlane))
	backup := builder.Backup("child", "b").Of("Kubernetes", "prod").WithStrategy("s").Build()
	backup.Spec.StrategyRef.Kind = "Kubernetes"
	f.must(f.store.Create(t.Context(), backup))
	other := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "other"}
	other.Spec.BackupRef.Name = backup.Name
	other.Status.StartedAt = new(metav1.NewTime(noon))
	f.must(f.store.Create(t.Context(), other))

	f.request("r", opsv1alpha1.StorageMigration, func(s *opsv1alpha1.EtcdOpsRequestSpec) {
		s.BackupClassName = class.Name
		s.Confirm = tenant + "/etcd"
		s.StorageMigration = &opsv1alpha1.StorageMigrationSpec{StorageClassName: "other"}
	})
	request := &opsv1alpha1.EtcdOpsRequest{}
	f.must(f.store.Get(t.Context(), requestKey, request))

	state, _, err := f.controller.observe(t.Context(), request)

	require.NoError(t, err)
	d := Table.Decide(state)
	require.Equal(t, backupsv1alpha1.ReasonWaitingForCozystackRestore, d.Reason, d.Message)
	require.True(t, d.Detail.stalled, "a stalled request is not in the queue")
}
