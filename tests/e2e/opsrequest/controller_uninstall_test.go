package opsrequest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Uninstalling the controller waits for the member that a request has restarted, and names it. The next controller restarts the others.
func TestUninstallWaitsForARestartingMember(t *testing.T) {
	controller := stage.Controller(t, platform)
	tenant := newTenant(t, "ops-leave", 3, harness.Quick(3))
	thaw := stage.Inject(t, tenant, etcdoperator.Plan{Frozen: true}) // the Pod is not recreated
	r := request(t, tenant, opsv1alpha1.Restart)
	inProgress := func() (names []string) {
		for _, m := range membersOf(t, tenant) {
			if m.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
				names = append(names, m.Name)
			}
		}
		return names
	}
	require.Eventually(t, func() bool { return len(inProgress()) == 1 }, time.Minute, harness.Poll)
	restarting := inProgress()[0]

	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer func() { _ = output.Close() }()
	text := func() string {
		all, err := os.ReadFile(output.Name())
		require.NoError(t, err)
		return string(all)
	}
	ended := make(chan error, 1)
	go func() { ended <- platform.HandBack(t.Context(), output) }()
	cancelUninstall := func() error {
		return platform.Client.DeleteAllOf(context.Background(), &batchv1.Job{}, client.InNamespace(harness.SystemNamespace))
	}
	t.Cleanup(func() { _ = cancelUninstall() })
	require.Eventually(t, func() bool { return len(text()) > 0 }, time.Minute, harness.Poll)
	require.Contains(t, text(), "waiting for EtcdMember ops-leave/"+restarting)
	require.Empty(t, ended)

	thaw()
	require.NoError(t, <-ended, text())
	require.Empty(t, inProgress())
	require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(r), r))
	require.Equal(t, "1/3", r.Status.Done, "%+v", r.Status)
	require.Equal(t, opsv1alpha1.ReasonControllerLeaves, meta.FindStatusCondition(r.Status.Conditions, "Ready").Reason)

	controller.Stop(10 * time.Second)
	require.NoError(t, cancelUninstall())
	stage.Controller(t, platform)
	await(t, tenant, r, opsv1alpha1.Successful)
	require.Equal(t, "3/3", r.Status.Done)
}
