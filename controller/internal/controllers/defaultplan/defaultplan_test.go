package defaultplan

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

var etcd = client.ObjectKey{Namespace: "parent", Name: "etcd"}

// fixture is a fake API server with an etcd in the namespace parent, and its ready control plane in the namespace child.
type fixture struct {
	*Reconciler
	t            *testing.T
	now          time.Time
	recheck      time.Duration
	cluster      *etcdv1alpha2.EtcdCluster
	controlPlane *kamajiv1alpha1.TenantControlPlane
}

func class(name, strategyKind string, parameters map[string]string) *backupsv1alpha1.BackupClass {
	entry := backupsv1alpha1.BackupClassStrategy{StrategyRef: backupstrategy.StrategyRef("s3"), Parameters: parameters}
	entry.Application.Kind = "Etcd"
	entry.StrategyRef.Kind = strategyKind
	c := &backupsv1alpha1.BackupClass{Name: name}
	c.Spec.Strategies = append(c.Spec.Strategies, entry)
	return c
}

func newFixture(t *testing.T, edits ...func(*kamajiv1alpha1.TenantControlPlane)) *fixture {
	f := &fixture{t: t, now: time.Unix(1_800_000_000, 0)}
	f.cluster = &etcdv1alpha2.EtcdCluster{Namespace: "parent", Name: "etcd"}
	store := &kamajiv1alpha1.DataStore{Name: "shared"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd-client.parent.svc:2379"}
	f.controlPlane = &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "kube", CreationTimestamp: metav1.NewTime(f.now)}
	f.controlPlane.Spec.DataStore = store.Name
	f.controlPlane.Status.Kubernetes.Version.Status = "Ready"
	for _, edit := range edits {
		edit(f.controlPlane)
	}

	logged := map[string]string{"changeLog.enabled": "true"}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(
		f.cluster, store, f.controlPlane, &corev1.Namespace{Name: "parent"}, &corev1.Namespace{Name: "child"},
		class("logged", "Etcd", logged), class("plain", "Etcd", nil), class("foreign", "Velero", logged),
	).Build()
	f.Reconciler = &Reconciler{Common: depstest.New(c, nil, func() time.Time { return f.now }), Class: "plain"}
	return f
}

// plan reconciles the etcd, and returns its default Plan or nil.
func (f *fixture) plan() *backupsv1alpha1.Plan {
	f.t.Helper()
	result, err := f.Reconcile(f.t.Context(), reconcile.Request{NamespacedName: etcd})
	require.NoError(f.t, err)
	f.recheck = result.RequeueAfter
	plan := &backupsv1alpha1.Plan{}
	if err := f.Get(f.t.Context(), client.ObjectKey{Namespace: "parent", Name: "cozy-etcd-default-etcd"}, plan); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return plan
}

func (f *fixture) optOut(name, value string) {
	namespace := &corev1.Namespace{Name: name, Annotations: map[string]string{"cozy-etcd.io/allow-unprotected": value}}
	require.NoError(f.t, f.Update(f.t.Context(), namespace))
}

