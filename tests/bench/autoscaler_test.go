package bench

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// BenchmarkAutoscalers runs the controller on many GitOps etcds, first without and then with an autoscaler each. It compares the peak
// memory, and counts the API writes and the dry runs until each etcd has been checked twice.
// The goal is at most 30 MiB more for 1,000 autoscalers.
func BenchmarkAutoscalers(b *testing.B) {
	n := envInt(b, "BENCH_APPLICATIONS", 2_000)
	g := newLargePlatform(b, n, nil)
	g.Variables = []string{chartLimit}
	g.each(b, n, g.commit)
	c := g.start(b)
	awaitAll(b, g, &gitopsv1alpha1.EtcdList{}, n, gitopsv1alpha1.ReasonCurrent)
	awaitReconciles(b, c, "rollout", n)
	g.awaitProtections(b)
	g.awaitAssessments(b)
	c.Stop(time.Minute)

	atStart := g.countWrites(b)
	c = g.start(b)
	awaitReconciles(b, c, "gitops", n)
	awaitReconciles(b, c, "rollout", n)
	without := peak(b, c)
	ofStart := g.countWrites(b).minus(atStart)
	g.each(b, n, g.autoscale)
	awaitAll(b, g, &autoscalingv1alpha1.EtcdAutoscalerList{}, n, autoscalingv1alpha1.ReasonWatching)
	g.awaitAssessments(b)
	ofCreation := g.countWrites(b).minus(atStart).minus(ofStart)
	report(b, float64(ofCreation.protections), "creation-protection-writes", "none; an EtcdProtection shows its autoscaler")
	c.Stop(time.Minute)

	// One etcd answers for all. Each check is one request for its metrics, and so is each poll.
	address := "http://" + strings.TrimPrefix(g.resolve, "--etcd-resolve=*=")
	checks := func() int { return sum(b, address, `promhttp_metric_handler_requests_total\{code="200"\}`) }
	before := checks()
	atStart = g.countWrites(b)
	c = g.start(b)
	awaitReconciles(b, c, "gitops", n)
	awaitReconciles(b, c, "rollout", n)
	for polls := 1; checks()-before-polls < 2*n; polls++ {
		require.Less(b, polls, 900, "the etcds are not checked")
		time.Sleep(time.Second)
	}
	with := peak(b, c)
	report(b, without, "without-MiB", "none")
	report(b, with-without, "added-MiB", "at most 30 for 2,000")
	added := g.countWrites(b).minus(atStart).minus(ofStart)
	report(b, float64(ofStart.writes), "without-writes", "none")
	report(b, float64(added.writes), "added-writes", "0")
	report(b, float64(added.protections), "added-protection-writes", "none; part of added-writes")
	report(b, float64(added.dryRuns), "added-dry-runs", "none")
	c.Stop(time.Minute)
}

// writeCounts are numbers of requests. The writes include those of EtcdProtections, but no dry runs.
type writeCounts struct{ writes, protections, dryRuns int }

func (c writeCounts) minus(other writeCounts) writeCounts {
	return writeCounts{c.writes - other.writes, c.protections - other.protections, c.dryRuns - other.dryRuns}
}

// countWrites returns the requests of all clients so far, without the writes of Leases. It asks the API server, because a client's
// metrics do not show which requests are dry runs.
func (g *largePlatform) countWrites(b *testing.B) writeCounts {
	b.Helper()
	c, err := rest.HTTPClientFor(g.Config)
	require.NoError(b, err)
	const ofProtections = `apiserver_request_total\{.*dry_run="".*resource="etcdprotections".*verb="(?:POST|PATCH|DELETE)".*\}`
	_, writes := g.apiWrites(b)
	return writeCounts{
		writes:      writes,
		protections: sumWith(b, c, g.Config.Host, ofProtections),
		dryRuns:     sumWith(b, c, g.Config.Host, `apiserver_request_total\{.*dry_run="All".*\}`),
	}
}

