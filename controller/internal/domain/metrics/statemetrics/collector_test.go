package statemetrics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

func at(seconds int64) *metav1.Time { return new(metav1.Unix(seconds, 0)) }

func named(name string, created int64) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "a", Name: name, UID: types.UID(name), CreationTimestamp: *at(created)}
}

func cluster(conditions ...metav1.Condition) *etcdv1alpha2.EtcdCluster {
	c := &etcdv1alpha2.EtcdCluster{ObjectMeta: named("etcd", 5)}
	c.Spec.Replicas = new(int32(3))
	c.Status.ReadyMembers = 2
	c.Status.Conditions = conditions
	return c
}

// notCurrent returns a cluster whose members have differed from generation 2 of its spec since the given time.
func notCurrent(since int64, reason string) *etcdv1alpha2.EtcdCluster {
	return cluster(metav1.Condition{Type: "Available", Status: metav1.ConditionTrue}, metav1.Condition{
		Type: "MembersCurrent", Status: metav1.ConditionFalse, LastTransitionTime: *at(since), Reason: reason, ObservedGeneration: 2,
	})
}

func blocking(r *opsv1alpha1.EtcdOpsRequest) { r.Status.BlocksGeneration = 2 }

// upgrade returns a request that, as far as its phase says, started a second after its creation and ended a second later.
func upgrade(name string, created int64, phase opsv1alpha1.Phase, edits ...func(*request)) *request {
	r := &request{ObjectMeta: named(name, created)}
	r.Spec.ClusterRef.Name = "etcd"
	r.Spec.Type = opsv1alpha1.UpdateVersion
	r.Status.Phase = phase
	if phase == opsv1alpha1.Progressing || phase == opsv1alpha1.Successful || phase == opsv1alpha1.Failed {
		r.Status.StartedAt = at(created + 1)
	}
	if phase.Terminal() {
		r.Status.CompletedAt = at(created + 2)
		r.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: "Why"}}
	}
	for _, edit := range edits {
		edit(r)
	}
	return r
}

func owned(r *request) {
	r.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(cluster(), etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))}
}

func forEdit(r *request) {
	owned(r)
	r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
}

func restart(r *request) { r.Spec.Type = opsv1alpha1.Restart }

// scrape returns the series of one metric as "LABEL-VALUES VALUE", with the labels in the order of their names.
func scrape(t *testing.T, metric string, objects ...client.Object) (series []string) {
	t.Helper()
	fakeCache := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
	registry := prometheus.NewPedanticRegistry()
	controlPlanes := toolscache.NewStore(toolscache.MetaNamespaceKeyFunc)
	for _, o := range objects {
		if p, ok := o.(*kamajiv1alpha1.TenantControlPlane); ok {
			require.NoError(t, controlPlanes.Add(&metav1.PartialObjectMetadata{ObjectMeta: p.ObjectMeta}))
		}
	}
	collector := &Collector{
		Cache:         fakeCache,
		Ops:           true,
		GitOps:        true,
		Autoscalers:   true,
		Protections:   true,
		RunsPlans:     true,
		controlPlanes: controlPlanes,
	}
	require.NoError(t, registry.Register(collector))
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.Metric {
			var values []string
			for _, label := range m.Label {
				values = append(values, label.GetValue())
			}
			if family.GetName() == "cozy_etcd_"+metric {
				series = append(series, fmt.Sprint(strings.Join(values, ","), " ", m.Gauge.GetValue()))
			}
		}
	}
	return series
}

func TestProtections(t *testing.T) {
	p := &protectionv1alpha1.EtcdProtection{ObjectMeta: named("etcd", 5)}
	declared := &protectionv1alpha1.EtcdProtection{}
	declared.ObjectMeta = named("declared", 5)
	p.Status.Health = protectionv1alpha1.ControlPlaneDown
	p.Status.Protection = protectionv1alpha1.Protected
	down := protectionv1alpha1.Problem{Area: protectionv1alpha1.AreaService, Reason: "ControlPlaneDown"}
	p.Status.Attention = []protectionv1alpha1.Problem{down, down}
	assert.Equal(t, []string{"etcd,ControlPlaneDown,a,Protected 1"}, scrape(t, "protection_status", p, declared))
	assert.Equal(t, []string{"etcd,Service,a,ControlPlaneDown,false 1"}, scrape(t, "problem", p, declared))
}

