package restorejob

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestReplaceRestoreOfThePreviousReleaseIsFinished(t *testing.T) {
	t.Parallel()
	for point, reason := range map[string]string{
		"replace-verified": "True/Succeeded", "replace-deleting": "True/Succeeded", "replace-recreated": "True/Succeeded",
		"replace-invalid-size": "False/OptionsInvalid",
	} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			g := takeOverFrom(t, "f25a9c6", point)
			job := g.finish("again")
			require.Equal(t, reason, condition(job, "Ready"), job.Status.Message)
			require.Empty(t, g.records())
			require.Empty(t, g.holder())
			g.vacate()
		})
	}
}

func TestLiveRestoreOfThePreviousReleaseIsFinished(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"live-verified", "live-writing", "live-written"} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			g := takeOverFrom(t, "f25a9c6", point)
			k := g.dataStore()
			// No Kamaji runs here that would scale the Deployment down.
			deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: g.ns, Name: "kube"}}
			require.NoError(t, g.admin.Patch(t.Context(), deployment, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))))
			keys := &keysOf{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data")), wrote: func() {}}
			keys.fill(t, "good")
			keys.snapshot = snapshots.Of(t, keys.Server)
			if point != "live-written" {
				keys.fill(t, "bad")
			}
			g.writeBacks = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}

			g.when("again", backupsv1alpha1.ReasonWaking)
			g.late = 10 * time.Minute // no API server starts here
			job := g.finish("again")
			require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
			require.Equal(t, 300, keys.count(t, "good"))
			require.Equal(t, int32(2), *k.read(g.ns).Spec.ControlPlane.Deployment.Replicas)
			g.vacate()
		})
	}
}
