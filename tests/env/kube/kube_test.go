package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

func bin(t *testing.T) string {
	servers.Need(t)
	return servers.Dir()
}

func TestControlPlaneServesAndStops(t *testing.T) {
	began := time.Now()
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Bin: bin(t), Audit: true})
	require.NoError(t, err)
	t.Cleanup(c.Stop)
	t.Logf("the API server is ready after %s", time.Since(began).Round(time.Millisecond))
	began = time.Now()
	require.NoError(t, c.StartControllers(t.Context()))
	t.Logf("the garbage collector works %s later", time.Since(began).Round(time.Millisecond))

	client, err := kubernetes.NewForConfig(c.Config)
	require.NoError(t, err)
	ns := &corev1.Namespace{Name: "tenant"}
	_, err = client.CoreV1().Namespaces().Create(t.Context(), ns, metav1.CreateOptions{})
	require.NoError(t, err)
	require.NoError(t, client.CoreV1().Namespaces().Delete(t.Context(), "tenant", metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		_, err := client.CoreV1().Namespaces().Get(t.Context(), "tenant", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, time.Minute, 50*time.Millisecond, "a deleted namespace is removed")
	requirePlantsInOrder(t, c, client)
	log, err := os.ReadFile(c.AuditLog)
	require.NoError(t, err)
	require.Contains(t, string(log), `"/api/v1/namespaces/tenant"`)

	c.Stop()
	_, err = client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})
	require.ErrorContains(t, err, "refused")
}

// requirePlantsInOrder plants a chain of owners. Each object must get a later revision than its owner.
func requirePlantsInOrder(t *testing.T, c *Cluster, client kubernetes.Interface) {
	t.Helper()
	const count = 20
	objects := map[string]json.RawMessage{}
	owners := ""
	for i := range count {
		objects[fmt.Sprint("configmaps/default/", i)] = fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"ConfigMap",`+
				`"metadata":{"namespace":"default","name":"%d","uid":"%[1]d","ownerReferences":[%s]}}`,
			i, owners)
		owners = fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","name":"%d","uid":"%[1]d"}`, i)
	}
	require.NoError(t, c.Plant(t.Context(), objects))
	revisions := make([]int, count)
	for i := range revisions {
		o, err := client.CoreV1().ConfigMaps("default").Get(t.Context(), strconv.Itoa(i), metav1.GetOptions{})
		require.NoError(t, err)
		revisions[i], err = strconv.Atoi(o.ResourceVersion)
		require.NoError(t, err)
	}
	require.IsIncreasing(t, revisions)
}

func TestCancelledStartLeavesNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Start(ctx, Options{Dir: t.TempDir(), Bin: bin(t)})
	require.ErrorContains(t, err, "kube-etcd")
}