func TestOptOuts(t *testing.T) {
	optedOut := &corev1.Namespace{Name: "a", Annotations: map[string]string{"cozy-etcd.io/allow-unprotected": "true"}}
	assert.Equal(t, []string{"a 1"}, scrape(t, "unprotected_allowed", optedOut, &corev1.Namespace{Name: "b"}))
}

func TestClusters(t *testing.T) {
	deleted := cluster()
	deleted.Name = "deleted"
	deleted.DeletionTimestamp = at(9)
	deleted.Finalizers = []string{"example.com/wait"}
	assert.Equal(t, []string{"etcd,a 5"}, scrape(t, "cluster_created_timestamp_seconds", cluster(), deleted))
	assert.Equal(t, []string{"etcd,a 3"}, scrape(t, "cluster_members_desired", cluster(), deleted))
	assert.Equal(t, []string{"etcd,a 2"}, scrape(t, "cluster_members_ready", cluster(), deleted))
}

func TestAFailureIsReportedUntilItIsResolved(t *testing.T) {
	const failed, denied, successful = opsv1alpha1.Failed, opsv1alpha1.Denied, opsv1alpha1.Successful
	current := cluster(metav1.Condition{Type: "MembersCurrent", Status: metav1.ConditionTrue})
	type objects = []client.Object
	for name, c := range map[string]struct {
		objects  objects
		reported bool
	}{
		"an edit":                       {objects{notCurrent(10, ""), upgrade("up", 10, failed, forEdit)}, true},
		"a denied edit":                 {objects{notCurrent(13, "Denied"), upgrade("up", 10, denied, forEdit, blocking)}, true},
		"a reverted edit":               {objects{current, upgrade("up", 10, failed, forEdit)}, false},
		"a later, unrelated problem":    {objects{notCurrent(50, "WaitingForMember"), upgrade("up", 10, failed, forEdit)}, false},
		"the changes policy is now Off": {objects{cluster(), upgrade("up", 10, failed, forEdit)}, false},
		"a corrected edit": {
			objects{notCurrent(10, ""), upgrade("up", 10, failed, forEdit), upgrade("next", 20, opsv1alpha1.Progressing, forEdit)}, false,
		},
		"the same edit again": {
			objects{notCurrent(50, "Failed"), upgrade("up", 10, failed, forEdit, blocking), upgrade("next", 20, successful, forEdit)}, true,
		},
		"a user's request":              {objects{current, upgrade("up", 10, failed)}, true},
		"a user's denied request":       {objects{current, upgrade("up", 10, denied)}, false},
		"a denied scheduled request":    {objects{current, upgrade("up", 10, denied, owned)}, true},
		"a successful retry":            {objects{current, upgrade("up", 10, failed), upgrade("next", 20, successful)}, false},
		"a denied retry":                {objects{current, upgrade("up", 10, failed), upgrade("next", 20, denied)}, true},
		"a failed retry":                {objects{current, upgrade("first", 1, failed), upgrade("up", 10, failed)}, true},
		"an earlier success":            {objects{current, upgrade("up", 10, failed), upgrade("was", 1, successful)}, true},
		"a success of another type":     {objects{current, upgrade("up", 10, failed), upgrade("next", 20, successful, restart)}, true},
		"a request that lost a cluster": {objects{upgrade("up", 10, failed)}, true},
	} {
		var want []string
		if c.reported {
			want = []string{"etcd,a,Why,up,UpdateVersion 1"}
		}
		assert.Equal(t, want, scrape(t, "opsrequest_failed", c.objects...), name)
	}
}

func TestUnfinishedRequests(t *testing.T) {
	all := []client.Object{
		cluster(), upgrade("done", 1, opsv1alpha1.Successful), upgrade("denied", 2, opsv1alpha1.Denied, forEdit),
		upgrade("proposed", 10, opsv1alpha1.Proposed, forEdit), upgrade("queued", 20, "", restart),
		upgrade("running", 30, opsv1alpha1.Progressing, func(r *request) {
			r.Status.Members = []opsv1alpha1.MemberStatus{{Name: "0", Current: true, Since: at(40)}, {Name: "1", Since: at(50)}}
		}),
	}
	assert.Equal(t, []string{"etcd,a,proposed,UpdateVersion 10"}, scrape(t, "opsrequest_proposed_timestamp_seconds", all...))
	assert.Equal(t, []string{"etcd,a,queued,Restart 20", "etcd,a,running,UpdateVersion 40"},
		scrape(t, "opsrequest_progress_timestamp_seconds", all...))
}

