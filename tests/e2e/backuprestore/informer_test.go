package backuprestore

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	listerscorev1 "k8s.io/client-go/listers/core/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	// convergeTimeout is how long an informer may take to see the restored set. Most of it is the API server's backoff before it reconnects
	// to etcd, which grows with the downtime.
	convergeTimeout = 2 * time.Minute
	// staleTimeout is how long the control cases wait before they consider an informer stale. Convergence takes 4 to 9 s on a busy machine.
	staleTimeout = 15 * time.Second
	// hangTimeout is how long the control cases wait for a watch at an old revision to be refused, which is normally immediate.
	hangTimeout  = 2 * time.Second
	testSelector = "test=informer"
)

// tenantAPI is a tenant API server with test objects, and an informer that keeps running across correct restores.
type tenantAPI struct {
	t      *testing.T
	tenant *harness.Tenant
	server *kube.Cluster
	client kubernetes.Interface
	maps   typedcorev1.ConfigMapInterface
	lister listerscorev1.ConfigMapLister
	want   map[string]string // what the backup has
}

// After a restore, clients of a real API server see exactly the restored objects. The snapshot has 200 objects. Before each restore, 200
// more are created and 50 are deleted, and the informer has observed that.
func TestInformersEndWithExactlyTheRestoredSet(t *testing.T) {
	stage.Parallel(t, platform)
	a := startTenantAPI(t, "informers")
	backup := a.backup()

	t.Run("without a restart of the API server", func(t *testing.T) {
		old := a.diverge(t)
		a.restore(t, "r1")
		a.requireRestored(t, old)
	})
	t.Run("with a restart of the API server", func(t *testing.T) {
		old := a.diverge(t)
		a.restore(t, "r2")
		require.NoError(t, a.server.RestartAPIServer(t.Context()))
		a.requireRestored(t, old)
	})
	// The control cases restore manually, because the controller refuses an incorrectly staged snapshot. This case shows that a manual
	// restore is equivalent, given a correct snapshot.
	t.Run("manual restore", func(t *testing.T) {
		old := a.diverge(t)
		a.restoreManually(t, bumpedAndCompacted(t, backup))
		a.requireRestored(t, old)
	})
	for _, control := range []struct {
		name string
		copy func(*testing.T, []byte) []byte
	}{
		{"control: without the compaction marker", bumpedOnly},
		{"control: without the bump", func(_ *testing.T, b []byte) []byte { return b }},
	} {
		t.Run(control.name, func(t *testing.T) {
			old := a.diverge(t)
			a.restoreManually(t, control.copy(t, backup))
			stale := a.difference(t, staleTimeout)
			refused := refusedWithin(t, hangTimeout, a.maps, old)
			require.NotEmpty(t, stale, "the informer must miss the restore, or the test shows nothing")
			require.False(t, refused, "a watch at revision %s must hang, or the test shows nothing", old)
			t.Logf("as expected, the informer is stale: %s", stale)
			// This informer never recovers: bookmarks gave it newer revisions, or it waits for a revision far in the future.
			require.NoError(t, a.server.RestartAPIServer(t.Context()))
			a.startInformer()
		})
	}
}

func startTenantAPI(t *testing.T, namespace string) *tenantAPI {
	t.Helper()
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, namespace, time.Hour, harness.Quick(1))
	a := &tenantAPI{t: t, tenant: tenant, want: map[string]string{}}
	var err error
	a.server, err = platform.TenantAPIServer(ctx, namespace, namespace, namespace)
	require.NoError(t, err)
	t.Cleanup(a.server.Stop)
	a.client, err = kubernetes.NewForConfig(a.server.Config)
	require.NoError(t, err)
	a.maps = a.client.CoreV1().ConfigMaps("default")
	a.startInformer()
	return a
}

// startInformer starts a new informer and waits for its cache to sync.
func (a *tenantAPI) startInformer() {
	ctx := a.t.Context()
	factory := informers.NewSharedInformerFactoryWithOptions(a.client, 0, informers.WithNamespace("default"),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = testSelector }))
	a.lister = factory.Core().V1().ConfigMaps().Lister()
	factory.Start(ctx.Done())
	a.t.Cleanup(factory.Shutdown)
	factory.WaitForCacheSync(ctx.Done())
}

