package opsrequest

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// An etcd in Git is scaled up, and then gets more memory, larger volumes, a larger quota and a patch version in one commit. Each member
// restarts once. A client of the Service etcd-voters never reaches a learner, and loses no acknowledged write.
func TestOneCommitRestartsEachMemberOnce(t *testing.T) {
	stage.Parallel(t, platform)
	values := harness.Quick(1)
	maps.Copy(values, map[string]any{"changes": "Automatic", "gitops": map[string]any{"enabled": true}, "storageClass": node.PinnedClass})
	values["version"] = "3.6.11"
	tenant := newTenant(t, "ops-commit", 1, values)
	t.Cleanup(func() { // it outlives its release
		cluster, err := tenant.Cluster(context.Background())
		require.NoError(t, err)
		require.NoError(t, tenant.Client.Delete(context.Background(), cluster))
	})
	stop := writeToVoters(t, tenant)
	values["replicas"] = 3
	commit(t, tenant, values, 2)

	restarts, err := harness.CountRestarts(t.Context(), tenant.Client, tenant.Namespace)
	require.NoError(t, err)
	maps.Copy(values, map[string]any{
		"resources": map[string]any{"memory": "700Mi"}, "size": "8Gi", "quotaBackendBytes": "5Gi", "version": "3.6.18",
	})
	history := commit(t, tenant, values, 3).Status.GitOps.Generations[0].Requests
	require.Equal(t, []int{1, 1, 1}, slices.Collect(maps.Values(restarts())))

	var order []string
	for _, listed := range history {
		r := &opsv1alpha1.EtcdOpsRequest{}
		r.Namespace = tenant.Namespace
		r.Name = listed.Name
		await(t, tenant, r, opsv1alpha1.Successful)
		order = append(order, fmt.Sprint(r.Spec.Type, " ", len(r.Status.Carries), " ", r.Status.CarriedBy == history[1].Name))
	}
	require.Equal(t, []string{"VolumeExpansion 0 false", "VerticalScaling 2 false", "Reconfigure 0 true", "UpdateVersion 0 true"}, order)
	for _, m := range membersOf(t, tenant) {
		require.Equal(t, "3.6.18 700Mi 8Gi 5368709120",
			fmt.Sprint(m.Status.Version, " ", m.Spec.Resources.Limits.Memory(), " ", &m.Spec.Storage.Size, " ", *m.Spec.Options.QuotaBackendBytes))
	}

	acknowledged, refused := stop()
	t.Logf("%d writes acknowledged; refused: %v", len(acknowledged), refused)
	require.NotContains(t, fmt.Sprint(refused), "learner")
	stored, err := harness.ReadKeys(t.Context(), stage.Login(t, tenant))
	require.NoError(t, err)
	require.NotEmpty(t, acknowledged)
	require.Subset(t, slices.Collect(maps.Keys(stored)), acknowledged)
}

// commit changes the values of a release in GitOps mode, and waits until that generation of the Etcd is rolled out.
func commit(t *testing.T, tenant *harness.Tenant, values map[string]any, generation int64) *gitopsv1alpha1.Etcd {
	t.Helper()
	require.NoError(t, tenant.SetValues(t.Context(), values))
	e := &gitopsv1alpha1.Etcd{}
	err := wait.PollUntilContextTimeout(t.Context(), harness.Poll, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := tenant.Client.Get(ctx, client.ObjectKey{Namespace: tenant.Namespace, Name: harness.ReleaseName}, e)
		return e.Status.ObservedGeneration >= generation && e.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Current, err
	})
	require.NoError(t, err, "%+v", e.Status)
	return e
}

// writeToVoters writes through the Service etcd-voters, with a new connection each time, so that it meets every member that the Service
// selects. The returned function stops it, and returns the acknowledged keys and how often each error occurred.
func writeToVoters(t *testing.T, tenant *harness.Tenant) func() ([]string, map[string]int) {
	t.Helper()
	config, _, err := kamaji.TLSFromDataStore(t.Context(), tenant.Client, tenant.Namespace, kamaji.RootUser)
	require.NoError(t, err)
	front := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", tenant.Front.Addr())
	})
	put := func(key string) error {
		c, err := clientv3.New(clientv3.Config{
			Endpoints: []string{"https://etcd-voters." + tenant.Namespace + ".svc:2379"}, TLS: config, Logger: zap.NewNop(),
			DialOptions: []grpc.DialOption{front},
		})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = c.Put(ctx, key, "v")
		return err
	}
	var acknowledged []string
	var writer sync.WaitGroup
	refused := map[string]int{}
	ctx, cancel := context.WithCancel(t.Context())
	writer.Go(func() {
		for i, tick := 0, time.Tick(50*time.Millisecond); ctx.Err() == nil; i++ {
			<-tick
			key := fmt.Sprint("/written/", i)
			if err := put(key); err != nil {
				refused[err.Error()]++
			} else {
				acknowledged = append(acknowledged, key)
			}
		}
	})
	return func() ([]string, map[string]int) {
		cancel()
		writer.Wait()
		return acknowledged, refused
	}
}
