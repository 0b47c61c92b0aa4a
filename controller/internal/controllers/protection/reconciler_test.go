package protection

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fixture reconciles namespace "a" in a fake cluster.
type fixture struct {
	client.Client
	t           *testing.T
	r           *Reconciler
	now         time.Time
	backupLists int
	refusal     error // of each write in namespace "a"
}

func newFixture(t *testing.T, a *fleettest.Tenant) *fixture {
	f := &fixture{t: t, now: fleettest.Now}
	c := fleettest.Builder(a).
		WithIndex(&kamajiv1alpha1.DataStore{}, kamaji.ByEtcdNamespace.Name, kamaji.ByEtcdNamespace.Values).
		WithIndex(&kamajiv1alpha1.TenantControlPlane{}, kamaji.ByDataStore.Name, kamaji.ByDataStore.Values).Build()
	f.Client = c
	f.r = &Reconciler{
		Client: interceptor.NewClient(c, interceptor.Funcs{
			Create: func(ctx context.Context, c client.WithWatch, o client.Object, _ ...client.CreateOption) error {
				if f.refusal != nil && o.GetNamespace() == "a" {
					return f.refusal
				}
				o.SetUID(uuid.NewUUID())
				return c.Create(ctx, o)
			},
			Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, _ ...client.PatchOption) error {
				if f.refusal != nil && o.GetNamespace() == "a" {
					return f.refusal
				}
				return c.Patch(ctx, o, p)
			},
		}),
		Cached:    deps.Cached{Reader: c},
		Now:       func() time.Time { return f.now },
		Namespace: "system",
		pending:   map[string]time.Time{}, failed: sets.New[string](),
	}
	eachBackup := func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
		f.backupLists++
		return fleettest.Source(c).EachBackup(ctx, namespace, visit)
	}
	f.r.Inventory = &inventory.Inventory{Metadata: c, Each: eachBackup}
	f.r.backups = inventory.NewView(f.r.Inventory, f.r.collectBackups)
	f.r.checker = f.r.newChecker(func(string) {})
	return f
}

var (
	request = reconcile.Request{Namespace: "a"}
	etcdKey = client.ObjectKey{Namespace: "a", Name: "etcd"}
)

// reconcile returns the EtcdProtection afterwards, or nil, and the delay of the next reconcile. Unless the test makes
// health checks, the etcd has just passed one.
func (f *fixture) reconcile() (*protectionv1alpha1.EtcdProtection, time.Duration) {
	f.t.Helper()
	if cluster := (&etcdv1alpha2.EtcdCluster{}); f.r.Probe == nil && f.Get(f.t.Context(), etcdKey, cluster) == nil {
		f.r.checker.states[etcdKey] = checkState{clusterUID: cluster.UID, check: fleettest.Serving(cluster), checkedAt: f.now}
	}
	result, err := f.r.Reconcile(f.t.Context(), request)
	require.NoError(f.t, err)
	p := &protectionv1alpha1.EtcdProtection{}
	if err = f.Get(f.t.Context(), etcdKey, p); apierrors.IsNotFound(err) {
		return nil, result.RequeueAfter
	}
	require.NoError(f.t, err)
	return p, result.RequeueAfter
}

func TestOnlyADeadlineChangesAnIdleEtcd(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Log(backupsv1alpha1.ReasonChangeLogCurrent, time.Second)
	stuck := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "stuck"}
	stuck.Spec.ClusterRef.Name = "etcd"
	stuck.Status.StartedAt = new(metav1.NewTime(fleettest.Now))
	a.Others = append(a.Others, stuck)
	f := newFixture(t, a)
	var history []string
	for range 4 {
		p, after := f.reconcile()
		ready := p.Status.Conditions[0]
		history = append(history, fmt.Sprintf("%s %s %s %s", f.now.Format("15:04"), p.Status.Protection, ready.Status, ready.Reason))
		require.Zero(t, p.Status.ChangeLog.Through)
		require.Zero(t, p.Status.ChangeLog.Windows[1].End, "an open window has no end")
		f.now = f.now.Add(after - 2*time.Second)
		unchanged, _ := f.reconcile()
		require.Equal(t, p.ResourceVersion, unchanged.ResourceVersion)
		f.now = f.now.Add(2 * time.Second)
	}
	require.Equal(t, []string{
		"12:00 Protected True Protected", "12:05 Protected False RequestStuck", "02:00 Protected False RequestStuck",
		"04:00 Overdue False RequestStuck",
	}, history)
	require.Equal(t, 1, f.backupLists)
}