// A tenant must not be able to flood Prometheus.
func TestSeriesDoNotGrowWithRequests(t *testing.T) {
	all := []client.Object{cluster()}
	for i := range int64(20) {
		all = append(all, upgrade(fmt.Sprint("queued-", i), 10+i, opsv1alpha1.Pending),
			upgrade(fmt.Sprint("failed-", i), 10+i, opsv1alpha1.Failed),
			upgrade(fmt.Sprint("stray-", i), 1, "", func(r *request) { r.Spec.ClusterRef.Name = r.Name }))
	}
	assert.Equal(t, []string{"etcd,a,Failed 20", "etcd,a,Pending 20"}, scrape(t, "opsrequests", all...))
	assert.Equal(t, []string{"etcd,a,queued-0,UpdateVersion 10"}, scrape(t, "opsrequest_progress_timestamp_seconds", all...))
	assert.Equal(t, []string{"etcd,a,Why,failed-19,UpdateVersion 1"}, scrape(t, "opsrequest_failed", all...))
}

func TestGitOpsStatusIsThatOfTheCurrentCommit(t *testing.T) {
	e := &gitopsv1alpha1.Etcd{ObjectMeta: named("etcd", 1)}
	assert.Equal(t, []string{"etcd,a,,Pending 1"}, scrape(t, "gitops_status", e.DeepCopy()))
	e.Generation = 2
	e.Status.ObservedGeneration = 2
	e.Status.GitOps.ChangeRequestStatus = gitopsv1alpha1.Failed
	e.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: "SpecRefused"}}
	assert.Equal(t, []string{"etcd,a,SpecRefused,Failed 1"}, scrape(t, "gitops_status", e.DeepCopy()))
	e.Generation++
	assert.Equal(t, []string{"etcd,a,,Pending 1"}, scrape(t, "gitops_status", e))
}

func TestControlPlanes(t *testing.T) {
	running := &backupsv1alpha1.RestoreJob{ObjectMeta: named("running", 1)}
	ended := &backupsv1alpha1.RestoreJob{ObjectMeta: named("ended", 1)}
	ended.Status.Phase = backupsv1alpha1.RestoreJobFailed
	all := []client.Object{running, ended, upgrade("migration", 1, opsv1alpha1.Progressing)}
	const job, half = backupsv1alpha1.AnnotationAsleepFor, backupsv1alpha1.AnnotationHalfRestored
	for name, annotations := range map[string]map[string]string{
		"serving": nil, "restoring": {job: "running", half: "running"}, "migrating": {job: "migration"},
		"half": {job: "ended", half: "ended"}, "left": {job: "ended"}, "orphan": {job: "deleted"},
	} {
		all = append(all, &kamajiv1alpha1.TenantControlPlane{Namespace: "b", Name: name, Annotations: annotations})
	}
	assert.Equal(t, []string{
		"half,b,HalfRestored 1", "left,b,Abandoned 1", "migrating,b,InProgress 1", "orphan,b,Abandoned 1", "restoring,b,InProgress 1",
	}, scrape(t, "control_plane_scaled_to_zero", all...))
}

func TestOnlyServedKindsAreReadWhileTheCollectorRuns(t *testing.T) {
	withoutGitOps := interceptor.Funcs{List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, _ ...client.ListOption) error {
		if _, gitOps := l.(*gitopsv1alpha1.EtcdList); gitOps {
			return errors.New("no such kind")
		}
		return c.List(ctx, l)
	}}
	registry := prometheus.NewRegistry()
	c := &Collector{
		Registry: registry,
		Cache:    fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(cluster()).WithInterceptorFuncs(withoutGitOps).Build(),
	}
	exported := func() bool {
		families, err := registry.Gather()
		return err == nil && len(families) > 0
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Start(ctx) }()
	require.Eventually(t, exported, time.Minute, time.Millisecond)
	stop()
	require.NoError(t, <-done)
	require.False(t, exported(), "only the leader exports the state")

	c.GitOps = true
	require.NoError(t, registry.Register(c))
	_, err := registry.Gather()
	require.ErrorContains(t, err, "no such kind")
}
