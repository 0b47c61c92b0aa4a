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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// fakeRestores reports a fixed reason why no restore can begin.
type fakeRestores struct {
	handler.Restores
	blocked string
}

func (f fakeRestores) Blocked(context.Context) string { return f.blocked }

func startedRequest(t *testing.T, blocked string) *handler.Context {
	t.Helper()
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(controlPlane("kube", 2, "")).Build()
	h := &handler.Context{
		Common: depstest.New(objects, nil, nil), Restores: fakeRestores{blocked: blocked},
		Request: &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "move", UID: "0123456789"},
		Now:     time.Now(), Timeout: time.Minute,
	}
	h.Request.Status.StartedAt = &metav1.Time{Time: h.Now}
	p, err := h.Scaler().Get(t.Context(), "a/kube")
	require.NoError(t, err)
	h.ControlPlanes = []*kamaji.ControlPlane{p}
	return h
}

func restoreJobs(t *testing.T, c client.Reader) []backupsv1alpha1.RestoreJob {
	t.Helper()
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, c.List(t.Context(), jobs))
	return jobs.Items
}

func TestNothingIsStoppedOrCreatedWhileTheBuiltInDriverCouldTakeTheRestore(t *testing.T) {
	h := startedRequest(t, "the built-in driver is alive")
	require.ErrorContains(t, specChange{}.takeStep(t.Context(), h), "the built-in driver is alive")
	p, err := h.Scaler().Get(t.Context(), "a/kube")
	require.NoError(t, err)
	require.True(t, p.Observed.WantsServers)

	require.Equal(t, fault.Waiting, fault.ClassOf(createRestoreJob(t.Context(), h, map[string]any{})))
	h.Now = h.Now.Add(h.Timeout)
	require.Equal(t, fault.Terminal, fault.ClassOf(createRestoreJob(t.Context(), h, map[string]any{})))
	require.Empty(t, restoreJobs(t, h.Uncached))
}

func TestTheRestoreJobOfARequestIsNotHeldBackByAnUninstall(t *testing.T) {
	h := startedRequest(t, "")
	require.NoError(t, createRestoreJob(t.Context(), h, map[string]any{}))
	require.Equal(t, cozystack.ThisController, cozystack.RestoreJobOwner(&restoreJobs(t, h.Uncached)[0]))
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
