package identities

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

const (
	day      = 24 * time.Hour
	backups  = "apiVersion: backups.cozystack.io/v1alpha1"
	ofEtcd   = "applicationRef: {kind: Etcd, name: kubernetes-prod-etcd}"
	strategy = "strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: s3}"
)

var prod = client.ObjectKey{Namespace: "tenant", Name: "prod"}

// fixture is a fake API server with the application prod, whose control plane has the UID "first". No other controller
// runs.
type fixture struct {
	*testing.T
	client.WithWatch
	tracker clienttesting.ObjectTracker
	r       *Reconciler
	events  *events.FakeRecorder
	now     time.Time
}

func newFixture(t *testing.T, maxAge string) *fixture {
	t.Helper()
	scheme := api.NewScheme()
	f := &fixture{T: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), events: events.NewFakeRecorder(100)}
	f.tracker = clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())
	addUID := func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
		if o.GetUID() == "" {
			o.SetUID(uuid.NewUUID())
		}
		return c.Create(ctx, o, options...)
	}
	f.WithWatch = fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(f.tracker).
		WithInterceptorFuncs(interceptor.Funcs{Create: addUID}).Build()
	f.restart()
	f.install("first")
	f.plan(maxAge)
	return f
}

func (f *fixture) restart() { f.r = f.reconciler(f.WithWatch) }

func (f *fixture) reconciler(c client.Client) *Reconciler {
	return &Reconciler{Common: depstest.New(c, f.events, func() time.Time { return f.now }), Namespace: "system"}
}

func (f *fixture) parse(manifest string) *unstructured.Unstructured {
	f.Helper()
	object := &unstructured.Unstructured{}
	require.NoError(f, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), object))
	object.SetNamespace(prod.Namespace)
	return object
}

// apply creates objects, and replaces those that exist.
func (f *fixture) apply(manifests ...string) {
	f.Helper()
	for _, manifest := range manifests {
		f.remove(manifest)
		require.NoError(f, f.Create(f.Context(), f.parse(manifest)))
	}
}

// remove makes objects disappear, whatever their finalizers.
func (f *fixture) remove(manifests ...string) {
	f.Helper()
	for _, manifest := range manifests {
		object := f.parse(manifest)
		resource := object.GroupVersionKind().GroupVersion().WithResource(strings.ToLower(object.GetKind()) + "s")
		require.NoError(f, client.IgnoreNotFound(f.tracker.Delete(resource, prod.Namespace, object.GetName())))
	}
}

// beginDeleting gives an object the deletionTimestamp of the fixture's clock.
func (f *fixture) beginDeleting(manifest string) {
	f.Helper()
	named := f.parse(manifest)
	resource := named.GroupVersionKind().GroupVersion().WithResource(strings.ToLower(named.GetKind()) + "s")
	stored, err := f.tracker.Get(resource, prod.Namespace, named.GetName())
	require.NoError(f, err)
	stored.(client.Object).SetFinalizers([]string{"example.com/cleanup"})
	stored.(client.Object).SetDeletionTimestamp(new(metav1.NewTime(f.now)))
	require.NoError(f, f.tracker.Update(resource, stored, prod.Namespace))
}

func release(uid, values string) string {
	return fmt.Sprintf(`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {values: {%s}},
		metadata: {name: kubernetes-prod, uid: release-%s, labels: {apps.cozystack.io/application.kind: Kubernetes}}}`, values, uid)
}

func pool(name, cluster string) string {
	return fmt.Sprintf(`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {values: {cluster: %s}},
		metadata: {name: kubernetes-nodes-%s, labels: {apps.cozystack.io/application.kind: KubernetesNodes}}}`, cluster, name)
}

func tenantControlPlane(uid, annotations string) string {
	return fmt.Sprintf(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {name: kubernetes-prod, uid: %q, annotations: {%s}}}`, uid, annotations)
}

func etcdCluster(uid string) string {
	return fmt.Sprintf(`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster,
		metadata: {name: kubernetes-prod-etcd, uid: etcd-%s}}`, uid)
}

func secret(suffix, value string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: kubernetes-prod-%s}, data: {key: %s}}`, suffix, value)
}

func backupNamed(name string) string {
	return `{` + backups + `, kind: Backup, metadata: {name: ` + name + `}}`
}

func planWith(maxAge string) string {
	annotations := ""
	if maxAge != "" {
		annotations = "cozy-etcd.io/retention.maxAge: " + maxAge
	}
	return `{` + backups + `, kind: Plan, metadata: {name: nightly, annotations: {` + annotations + `}}, spec: {` + ofEtcd + `}}`
}

