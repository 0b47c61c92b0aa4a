package staging

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeSafetyStore has one object.
type fakeSafetyStore struct {
	Artifacts
	removed bool
}

func (*fakeSafetyStore) CheckExists(context.Context, string, location.Source, snapshotinfo.StagedSnapshot) error {
	return nil
}

func (s *fakeSafetyStore) Remove(context.Context, string, location.Source) error {
	s.removed = true
	return nil
}

func TestASafetySnapshotWithoutABackupOutlivesItsCluster(t *testing.T) {
	for name, c := range map[string]struct {
		clusterUID  types.UID
		wantRemoved bool
	}{
		"the cluster remains":       {clusterUID: "same", wantRemoved: true},
		"the cluster was recreated": {clusterUID: "other"},
		"the cluster was deleted":   {},
	} {
		t.Run(name, func(t *testing.T) {
			namespace := &corev1.Namespace{Name: "a"}
			builder := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(namespace)
			if c.clusterUID != "" {
				cluster := etcdv1alpha2.WholeCluster()
				cluster.SetNamespace("a")
				cluster.SetName("etcd")
				cluster.SetUID(c.clusterUID)
				builder.WithObjects(cluster)
			}
			bucket := &fakeSafetyStore{}
			recorder := events.NewFakeRecorder(1)
			cleaner := &Cleaner{Reader: deps.Uncached{Reader: builder.Build()}, Artifacts: bucket, Events: recorder}

			cp := &checkpoint.Checkpoint{Job: checkpoint.Job{Namespace: "a", Name: "again"}, Application: "etcd"}
			cp.Safety = &checkpoint.SafetySnapshot{ClusterUID: "same"}
			cp.Safety.Source.Bucket = "primary"
			cp.Safety.Source.Key = "a/safety.db"
			require.NoError(t, cleaner.Delete(t.Context(), cp, cp.Safety.Source.Key))

			require.Equal(t, c.wantRemoved, bucket.removed)
			if !c.wantRemoved {
				require.Len(t, recorder.Events, 1)
				require.Contains(t, <-recorder.Events, "s3://primary/a/safety.db")
			}
		})
	}
}
