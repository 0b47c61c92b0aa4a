package volumes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	ourapi "github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestOnlyASuccessfulReplaceOfItsClusterLetsAVolumeExpire(t *testing.T) {
	for name, c := range map[string]struct {
		prefix            string    // selects the method Live
		restored, running types.UID // the cluster that the last successful restore wrote, and the one that runs now
		failed, waiting   bool
		expires           bool
	}{
		"a Replace":                       {restored: "new", running: "new", expires: true},
		"an earlier Replace":              {restored: "old", running: "old"},
		"an API server does not start":    {restored: "new", running: "new", failed: true},
		"the job waits for an API server": {restored: "new", running: "new", waiting: true},
		"a rollback":                      {restored: "old", running: "new"},
		"a live restore":                  {prefix: "/a/", restored: "new", running: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			pv := &corev1.PersistentVolume{}
			pv.Name = "volume"
			pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "tenant", UID: "claim"}
			SetRetained(pv, "job", time.Now().Add(-time.Hour))
			SetHold(pv, "etcd", "old")

			cluster := etcdv1alpha2.WholeCluster()
			cluster.SetNamespace("tenant")
			cluster.SetName("etcd")
			cluster.SetUID(c.restored)
			cp := &checkpoint.Checkpoint{BackupUID: "backup", Outcome: &checkpoint.Outcome{Succeeded: true}}
			cp.Prefix = c.prefix
			cp.Job.Name = "restore"
			require.NoError(t, clusterspec.AddToHistory(cluster, cp, c.failed))
			cluster.SetUID(c.running)

			api := fake.NewClientBuilder().WithScheme(ourapi.NewScheme()).WithObjects(pv, cluster).Build()
			if c.waiting {
				job := &backupsv1alpha1.RestoreJob{}
				job.Namespace, job.Name = "tenant", "restore"
				require.NoError(t, api.Create(t.Context(), job))
			}
			s := &Sweeper{Client: api, Reader: deps.Uncached{Reader: api}, Now: time.Now}
			require.NoError(t, s.Sweep(t.Context()))

			require.NoError(t, api.Get(t.Context(), client.ObjectKeyFromObject(pv), pv))
			require.Equal(t, c.expires, pv.Labels[backupsv1alpha1.LabelKeptBy] == "")
		})
	}
}
