package delegation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/uuid"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// fixture is a fake API server, on which the application prod of the namespace child runs on the shared etcd of parent. Its Backup
// "mine" refers to the parent's "of-neighbor". No controller of etcds runs.
type fixture struct {
	*Controllers
	t   *testing.T
	now time.Time
}

const (
	group    = "apiVersion: backups.cozystack.io/v1alpha1"
	strategy = "strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: s3}"
	ofEtcd   = "applicationRef: {kind: Etcd, name: etcd}"
	ofProd   = "applicationRef: {kind: Kubernetes, name: prod}"
)

// storedReference is a sample of the stored format. It must always be restorable.
const storedReference = `{` + group + `, kind: Backup, metadata: {namespace: child, name: mine,
	labels: {cozy-etcd.io/source-namespace: parent, cozy-etcd.io/source-uid: of-neighbor, cozy-etcd.io/source-proof: ""}},
	spec: {` + ofProd + `, ` + strategy + `, takenAt: "2026-03-01T12:00:00Z"}, status: {phase: Ready}}`

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	scheme := api.NewScheme()
	tracker := clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder()) // managed fields are slow
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(tracker).WithInterceptorFuncs(interceptor.Funcs{Create: f.stamp}).
		WithIndex(&backupsv1alpha1.Backup{}, bySourceNamespace, sourceNamespace).
		WithStatusSubresource(&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.RestoreJob{}).Build()
	f.Controllers = &Controllers{Common: depstest.New(c, &events.FakeRecorder{}, func() time.Time { return f.now })}
	f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: child, labels: {namespace.cozystack.io/etcd: parent}}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: parent},
		spec: {driver: etcd, endpoints: ["etcd.parent.svc:2379"]}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: child, name: kubernetes-prod, uid: prod},
		status: {storage: {dataStoreName: parent}}}`,
		`{`+group+`, kind: BackupClass, metadata: {name: c}, spec: {strategies: [{application: {kind: Kubernetes}, `+strategy+`}]}}`,
		`{`+group+`, kind: Plan, metadata: {namespace: parent, name: p, annotations: {cozy-etcd.io/descendants.enabled: "true"}},
		spec: {`+ofEtcd+`, backupClassName: owner}}`, storedReference)
	f.source("of-neighbor", "prod", "")
	return f
}

func (f *fixture) stamp(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
	if o.SetCreationTimestamp(metav1.NewTime(f.now)); o.GetUID() == "" {
		o.SetUID(uuid.NewUUID())
	}
	return c.Create(ctx, o, options...)
}

func (f *fixture) apply(manifests ...string) {
	f.t.Helper()
	for _, manifest := range manifests {
		u := &unstructured.Unstructured{}
		require.NoError(f.t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), u))
		require.NoError(f.t, f.Create(f.t.Context(), u))
	}
}

// source creates a Backup of the etcd, in which prod has a UID.
func (f *fixture) source(name, uid, labels string) {
	f.t.Helper()
	f.now = f.now.Add(time.Second)
	f.apply(fmt.Sprintf(`{%s, kind: Backup, metadata: {namespace: parent, name: %s, uid: %[2]s, labels: {%s}}, status: {phase: Ready},
		spec: {%s, %s, takenAt: %q, driverMetadata: {%s: '[{"namespace":"child","name":"kubernetes-prod","uid":%q,"dataStore":"parent"}]'}}}`,
		group, name, labels, ofEtcd, strategy, f.now.Format(time.RFC3339), backupsv1alpha1.MetadataControlPlanes, uid))
}

func (f *fixture) reconcile(o client.Object) {
	f.t.Helper()
	require.NoError(f.t, f.tryReconcile(f.t.Context(), o))
}

// tryReconcile reconciles a job, reads it again, and returns the error of the reconcile. After a step that only edits
// the job, it reconciles once more, as the watch would.
func (f *fixture) tryReconcile(ctx context.Context, o client.Object) error {
	f.t.Helper()
	var r reconcile.Reconciler = newBackupJobs(f.Controllers)
	if _, restores := o.(*backupsv1alpha1.RestoreJob); restores {
		r = newRestoreJobs(f.Controllers)
	}
	request := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)}
	result, err := r.Reconcile(ctx, request)
	if err == nil && result.RequeueAfter == afterOwnWrite {
		_, err = r.Reconcile(ctx, request)
	}
	require.NoError(f.t, client.IgnoreNotFound(f.Get(ctx, client.ObjectKeyFromObject(o), o)))
	return err
}

func (f *fixture) restore(name, options string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	job := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: name}
	job.Spec.BackupRef.Name = "mine"
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
	require.NoError(f.t, f.Create(f.t.Context(), job))
	f.reconcile(job)
	return job
}

func (f *fixture) delegates() []backupsv1alpha1.RestoreJob {
	list := &backupsv1alpha1.RestoreJobList{}
	require.NoError(f.t, f.List(f.t.Context(), list, client.InNamespace("parent")))
	return list.Items
}

// fail ends the only delegate.
func (f *fixture) fail(reason, message string) {
	delegate := &f.delegates()[0]
	s := &delegate.Status
	s.Phase = backupsv1alpha1.RestoreJobFailed
	s.Message = message
	s.CompletedAt = new(metav1.NewTime(f.now))
	conditionsOf(delegate).Failed(reason, "%s", message)
	require.NoError(f.t, f.Status().Update(f.t.Context(), delegate))
}
