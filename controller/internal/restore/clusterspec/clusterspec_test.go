package clusterspec

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestProgressDeadlineIsRaisedOnlyIfTooShort(t *testing.T) {
	for _, c := range []struct {
		captured any
		timeout  int64
		want     any
	}{
		{nil, 600, nil}, {nil, 601, int64(601)}, {int64(300), 600, int64(600)}, {int64(1800), 900, int64(1800)}, {int64(900), 900, int64(900)},
	} {
		r := &checkpoint.Checkpoint{TimeoutSeconds: c.timeout, Cluster: map[string]any{"spec": map[string]any{}}}
		if c.captured != nil {
			r.Cluster["spec"] = map[string]any{"progressDeadlineSeconds": c.captured}
		}
		u := Recreated(r)
		require.Equal(t, c.want, u.Object["spec"].(map[string]any)["progressDeadlineSeconds"], "%+v", c)
		require.Equal(t, c.want != nil && c.want != c.captured, DeadlineRaised(u, r), "%+v", c)
	}
}

func TestARecreatedClusterLacksTheLineageThatALossStarted(t *testing.T) {
	annotations := map[string]any{backupsv1alpha1.AnnotationLineage: "1a2b3c4d-previous"}
	cp := &checkpoint.Checkpoint{Cluster: map[string]any{"metadata": map[string]any{"annotations": annotations}}}
	require.NotContains(t, Recreated(cp).GetAnnotations(), backupsv1alpha1.AnnotationLineage)
}