func (f *fixture) plan(maxAge string) { f.apply(planWith(maxAge)) }

func (f *fixture) install(uid string) {
	f.apply(release(uid, "version: v1.34"), tenantControlPlane(uid, ""), etcdCluster(uid),
		secret("ca", "Y2E="), secret("sa-certificate", "c2E="), secret("talos-ca", "dGFsb3M="))
}

// snapshot creates a Backup of the etcd of a control plane, a minute from now. It is a run of the Plan unless it has a
// name.
func (f *fixture) snapshot(uid, name string) string {
	f.Helper()
	f.now = f.now.Add(time.Minute)
	planRef := ""
	if name == "" {
		name, planRef = fmt.Sprint("nightly-", f.now.Unix()/60), "planRef: {name: nightly},"
	}
	listed := fmt.Sprintf(`[{"namespace":"tenant","name":"kubernetes-prod","uid":%q,"dataStore":"own","dataStoreSchema":"s"}]`, uid)
	f.apply(fmt.Sprintf(`{%s, kind: Backup, status: {phase: Ready},
		metadata: {name: %s, labels: {cozy-etcd.io/application: kubernetes-prod-etcd}},
		spec: {%s %s, %s, takenAt: %q, driverMetadata: {cozy-etcd.io/control-planes: '%s', cozy-etcd.io/lineage: etcd-%s}}}`,
		backups, name, planRef, ofEtcd, strategy, f.now.Format(time.RFC3339), listed, uid))
	return name
}

// base makes a Backup the base of a change log, which has ended unless the end is zero.
func (f *fixture) base(name string, end time.Time) {
	base := changelogstate.Base{LogID: "log", Revision: 5, Start: f.backup(name).Spec.TakenAt.Time}
	if !end.IsZero() {
		base.End, base.EndRevision, base.Cause = end, 9, changelogstate.CauseCompacted
	}
	f.annotate(name, backupsv1alpha1.AnnotationChangeLog, base.Annotation())
}

func (f *fixture) annotate(name, key, value string) {
	f.Helper()
	backup := f.backup(name)
	metav1.SetMetaDataAnnotation(&backup.ObjectMeta, key, value)
	require.NoError(f, f.Update(f.Context(), backup))
}

// after moves the clock, reconciles, and returns when the controller wants to look again.
func (f *fixture) after(d time.Duration) time.Duration {
	f.Helper()
	f.now = f.now.Add(d)
	result, err := f.r.Reconcile(f.Context(), reconcile.Request{NamespacedName: prod})
	require.NoError(f, err)
	return result.RequeueAfter
}

// deleteApplication takes the steps of Cozystack's deletion, and returns when it began.
func (f *fixture) deleteApplication(uid string) time.Time {
	f.Helper()
	f.after(time.Minute)
	began := f.now
	f.beginDeleting(release(uid, ""))
	f.after(time.Second)
	f.beginDeleting(tenantControlPlane(uid, ""))
	f.after(20 * time.Second)
	f.uninstall()
	f.after(10 * time.Second)
	return began
}

func (f *fixture) uninstall() {
	f.remove(release("", ""), tenantControlPlane("", ""), etcdCluster(""), secret("ca", ""), secret("sa-certificate", ""))
}

func (f *fixture) identity(uid types.UID) *identity.Identity {
	f.Helper()
	found, err := identity.Read(f.Context(), f.r.Uncached, prod.Namespace, uid)
	require.NoError(f, err)
	return found
}

func (f *fixture) backup(name string) *backupsv1alpha1.Backup {
	f.Helper()
	backup := &backupsv1alpha1.Backup{}
	require.NoError(f, f.Get(f.Context(), client.ObjectKey{Namespace: prod.Namespace, Name: name}, backup))
	return backup
}

func (f *fixture) deleted(name string) backupsv1alpha1.Deleted {
	f.Helper()
	deleted, isDeleted := backupsv1alpha1.DeletedOf(f.backup(name))
	require.True(f, isDeleted, name)
	return deleted
}

func (f *fixture) matching(matches func(*backupsv1alpha1.Backup) bool) (names []string) {
	f.Helper()
	all, err := f.r.listBackups(f.Context())
	require.NoError(f, err)
	for _, backup := range all {
		if matches(backup) {
			names = append(names, backup.Name)
		}
	}
	return names
}

func (f *fixture) marked() []string {
	return f.matching(func(b *backupsv1alpha1.Backup) bool { return backupsv1alpha1.ToRemove(b) })
}

func (f *fixture) references() []string {
	return f.matching(func(b *backupsv1alpha1.Backup) bool { return b.Labels[backupsv1alpha1.LabelKubernetes] == prod.Name })
}
