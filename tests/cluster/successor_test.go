package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// TestSuccessor replaces an etcd whose control plane has one API server. With Kamaji's default probes and
// leader election, its Pod may or may not be ready when etcd returns.
func TestSuccessor(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	quickKeys := chartValues{"privateKey": chartValues{"algorithm": "ECDSA", "size": 256}}
	tn := c.install(t, chartValues{"replicas": 1, "certificates": quickKeys})
	site := liveBench{controlPlane: tn.startControlPlaneWithProbes(controlPlaneName, lenientStartupProbe)}
	site.set("shop", "settings", "before")
	site.call("a quota of one Secret", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		quotas := core.ResourceQuotas("shop")
		wanted := countQuota("shop", corev1.ResourceSecrets, "1")
		createErr := created(quotas.Create(ctx, wanted, metav1.CreateOptions{}))
		quota, err := quotas.Get(ctx, wanted.Name, metav1.GetOptions{})
		if err != nil {
			return errors.Join(createErr, err)
		}
		return unless(len(quota.Status.Used) > 0, "it has no status")
	})
	backup := site.backUp()
	site.mustSucceed(backup)
	site.backup = backup.name
	site.useUpShopQuota()

	t.Run("starts-first", func(t *testing.T) {
		evicted, successorReady := site.in(t).replaceAndRestart()
		require.Equal(t, "Deployment", metav1.GetControllerOf(&evicted).Kind)
		require.True(t, successorReady)
	})
	t.Run("quota-full", func(t *testing.T) {
		b := site.in(t)
		b.awaitAPIServers(1)
		quota := countQuota(b.namespace, corev1.ResourcePods, "2") // the member and the API server
		require.NoError(t, b.Create(t.Context(), quota))
		eventually(t, "the quota to be full", func(ctx context.Context) error {
			err := b.Get(ctx, b.key(quota.Name), quota)
			return errors.Join(err, unless(quota.Status.Used.Pods().Value() == 2, "%v", quota.Status.Used))
		})
		evicted, _ := b.replaceAndRestart()
		require.Equal(t, "ReplicaSet", metav1.GetControllerOf(&evicted).Kind)
	})
}

func countQuota(namespace string, of corev1.ResourceName, count string) *corev1.ResourceQuota {
	return &corev1.ResourceQuota{
		Namespace: namespace, Name: string(of),
		Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{of: resource.MustParse(count)}},
	}
}

// useUpShopQuota tries only once, so that it notices an API server that remembers the quota from before a restore.
func (p controlPlane) useUpShopQuota() {
	clients, done, err := p.connect(p.t.Context())
	require.NoError(p.t, err)
	defer done()
	secret := &corev1.Secret{Name: "only"}
	_, err = clients.CoreV1().Secrets("shop").Create(p.t.Context(), secret, metav1.CreateOptions{})
	require.NoError(p.t, err)
}

// replaceAndRestart returns the old API server's Pod at its eviction, and whether another Pod was ready by then.
func (b liveBench) replaceAndRestart() (evicted corev1.Pod, successorReady bool) {
	b.awaitAPIServers(1)
	probe := b.startProbe(1)
	defer probe.stop()
	watcher, err := client.NewWithWatch(b.config, client.Options{Scheme: b.Scheme(), Mapper: b.RESTMapper()})
	require.NoError(b.t, err)
	changes, err := watcher.Watch(b.t.Context(), &corev1.PodList{}, client.InNamespace(b.namespace), apiServerLabels)
	require.NoError(b.t, err)
	defer changes.Stop()

	restore := b.restoreWith(restoreWrite{method: "Replace", late: true})
	b.mustSucceed(restore)
	ended := &backupsv1alpha1.RestoreJob{}
	require.NoError(b.t, b.Get(b.t.Context(), b.key(restore.name), ended))
	conditions := ended.Status.Conditions
	require.True(b.t, meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionConsumersRestarted), "%v", conditions)
	b.useUpShopQuota()
	probe.awaitWrite()
	from, to := probe.longestGap()
	b.t.Logf("the longest pause between writes was %s", formatSeconds(to.Sub(from)))

	for change := range changes.ResultChan() {
		pod, ok := change.Object.(*corev1.Pod)
		require.True(b.t, ok, "%v", change.Object)
		if pod.DeletionTimestamp != nil {
			return *pod, successorReady
		}
		if pod.CreationTimestamp.After(ended.CreationTimestamp.Time) {
			successorReady = ready(*pod)
		}
	}
	b.t.Fatal("the watch ended before the eviction")
	return evicted, false
}

// awaitAPIServers waits until the control plane has this many Pods, and all of them are ready.
func (p controlPlane) awaitAPIServers(want int) {
	eventually(p.t, fmt.Sprintf("%d API servers", want), func(ctx context.Context) error {
		pods, err := p.pods(ctx, client.MatchingLabels{"kamaji.clastix.io/name": p.name})
		unready := slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return !ready(pod) })
		return errors.Join(err, unless(len(pods) == want, "there are %d", len(pods)), unless(!unready, "one is not ready"))
	})
}
