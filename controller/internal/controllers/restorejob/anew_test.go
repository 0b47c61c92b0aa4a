package restorejob

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// writers is a double of etcd that tells when somebody wrote last.
type writers struct{ at int64 }

func (g *rig) DialHistory(etcd.Target) (etcd.History, error) { return g.writers, nil }
func (writers) Close() error                                 { return nil }
func (w writers) WrittenSince(_ context.Context, since etcd.Baseline) (int64, error) {
	if since.UnleasedKeys == nil {
		return 0, etcd.ErrCompacted
	}
	if w.at > since.Revision {
		return w.at, nil
	}
	return 0, nil
}

// A restore brings what nobody can change on a cluster, and deletes none that somebody has written to.
func TestARestoreOntoOtherVolumes(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int64{"nobody writes": 900, "somebody writes": 901} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t)
			g.writers.at = at
			g.storageClass(g.ns)
			job := newJob("again")
			job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"unwritten":true,"storageClassName":"` + g.ns + `","storageSize":"3Gi"}`)}
			backup := newBackup()
			g.create(backup, job)
			require.NoError(t, g.admin.Create(t.Context(), chartCluster(g.ns, true)))
			g.ops.up()
			before := g.cluster()
			job = g.finish("again")
			storage, _, err := unstructured.NestedMap(g.cluster().Object, "spec", "storage")
			require.NoError(t, err)
			if at > 900 {
				require.Equal(t, "False/"+backupsv1alpha1.ReasonWrittenSince, condition(job, "Ready"), job.Status.Message)
				require.Equal(t, before.GetUID(), g.cluster().GetUID())
				return
			}
			require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
			require.Equal(t, lineage.OfBackup(backup, before), lineage.OfCluster(g.cluster()))
			require.Equal(t, []any{g.ns, "3Gi"}, []any{storage["storageClassName"], storage["size"]})
		})
	}
}
