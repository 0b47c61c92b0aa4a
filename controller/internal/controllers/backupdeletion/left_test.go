package backupdeletion

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestAMarkedBackupThatIsDeletedBeforeItsSnapshotIsLogged(t *testing.T) {
	s := newFixture(t)
	lines := make(chan string, 10)
	logger := funcr.New(func(_, line string) {
		if strings.Contains(line, "stays in the bucket") && strings.Contains(line, s.namespace+"/") {
			lines <- line
		}
	}, funcr.Options{})
	mgr, err := ctrl.NewManager(platform.Env(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Logger: logger,
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	require.NoError(t, s.reconciler(s, nil).SetupWithManager(mgr, deps.Unguarded))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters

	inTime, unmarked, late := s.stored("in-time"), s.stored("unmarked"), s.stored("late")
	s.mark(inTime, manualMark)
	require.Eventually(t, func() bool { return s.gone(inTime) }, time.Minute, 50*time.Millisecond)

	// The test servers have no namespace controller, so the test deletes the namespace's Backups itself.
	namespace := &corev1.Namespace{}
	namespace.Name = s.namespace
	require.NoError(t, s.Delete(t.Context(), namespace))
	s.mark(late, manualMark)
	for _, b := range []*backupsv1alpha1.Backup{unmarked, late} {
		require.NoError(t, s.Delete(t.Context(), b))
	}

	select {
	case line := <-lines:
		require.Contains(t, line, s.namespace+"/late", "the Backups that were deleted earlier are not logged")
	case <-time.After(time.Minute):
		require.Fail(t, "nothing was logged")
	}
	require.Len(t, s.keys(s.namespace+"/etcd/late"), 2)
}