// backup creates the initial objects and returns a snapshot of them.
func (a *tenantAPI) backup() []byte {
	a.t.Helper()
	a.create(a.t, "kept", 200)
	for i := range 200 {
		a.want[name("kept", i)] = "kept"
	}
	stage.Backup(a.t, a.tenant, "b1")
	return artifactsOf(a.t, a.tenant).good
}

func name(kind string, i int) string { return fmt.Sprintf("%s-%03d", kind, i) }

// inParallel calls do n times, at most eight at once.
func inParallel(n int, do func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}

func (a *tenantAPI) create(t *testing.T, kind string, n int) {
	t.Helper()
	key, value, _ := strings.Cut(testSelector, "=")
	require.NoError(t, inParallel(n, func(i int) error {
		o := &corev1.ConfigMap{
			Name: name(kind, i), Labels: map[string]string{key: value}, Data: map[string]string{"of": kind},
		}
		_, err := a.maps.Create(t.Context(), o, metav1.CreateOptions{})
		return err
	}))
}

// diverge changes the objects after the backup, waits until the informer has observed that, and returns the current resource version.
func (a *tenantAPI) diverge(t *testing.T) (old string) {
	t.Helper()
	require.Empty(t, a.difference(t, convergeTimeout), "the informer starts with the backup's objects")
	a.create(t, "later", 200)
	require.NoError(t, inParallel(50, func(i int) error { return a.maps.Delete(t.Context(), name("kept", i), metav1.DeleteOptions{}) }))
	require.Eventually(t, func() bool {
		objects := a.cached(t)
		return len(objects) == 350 && objects[name("later", 199)] == "later" && objects[name("kept", 49)] == ""
	}, convergeTimeout, 20*time.Millisecond, "the informer observes the writes")
	list, err := a.maps.List(t.Context(), metav1.ListOptions{LabelSelector: testSelector})
	require.NoError(t, err)
	require.Len(t, list.Items, 350)
	return list.ResourceVersion
}

func (a *tenantAPI) restore(t *testing.T, job string) {
	t.Helper()
	_, err := a.tenant.Restore(t.Context(), job, "b1", nil)
	require.NoError(t, err)
	_, err = a.tenant.AwaitRestore(t.Context(), job, 2*time.Minute)
	require.NoError(t, err)
}

// cached returns the informer's cache as a map from object name to data.
func (a *tenantAPI) cached(t *testing.T) map[string]string {
	t.Helper()
	all, err := a.lister.List(labels.Everything())
	require.NoError(t, err)
	return byName(all)
}

func byName(all []*corev1.ConfigMap) map[string]string {
	objects := make(map[string]string, len(all))
	for _, o := range all {
		objects[o.Name] = o.Data["of"]
	}
	return objects
}

// difference returns "" as soon as the informer's cache equals the backup, or the difference after the timeout.
func (a *tenantAPI) difference(t *testing.T, within time.Duration) (text string) {
	t.Helper()
	began := time.Now()
	for {
		objects := a.cached(t)
		if maps.Equal(objects, a.want) {
			t.Logf("the informer has the restored set after %s", time.Since(began).Round(time.Millisecond))
			return ""
		}
		if time.Since(began) > within {
			return harness.Keys(a.want).Diff(objects)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (a *tenantAPI) requireRestored(t *testing.T, old string) {
	t.Helper()
	require.Empty(t, a.difference(t, convergeTimeout))
	require.True(t, refusedWithin(t, convergeTimeout, a.maps, old), "a watch at revision %s hangs", old)
	list, err := a.maps.List(t.Context(), metav1.ListOptions{LabelSelector: testSelector})
	require.NoError(t, err)
	var live []*corev1.ConfigMap
	for i := range list.Items {
		live = append(live, &list.Items[i])
	}
	require.Equal(t, a.want, byName(live), "etcd has the same objects")
}

// refusedWithin reports whether a watch at an old revision is refused, as opened by a client that was disconnected during the restore.
func refusedWithin(t *testing.T, limit time.Duration, maps typedcorev1.ConfigMapInterface, revision string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	w, err := maps.Watch(ctx, metav1.ListOptions{LabelSelector: testSelector, ResourceVersion: revision})
	if err != nil {
		require.True(t, tooOld(err), "%v", err)
		return true
	}
	defer w.Stop()
	select {
	case e, open := <-w.ResultChan():
		return open && e.Type == watch.Error && tooOld(apierrors.FromObject(e.Object))
	case <-ctx.Done():
		return false
	}
}

func tooOld(err error) bool { return apierrors.IsResourceExpired(err) || apierrors.IsGone(err) }
