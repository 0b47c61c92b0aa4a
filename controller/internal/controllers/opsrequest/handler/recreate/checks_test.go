package recreate

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// fakeRestores reports a fixed reason why no restore can begin.
type fakeRestores struct {
	handler.Restores
	blocked string
}

func (f fakeRestores) Blocked(context.Context) string { return f.blocked }

func startedRequest(t *testing.T, blocked string) *handler.Context {
	t.Helper()
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plane("kube", 2, "")).Build()
	w := &handler.Context{
		Dependencies: handler.Dependencies{Client: objects, Reader: objects, Restores: fakeRestores{blocked: blocked}},
		Request:      &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "move", UID: "0123456789"}},
		Now:          time.Now(), Patience: time.Minute,
	}
	w.Request.Status.StartedAt = &metav1.Time{Time: w.Now}
	p, err := w.Keeper().Look(t.Context(), "a/kube")
	require.NoError(t, err)
	w.Planes = []*kamaji.Plane{p}
	return w
}

func restoreJobs(t *testing.T, c client.Reader) []backupsv1alpha1.RestoreJob {
	t.Helper()
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, c.List(t.Context(), jobs))
	return jobs.Items
}

func TestNothingIsStoppedOrCreatedWhileTheBuiltInDriverCouldTakeTheRestore(t *testing.T) {
	w := startedRequest(t, "the built-in driver is alive")
	require.ErrorContains(t, Change{}.do(t.Context(), w), "the built-in driver is alive")
	p, err := w.Keeper().Look(t.Context(), "a/kube")
	require.NoError(t, err)
	require.True(t, p.Seen.Wanted)

	require.Equal(t, fault.Waiting, fault.ClassOf(leave(t.Context(), w, map[string]any{})))
	w.Now = w.Now.Add(w.Patience)
	require.Equal(t, fault.Terminal, fault.ClassOf(leave(t.Context(), w, map[string]any{})))
	require.Empty(t, restoreJobs(t, w.Reader))
}

func TestTheRestoreJobOfARequestIsNotHeldBackByAnUninstall(t *testing.T) {
	w := startedRequest(t, "")
	require.NoError(t, leave(t.Context(), w, map[string]any{}))
	require.Equal(t, cozystack.Us, cozystack.RestoreJobBy(&restoreJobs(t, w.Reader)[0]))
}

func TestTheWaitForScratchSpaceEndsWhileControlPlanesAreDown(t *testing.T) {
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	ctx, stop := limitScratchWait(t.Context(), time.Millisecond)
	defer stop()
	other, err := folder.Open(ctx, 1)
	require.NoError(t, err)
	_, err = folder.Open(ctx, 1)
	require.Error(t, err)
	require.Equal(t, fault.Terminal, fault.ClassOf(context.Cause(ctx)))
	require.NoError(t, other.Close())
}
