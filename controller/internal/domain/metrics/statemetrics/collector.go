// Package statemetrics exports the state of clusters, jobs, Plans, requests, GitOps Etcds and control planes as metrics. They
// are computed from the cache for each scrape, so they need no API calls, survive a restart, and disappear with their
// objects.
//
// The label for an etcd's name is "application", as in the backup metrics. Monitoring stacks use "cluster" for the
// Kubernetes cluster.
package statemetrics

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/metadata"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

const (
	// syncRetry is the polling interval for a kind that is not served yet.
	syncRetry = 10 * time.Second
	// readTimeout is Prometheus' default scrape timeout. A cache that has synced answers at once.
	readTimeout = 10 * time.Second
)

// leaderSince tells the alert rules whether a missing series means that its problem has ended. It is absent whenever
// the other metrics of this package cannot be exported.
var leaderSince = newDesc("leader_since_timestamp_seconds",
	"When this leader began to export the state of its objects.")

// Collector is a prometheus.Collector, and a manager.Runnable that registers it while the process is the leader.
type Collector struct {
	Cache    client.Reader
	Registry prometheus.Registerer
	// These fields say whether EtcdOpsRequests, GitOps Etcds, EtcdAutoscalers and EtcdProtections are served.
	Ops, GitOps, Autoscalers, Protections bool
	// RunsPlans reports whether this controller schedules Plans. Otherwise nothing updates their LastRun condition.
	RunsPlans bool
	// Kamaji reads TenantControlPlanes. It is nil if they are not served.
	Kamaji metadata.Interface

	controlPlanes toolscache.Store
	registeredAt  time.Time
}

// Start implements manager.Runnable. It registers the collector once the cache has synced, so that no scrape waits for
// that.
func (c *Collector) Start(ctx context.Context) error {
	if err := c.watchControlPlanes(ctx); err != nil {
		return err
	}
	synced := func(ctx context.Context) (bool, error) {
		_, err := c.read(ctx)
		return err == nil, nil // the readiness checks report missing kinds and permissions
	}
	const checkImmediately = true
	if wait.Interrupted(wait.PollUntilContextCancel(ctx, syncRetry, checkImmediately, synced)) {
		return nil
	}

	c.registeredAt = time.Now()
	if err := c.Registry.Register(c); err != nil {
		return fmt.Errorf("register the state metrics: %w", err)
	}
	<-ctx.Done()
	c.Registry.Unregister(c)
	return nil
}

// Describe implements prometheus.Collector.
func (*Collector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		clusterCreated, membersDesired, membersReady,
		requestCount, requestFailed, requestProposed, requestProgress,
		gitOpsStatus, scaledToZero, autoscalerShortage, protectionStatus, problem, unprotectedAllowed,
		lastFailedBackup, lastFailedRestore, planLastRunLost, leaderSince,
	} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector. A read error fails the scrape, because missing series would resolve alerts
// unnoticed.
func (c *Collector) Collect(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	o, err := c.read(ctx)
	if err != nil {
		metrics <- prometheus.NewInvalidMetric(clusterCreated, err)
		return
	}

	emit := func(d *prometheus.Desc, value int64, labels ...string) {
		m, err := prometheus.NewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
		if err != nil {
			m = prometheus.NewInvalidMetric(d, err)
		}
		metrics <- m
	}
	emit(leaderSince, c.registeredAt.Unix())
	o.collectClusters(emit)
	o.collectFailedBackups(emit)
	o.collectFailedRestores(emit)
	o.collectLostRuns(emit)
	o.collectRequests(emit)
	o.collectGitOps(emit)
	o.collectAutoscalers(emit)
	o.collectProtections(emit)
	o.collectOptOuts(emit)
	o.collectControlPlanes(emit)
}

// emitFunc adds one gauge to a scrape.
type emitFunc func(d *prometheus.Desc, value int64, labels ...string)

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("cozy_etcd_"+name, help, labels, nil)
}

// objects are the input of one scrape. They share their memory with the cache, and must not be modified.
type objects struct {
	clusters      unstructured.UnstructuredList
	namespaces    metav1.PartialObjectMetadataList
	plans         backupsv1alpha1.PlanList
	backupJobs    backupsv1alpha1.BackupJobList
	restores      backupsv1alpha1.RestoreJobList
	requests      opsv1alpha1.EtcdOpsRequestList
	etcds         gitopsv1alpha1.EtcdList
	autoscalers   autoscalingv1alpha1.EtcdAutoscalerList
	protections   protectionv1alpha1.EtcdProtectionList
	controlPlanes []any // of *metav1.PartialObjectMetadata
}

func (c *Collector) read(ctx context.Context) (*objects, error) {
	o := &objects{}
	o.clusters.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdClusterList"))
	o.namespaces.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NamespaceList"))
	if c.controlPlanes != nil {
		o.controlPlanes = c.controlPlanes.List()
	}

	wantedLists := map[client.ObjectList]bool{
		&o.clusters:    true,
		&o.namespaces:  true,
		&o.backupJobs:  true,
		&o.restores:    true,
		&o.requests:    c.Ops,
		&o.etcds:       c.GitOps,
		&o.autoscalers: c.Autoscalers,
		&o.protections: c.Protections,
		&o.plans:       c.RunsPlans,
	}
	for list, wanted := range wantedLists {
		if !wanted {
			continue
		}
		if err := c.Cache.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("read the cache for the state metrics: %w", err)
		}
	}
	return o, nil
}