func tenantsPlan() *backupsv1alpha1.Plan {
	plan := &backupsv1alpha1.Plan{Namespace: "parent", Name: "mine"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	plan.Spec.BackupClassName = "logged"
	plan.Spec.Schedule.Cron = "0 * * * *"
	return plan
}

func TestTheDefaultPlanHasAChangeLogAndSharesNothing(t *testing.T) {
	plan := newFixture(t).plan()
	require.Equal(t, "etcd", etcdOf(plan))
	require.Equal(t, "plain", plan.Spec.BackupClassName)

	parameters := map[string]string{"changeLog.enabled": "false", "descendants.enabled": "true"}
	changeLog, err := backupstrategy.ParseChangeLog(parameters, plan.Annotations)
	require.NoError(t, err)
	require.True(t, changeLog.Enabled)
	descendants, err := backupstrategy.ParseDescendants(parameters, plan.Annotations)
	require.NoError(t, err)
	require.False(t, descendants.Enabled)
}

func TestRunsAreSpreadOverTheNight(t *testing.T) {
	midnight := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	perHour := map[int]int{}
	for i := range 1000 {
		key := client.ObjectKey{Namespace: fmt.Sprint("tenant-", i), Name: "kubernetes-prod-etcd"}
		schedule, err := cron.Parse(backupsv1alpha1.PlanSchedule{Cron: scheduleOf(key)})
		require.NoError(t, err)
		perHour[schedule.After(midnight).Hour()]++
	}
	for hour := range 5 {
		require.InDelta(t, 200, perHour[hour], 50, "hour %d", hour)
	}
	require.Len(t, perHour, 5)
}

func TestThePlanWaitsForAControlPlaneToStart(t *testing.T) {
	notReady := func(p *kamajiv1alpha1.TenantControlPlane) { p.Status.Kubernetes.Version.Status = "NotReady" }
	f := newFixture(t, notReady)
	require.Nil(t, f.plan())
	f.now = f.now.Add(f.recheck)
	require.NotNil(t, f.plan(), "an older control plane may have data")

	f = newFixture(t, notReady, func(p *kamajiv1alpha1.TenantControlPlane) {
		p.Annotations = map[string]string{backupsv1alpha1.AnnotationAwaitsDataOf: "predecessor"}
	})
	f.now = f.now.Add(time.Hour)
	require.Nil(t, f.plan(), "its data have yet to return")

	require.Nil(t, newFixture(t, func(p *kamajiv1alpha1.TenantControlPlane) { p.Spec.DataStore = "other" }).plan())
}

func TestOnlyAPlanThatProtectsTheEtcdReplacesTheDefaultPlan(t *testing.T) {
	type plan = *backupsv1alpha1.Plan
	annotated := func(name, value string) func(plan) {
		return func(p plan) { p.Annotations = map[string]string{"cozy-etcd.io/" + name: value} }
	}
	for name, edit := range map[string]func(plan){
		"another strategy":    func(p plan) { p.Spec.BackupClassName = "foreign" },
		"a missing class":     func(p plan) { p.Spec.BackupClassName = "missing" },
		"an impossible class": func(p plan) { p.Spec.BackupClassName = "a/b" },
		"no change log":       annotated("changeLog.enabled", "false"),
		"an invalid setting":  annotated("changeLog.flushInterval", "1y"),
		"an invalid schedule": func(p plan) { p.Spec.Schedule.Cron = "never" },
		"another etcd":        func(p plan) { p.Spec.ApplicationRef.Name = "other" },
		"another kind":        func(p plan) { p.Spec.ApplicationRef.Kind = "Kubernetes" },
		"a descendant's":      func(p plan) { p.Namespace = "child" },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			own := tenantsPlan()
			edit(own)
			require.NoError(t, f.Create(t.Context(), own))
			require.NotNil(t, f.plan(), "it is created")
			require.NotNil(t, f.plan(), "it stays")
		})
	}

	f := newFixture(t)
	require.NotNil(t, f.plan())
	own := tenantsPlan()
	own.Finalizers = []string{"example.com/hold"}
	require.NoError(t, f.Create(t.Context(), own))
	require.Nil(t, f.plan(), "it is deleted")
	require.Nil(t, f.plan(), "it is not created")
	require.NoError(t, f.Delete(t.Context(), own))
	require.NotNil(t, f.plan())
}

func TestAStaleCacheDeletesNoPlan(t *testing.T) {
	f := newFixture(t)
	require.NotNil(t, f.plan())
	f.Uncached = deps.Uncached{Reader: newFixture(t).Client}
	require.NoError(t, f.Create(t.Context(), tenantsPlan()))
	require.NotNil(t, f.plan())
}

func TestEditsOfTheDefaultPlanAreReverted(t *testing.T) {
	f := newFixture(t)
	original := f.plan()
	edited := original.DeepCopy()
	edited.Spec = tenantsPlan().Spec
	edited.Spec.ApplicationRef.Kind = "Postgres"
	edited.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: "a", UID: "1"}}
	edited.Annotations = map[string]string{
		"cozy-etcd.io/retention.maxAge": "1d", "cozy-etcd.com/changeLog.enabled": "false",
		"cozy-etcd.io/release-lineages": "12345678", "example.com/team": "a",
	}
	require.NoError(t, f.Update(t.Context(), edited))

	reverted := f.plan()
	require.Equal(t, original.Spec, reverted.Spec)
	require.Empty(t, reverted.OwnerReferences)
	require.Equal(t, map[string]string{
		"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/descendants.enabled": "false",
		"cozy-etcd.io/release-lineages": "12345678", "example.com/team": "a",
	}, reverted.Annotations)
	require.Equal(t, reverted.ResourceVersion, f.plan().ResourceVersion)
}

func TestTheDefaultPlanReturnsDespiteAFinalizer(t *testing.T) {
	f := newFixture(t)
	plan := f.plan()
	plan.Finalizers = []string{"example.com/hold"}
	require.NoError(t, f.Update(t.Context(), plan))
	require.NoError(t, f.Delete(t.Context(), plan))
	require.Nil(t, f.plan())
	require.Zero(t, f.plan().DeletionTimestamp)
}

func TestTheDefaultPlanStaysUntilTheEtcdAndItsControlPlanesAreGone(t *testing.T) {
	for _, clusterFirst := range []bool{true, false} {
		f := newFixture(t)
		require.NotNil(t, f.plan())
		var first, second client.Object = f.controlPlane, f.cluster
		if clusterFirst {
			first, second = second, first
		}
		require.NoError(t, f.Delete(t.Context(), first))
		require.NotNil(t, f.plan())
		require.NoError(t, f.Delete(t.Context(), second))
		require.Nil(t, f.plan())
	}
}

func TestOnlyTheNamespaceOfTheEtcdOptsOut(t *testing.T) {
	f := newFixture(t)
	f.optOut("child", "true")
	require.NotNil(t, f.plan())
	for _, value := range []string{"true", "rehearsal"} {
		f.optOut("parent", value)
		require.Nil(t, f.plan(), value)
		require.Nil(t, f.plan(), value)
		f.optOut("parent", "false")
		require.NotNil(t, f.plan())
	}
}