// commit makes an application's fake cluster a running one, with an Etcd.
func (g *largePlatform) commit(ctx context.Context, i int) error {
	key := client.ObjectKey{Namespace: tenantOf(i), Name: nameOf(i)}
	cluster := &etcdv1alpha2.EtcdCluster{}
	for _, step := range []func() error{
		func() error { return g.Client.Get(ctx, key, cluster) },
		func() error {
			cluster.Spec.Replicas = new(int32(1))
			cluster.Spec.Resources = memberResources
			cluster.Spec.Storage.Size = resource.MustParse("4Gi")
			return g.Client.Update(ctx, cluster)
		},
		func() error { cluster.Status.ClusterID = "1"; return g.Client.Status().Update(ctx, cluster) },
		func() error {
			return g.Client.Create(ctx, &gitopsv1alpha1.Etcd{Spec: cluster.Spec,
				Namespace: key.Namespace, Name: key.Name, Annotations: map[string]string{opsv1alpha1.AnnotationAllowDowntime: "true"}})
		},
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// autoscale creates an application's autoscaler, with the metadata that Helm and Flux add.
func (g *largePlatform) autoscale(ctx context.Context, i int) error {
	a := &autoscalingv1alpha1.EtcdAutoscaler{
		Namespace: tenantOf(i), Name: nameOf(i),
		Labels: map[string]string{
			"app.kubernetes.io/name": "etcd", "app.kubernetes.io/instance": "etcd", "app.kubernetes.io/managed-by": "Helm",
			"helm.toolkit.fluxcd.io/name": "etcd", "helm.toolkit.fluxcd.io/namespace": tenantOf(i),
		},
		Annotations: map[string]string{"meta.helm.sh/release-name": "etcd", "meta.helm.sh/release-namespace": tenantOf(i)}}
	a.Spec.EtcdRef.Name = nameOf(i)
	a.Spec.Storage = &autoscalingv1alpha1.StorageSpec{MaxSize: resource.MustParse("20Gi")}
	a.Spec.Compute = &autoscalingv1alpha1.ComputeSpec{MaxMemory: resource.MustParse("4Gi")}
	return g.Client.Create(ctx, a)
}

// awaitAll waits until n objects of a kind are Ready with a reason.
func awaitAll(b *testing.B, g *largePlatform, list client.ObjectList, n int, reason string) {
	b.Helper()
	for end := time.Now().Add(15 * time.Minute); ; time.Sleep(time.Second + time.Duration(n)*2*time.Millisecond) {
		require.NoError(b, g.Client.List(b.Context(), list))
		items, err := meta.ExtractList(list)
		require.NoError(b, err)
		var done int
		var other *metav1.Condition
		for _, item := range items {
			var c *metav1.Condition
			switch o := item.(type) {
			case *gitopsv1alpha1.Etcd:
				c = meta.FindStatusCondition(o.Status.Conditions, "Ready")
			case *autoscalingv1alpha1.EtcdAutoscaler:
				c = meta.FindStatusCondition(o.Status.Conditions, "Ready")
			}
			if c != nil && c.Reason == reason {
				done++
			} else {
				other = c
			}
		}
		if done == n {
			return
		}
		require.True(b, time.Now().Before(end), "%d of %d are %s. Another has %v", done, n, reason, other)
	}
}

// awaitReconciles waits until one of the controller's reconcilers has run n times, and has nothing queued.
func awaitReconciles(b *testing.B, c *harness.Controller, name string, n int) {
	b.Helper()
	require.Eventually(b, func() bool {
		return sum(b, c.Metrics, `controller_runtime_reconcile_total\{controller="`+name+`".*\}`) >= n &&
			sum(b, c.Metrics, `workqueue_depth\{controller="`+name+`".*\}`) == 0
	}, 15*time.Minute, 2*time.Second)
}

// sum adds up the series of a process that match a pattern.
func sum(b *testing.B, url, series string) int {
	b.Helper()
	return sumWith(b, http.DefaultClient, url, series)
}

func sumWith(b *testing.B, c *http.Client, url, series string) (total int) {
	b.Helper()
	response, err := c.Get(url + "/metrics")
	require.NoError(b, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	for _, match := range regexp.MustCompile(`(?m)^`+series+` (\S+)$`).FindAllSubmatch(text, -1) {
		value, err := strconv.ParseFloat(string(match[1]), 64)
		require.NoError(b, err)
		total += int(value)
	}
	return total
}