func TestItOutlivesTheClusterButNotTheEtcd(t *testing.T) {
	a := fleettest.NewTenant("a")
	f := newFixture(t, a)
	state := func() string {
		p, _ := f.reconcile()
		return fmt.Sprintf("%s %s %s", p.Labels["created"], p.Status.Health, p.Status.Protection)
	}
	p, _ := f.reconcile()
	p.Labels = map[string]string{"created": "once"}
	require.NoError(t, f.Update(t.Context(), p))

	job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "r"}
	job.Spec.BackupRef.Name = a.Backup.Name
	job.Status.Conditions = fleettest.True(backupsv1alpha1.ConditionFenced)
	require.NoError(t, errors.Join(f.Create(t.Context(), job), f.Delete(t.Context(), a.Cluster)))
	require.Equal(t, "once Restoring Protected", state())

	a.Cluster.ResourceVersion = ""
	a.Cluster.UID = "empty"
	require.NoError(t, errors.Join(f.Delete(t.Context(), job), f.Create(t.Context(), a.Cluster)))
	require.Equal(t, "once Healthy NoBackup", state(), "the Backups are compared with the new cluster's lineage")

	require.NoError(t, errors.Join(f.Delete(t.Context(), a.Cluster), f.Delete(t.Context(), a.Plan)))
	require.Equal(t, "once Missing NoPlan", state())

	require.NoError(t, f.Delete(t.Context(), a.Backup))
	p, _ = f.reconcile()
	require.Nil(t, p)
}

func TestAnObjectThatAUserDeclaresWaitsForItsEtcd(t *testing.T) {
	declared := &protectionv1alpha1.EtcdProtection{Namespace: "a", Name: "etcd"}
	f := newFixture(t, &fleettest.Tenant{Others: []client.Object{declared}})
	p, _ := f.reconcile()
	require.Zero(t, p.Status)
	require.NoError(t, f.Create(t.Context(), fleettest.NewTenant("a").Cluster))
	p, _ = f.reconcile()
	require.Equal(t, protectionv1alpha1.Healthy, p.Status.Health)
	require.Zero(t, f.backupLists, "the namespace has no Backups")
}

func TestControlPlanesOfOtherNamespacesAreNotNamed(t *testing.T) {
	a := fleettest.NewTenant("a")
	store := &kamajiv1alpha1.DataStore{Name: "s"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
	a.Others = append(a.Others, store)
	for namespace, name := range map[string]string{"a": "own", "neighbor": "private", "other-neighbor": "private"} {
		p := &kamajiv1alpha1.TenantControlPlane{Namespace: namespace, Name: name}
		p.Spec.DataStore = "s"
		p.Status.Kubernetes.Version.Status = "NotReady"
		a.Others = append(a.Others, p)
	}
	f := newFixture(t, a)
	p, _ := f.reconcile()
	require.Equal(t, protectionv1alpha1.ControlPlaneDown, p.Status.Health)
	require.Len(t, p.Status.Attention, 2)
	stored, err := yaml.Marshal(p)
	require.NoError(t, err)
	require.Regexp(t, `(?s)Control plane a/own has no.*A control plane in another namespace`, string(stored))
	require.NotRegexp(t, "neighbor|private", string(stored))

	f.r.applyLease(t.Context(), coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(f.now)))
	all, err := fleettest.Source(f).Stored(t.Context(), "")
	require.NoError(t, err)
	require.Regexp(t, `plane a/own has no.*plane neighbor/private has no.*plane other-neighbor/private has no`, fmt.Sprint(all[0].Attention),
		"the plugin names them to a user who may list them")
}

func TestATenantCannotMakeItLargeOrInvalid(t *testing.T) {
	a := fleettest.NewTenant("a")
	for i := range 3 * maxItems {
		job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: fmt.Sprint(i)}
		job.Spec.ApplicationRef = a.Plan.Spec.ApplicationRef
		job.Status.Message = strings.Repeat("x", 2*maxMessage)
		a.Others = append(a.Others, job)
	}
	a.Plan.Spec.ApplicationRef.Name = "Not a name"
	f := newFixture(t, a)
	p, _ := f.reconcile()
	require.Len(t, p.Status.Operations, maxItems)
	require.Len(t, p.Status.Operations[0].Message, maxMessage)
	var all protectionv1alpha1.EtcdProtectionList
	require.NoError(t, f.List(t.Context(), &all))
	require.Len(t, all.Items, 1)
}

func TestAClusterWithAnInvalidFieldIsStillAssessed(t *testing.T) {
	f := newFixture(t, fleettest.NewTenant("a"))
	f.r.Cached = deps.Cached{Reader: interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			err := c.List(ctx, list, opts...)
			if clusters, ok := list.(*unstructured.UnstructuredList); ok {
				return unstructured.SetNestedField(clusters.Items[0].Object, "1e1.5", "spec", "storage", "size")
			}
			return err
		},
	})}
	p, _ := f.reconcile()
	require.Equal(t, []any{protectionv1alpha1.Healthy, protectionv1alpha1.Protected}, []any{p.Status.Health, p.Status.Protection})
}

func TestAFailedWriteAffectsOnlyItsNamespace(t *testing.T) {
	terminating := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("terminating"))
	terminating.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	for name, c := range map[string]struct {
		refusal         error
		exists, retried bool
	}{
		"a quota": {errors.New("refused"), false, true}, "a policy": {errors.New("refused"), true, true},
		"a Terminating namespace": {terminating, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := fleettest.NewTenant("a")
			ctx := t.Context()
			a.Others = append(a.Others, fleettest.NewTenant("b").Cluster)
			f := newFixture(t, a)
			current := func(namespace string) (namespaces string, _ error) {
				require.True(t, f.r.storedThrough(f.now), "the Lease can be renewed")
				f.r.applyLease(ctx, coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(f.now)))
				etcds, err := fleettest.Source(f).Stored(ctx, namespace)
				for _, e := range etcds {
					namespaces += e.Namespace
				}
				return namespaces, err
			}
			_, err := f.r.Reconcile(ctx, reconcile.Request{Namespace: "b"})
			require.NoError(t, err)
			if c.exists {
				f.reconcile()
				require.NoError(t, f.Delete(ctx, a.Plan))
			}
			f.refusal = c.refusal
			_, err = f.r.Reconcile(ctx, request)
			require.Equal(t, c.retried, err != nil)

			got, err := current("")
			require.ErrorIs(t, err, fleet.ErrIncomplete)
			require.Equal(t, "b", got)
			got, _ = current("a")
			require.Empty(t, got)
			got, err = current("b")
			require.NoError(t, err, "a tenant is told nothing of other namespaces")
			require.Equal(t, "b", got)
			lease := &coordinationv1.Lease{}
			require.NoError(t, f.Get(ctx, client.ObjectKey{Namespace: "system", Name: protectionv1alpha1.LeaseName}, lease))
			require.Regexp(t, `^([-0-9a-f]{36})?$`, lease.Annotations[protectionv1alpha1.AnnotationOutdated])
			require.NotEmpty(t, lease.Annotations[protectionv1alpha1.AnnotationControllerVersion])

			f.refusal = nil
			f.reconcile()
			got, err = current("")
			require.NoError(t, err)
			require.Equal(t, "ba", got)
		})
	}
}

func TestAChangeDuringAReconcileHoldsTheLeaseBack(t *testing.T) {
	now := time.Unix(1000, 0)
	r := &Reconciler{Now: func() time.Time { return now }, pending: map[string]time.Time{}}
	q := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
	defer q.ShutDown()
	plan := &backupsv1alpha1.Plan{Namespace: "a"}
	r.enqueueChanged(t.Context(), q, plan)
	r.beginAssessment("a")
	require.False(t, r.storedThrough(now), "the reconcile is running")
	r.enqueueChanged(t.Context(), q, plan)
	r.endAssessment("a", nil)
	require.False(t, r.storedThrough(now), "it may have missed the second change")
	r.beginAssessment("a")
	r.endAssessment("a", nil)
	require.True(t, r.storedThrough(now))
}

func TestAMovingControlPlaneIsListedOnce(t *testing.T) {
	moving := &kamajiv1alpha1.TenantControlPlane{Namespace: "b", Name: "kube"}
	moving.Spec.DataStore = "new"
	moving.Status.Storage.DataStoreName = "old"
	f := newFixture(t, fleettest.NewTenant("a"))
	require.NoError(t, f.Create(t.Context(), moving))
	for _, name := range []string{"old", "new"} {
		store := &kamajiv1alpha1.DataStore{Name: name}
		store.Spec.Endpoints = []string{name + ".b.svc:2379"}
		require.NoError(t, f.Create(t.Context(), store))
	}

	listed, err := f.r.listControlPlanes(t.Context(), "b")
	require.NoError(t, err)
	require.Len(t, listed, 1)
}
