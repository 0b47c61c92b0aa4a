package cozystack

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

var controlPlane = shared.ControlPlane{Name: "guard"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

const (
	driver   = "system:serviceaccount:" + DefaultNamespace + ":backupstrategy-controller"
	reserved = "backed up and restored by cozy-etcd"

	started     = `{"status":{"startedAt":"2026-03-01T12:00:00Z","phase":"Running"}}`
	startedByUs = `{"status":{"startedAt":"2026-03-01T12:00:00Z","phase":"Running",` +
		`"conditions":[{"type":"Resolved","status":"Unknown","reason":"Progressing","message":"","lastTransitionTime":"2026-03-01T12:00:00Z"}]}}`
)

// tenant is a namespace with the chart's takeover policies installed.
type tenant struct {
	*testing.T
	namespace      string
	admin, builtIn client.Client
	policies       []*unstructured.Unstructured
}

func clientFor(t *testing.T, user string) client.Client {
	t.Helper()
	config := rest.CopyConfig(controlPlane.Env(t).Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: []string{"system:masters"}}
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(t, err)
	return c
}

// newTenant installs the policies and the controller's Roles. The takeover is not active yet.
func newTenant(t *testing.T) *tenant {
	t.Helper()
	n := &tenant{T: t, namespace: controlPlane.Namespace(t), admin: controlPlane.Env(t).Client, builtIn: clientFor(t, driver)}
	objects, err := harness.RenderChart(chartDir(t), "etcd-controller", n.namespace, withoutCRDs)
	require.NoError(t, err)
	for _, o := range objects {
		if strings.HasPrefix(o.GetName(), "etcd-takeover") || strings.HasPrefix(o.GetName(), "etcd-restore-options") {
			n.policies = append(n.policies, o)
		} else if !strings.HasPrefix(o.GetKind(), "Role") {
			continue
		}
		n.create(o, "")
		t.Cleanup(func() { _ = n.admin.Delete(context.Background(), o) })
	}
	require.Len(t, n.policies, 10)
	return n
}

var withoutCRDs = map[string]any{"crds": map[string]any{"install": false, "ops": false}}

func chartDir(t *testing.T) string {
	t.Helper()
	root, err := env.Root()
	require.NoError(t, err)
	return filepath.Join(root, "charts", "etcd-controller")
}

func (n *tenant) controller() string {
	return "system:serviceaccount:" + n.namespace + ":etcd-controller"
}

// activator has only the permissions that the chart grants.
func (n *tenant) activator() *Activator {
	config := rest.CopyConfig(controlPlane.Env(n.T).Config)
	config.Impersonate.UserName = n.controller()
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(n, err)
	return &Activator{Client: c, Reader: deps.Uncached{Reader: c}, Namespace: n.namespace}
}

func (n *tenant) activate() {
	n.Helper()
	a := n.activator()
	n.expect("", func() error { return a.activate(n.Context()) }, "the activation")
}

// expect waits until a write fails with the text, or succeeds if it is empty. The API server sees policies and their inputs with a delay.
func (n *tenant) expect(text string, write func() error, what string) {
	n.Helper()
	require.EventuallyWithT(n, func(t *assert.CollectT) {
		if text == "" {
			assert.NoError(t, write())
		} else {
			assert.ErrorContains(t, write(), text)
		}
	}, time.Minute, 20*time.Millisecond, what)
}

// start returns a dry run of a driver's first write.
func (n *tenant) start(c client.Client, job client.Object) func() error {
	return func() error { return n.write(c, job, started, client.DryRunAll) }
}

func (n *tenant) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: n.namespace, Name: name}
}

func (n *tenant) create(o client.Object, status string) client.Object {
	n.Helper()
	require.NoError(n, n.admin.Create(n.Context(), o))
	if status != "" {
		require.NoError(n, n.write(n.admin, o, status))
	}
	return o
}

func (n *tenant) write(c client.Client, o client.Object, status string, opts ...client.SubResourcePatchOption) error {
	n.Helper()
	return c.Status().Patch(n.Context(), clone(o), client.RawPatch(types.MergePatchType, []byte(status)), opts...)
}

func (n *tenant) backupJob(name, kind, status string) client.Object {
	n.Helper()
	return n.create(&backupsv1alpha1.BackupJob{ObjectMeta: n.meta(name), Spec: backupsv1alpha1.BackupJobSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: kind, Name: "x"}, BackupClassName: "daily",
	}}, status)
}

func (n *tenant) backup(name, kind string) *backupsv1alpha1.Backup {
	return builder.Backup(n.namespace, name).Of(kind, name).WithStrategy("s").Build()
}

func (n *tenant) restoreJob(name, backup, status string, finalizers ...string) client.Object {
	n.Helper()
	job := &backupsv1alpha1.RestoreJob{
		ObjectMeta: n.meta(name), Spec: backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: backup}},
	}
	job.Finalizers = finalizers
	return n.create(job, status)
}

// snapshot returns an EtcdSnapshot with the labels that the built-in driver sets for a BackupJob.
func (n *tenant) snapshot(job string) *etcdv1alpha2.EtcdSnapshot {
	s := &etcdv1alpha2.EtcdSnapshot{
		Namespace: n.namespace, GenerateName: job + "-", Labels: map[string]string{
			backupsv1alpha1.LabelBackupJobName: job, backupsv1alpha1.LabelBackupJobNamespace: n.namespace,
		}}
	s.Spec.ClusterRef.Name = "etcd"
	s.Spec.Destination.S3 = &etcdv1alpha2.S3Location{
		Endpoint: "https://s3.example", Bucket: "b", CredentialsSecretRef: corev1.LocalObjectReference{Name: "c"},
	}
	return s
}

// The built-in driver's writes for etcd jobs are denied unless it started the job. All other writes are allowed.
func TestTakeoverPoliciesDenyWritesToJobsTheBuiltInDriverDidNotStart(t *testing.T) {
	n := newTenant(t)
	n.activate()
	n.create(n.backup("etcd", "Etcd"), "")
	n.create(n.backup("postgres", "Postgres"), "")
	created := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error {
			return c.Create(t.Context(), clone(o), client.DryRunAll)
		}
	}
	written := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error { return n.write(c, o, started, client.DryRunAll) }
	}
	finalized := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error {
			patch := client.RawPatch(types.MergePatchType,
				[]byte(`{"metadata":{"finalizers":["backups.cozystack.io/cleanup","cozy-etcd.io/restore"]}}`))
			return c.Patch(t.Context(), clone(o), patch, client.DryRunAll)
		}
	}
	labelled := n.snapshot("our")
	labelled.Labels[backupsv1alpha1.LabelDriver] = backupsv1alpha1.LabelDriverUs
	orphan := n.restoreJob("orphan", "pruned", started, "cozy-etcd.io/restore")
	n.backupJob("new", "Etcd", "")
	n.backupJob("its", "Etcd", started)
	n.backupJob("our", "Etcd", startedByUs)
	n.backupJob("other", "Postgres", started)
	for _, c := range []struct {
		name    string
		write   func(client.Client) error
		refused bool
	}{
		{"a new BackupJob", written(n.backupJob("a", "Etcd", "")), true},
		{"a BackupJob of ours", written(n.backupJob("b", "Etcd", startedByUs)), true},
		{"a BackupJob of the built-in driver", written(n.backupJob("c", "Etcd", started)), false},
		{"a BackupJob of another kind", written(n.backupJob("d", "Postgres", "")), false},
		{"a snapshot for a new BackupJob", created(n.snapshot("new")), true},
		{"a snapshot for one of ours", created(n.snapshot("our")), true},
		{"a snapshot for a job of the built-in driver", created(n.snapshot("its")), false},
		{"a snapshot with our label, whatever its BackupJob", created(labelled), false},
		{"a Backup for one of ours", created(n.backup("our", "Etcd")), true},
		{"a Backup for a job of the built-in driver", created(n.backup("its", "Etcd")), false},
		{"a Backup of another kind", created(n.backup("other", "Postgres")), false},
		{"a new RestoreJob", written(n.restoreJob("e", "etcd", "")), true},
		{"a RestoreJob of ours", written(n.restoreJob("f", "etcd", started, "cozy-etcd.io/restore")), true},
		{"a RestoreJob of ours without its Backup", written(orphan), true},
		{"a RestoreJob of the built-in driver", written(n.restoreJob("g", "etcd", started)), false},
		{"a RestoreJob of another kind", written(n.restoreJob("h", "postgres", "")), false},
		{"a RestoreJob without a Backup", written(n.restoreJob("i", "nowhere", "")), false},
		{"the finalizers of a RestoreJob of ours", finalized(orphan), false},
	} {
		if c.refused {
			n.expect(reserved, func() error { return c.write(n.builtIn) }, c.name)
		} else {
			require.NoError(t, c.write(n.builtIn), c.name)
		}
		require.NoError(t, c.write(n.admin), "%s, as an administrator", c.name)
	}
}

// The controller probes the policies without impersonation, and starts no new job once they are removed.
func TestGuardProbesTheTakeoverPolicies(t *testing.T) {
	n := newTenant(t)
	n.activate()
	lease := heldLease(time.Now())
	recorder := events.NewFakeRecorder(10)
	g := &Guard{Client: clientFor(t, n.controller()), Events: recorder, Now: time.Now, ControllerNamespace: "default"}
	g.synced.Store(true)
	g.heldLease.Store(&lease)
	n.create(n.backup("etcd", "Etcd"), "")
	work := &fakeReconciler{n: n, jobs: map[string]JobOwner{}}
	for name, owner := range map[string]JobOwner{"unclaimed": Unclaimed, "ours": ThisController, "foreign": OtherDriver} {
		n.backupJob(name, "Etcd", map[JobOwner]string{Unclaimed: "", ThisController: startedByUs, OtherDriver: started}[owner])
		n.restoreJob("restore-"+name, "etcd", "")
		work.jobs[name] = owner
		work.jobs["restore-"+name] = owner
	}
	copied := n.restoreJob("restore-copied", "etcd", "") // a copy of one of our jobs, which must be reconciled to be rejected
	copied.SetLabels(map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs})
	copied.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRunAs: "another"})
	require.NoError(t, n.admin.Update(t.Context(), copied))
	reconciled := func(name string) bool {
		work.done = ""
		_, err := g.Wrap(work).Reconcile(t.Context(), reconcile.Request{Namespace: n.namespace, Name: name})
		require.NoError(t, err)
		return work.done == name
	}
	require.Eventually(t, func() bool {
		return reconciled("unclaimed") && reconciled("restore-unclaimed") && reconciled("restore-copied")
	}, time.Minute, 50*time.Millisecond)
	require.Empty(t, g.Blocked(t.Context()))
	require.True(t, reconciled("ours") && reconciled("restore-ours"))
	require.False(t, reconciled("foreign") || reconciled("restore-foreign"), "the driver that started a job finishes it")

	for _, o := range n.policies {
		if o.GetKind() == "ValidatingAdmissionPolicyBinding" {
			require.NoError(t, n.admin.Delete(t.Context(), o))
		}
	}
	require.Eventually(t, func() bool { return !reconciled("unclaimed") && !reconciled("restore-unclaimed") }, time.Minute,
		50*time.Millisecond)
	require.True(t, reconciled("ours") && reconciled("restore-ours"), "started jobs continue")
	require.Eventually(t, func() bool { // the probe is cached for a second
		return strings.Contains(g.Blocked(t.Context()),
			`cozy/driver-0), and ValidatingAdmissionPolicy "etcd-takeover.cozy-etcd.io" does not block its etcd jobs: set takeover.enabled`)
	}, time.Minute, 50*time.Millisecond)
	require.Contains(t, <-recorder.Events, ReasonBuiltInDriverRunning)
	g.heldLease.Store(nil)
	require.True(t, reconciled("unclaimed") && reconciled("foreign"), "without the built-in driver, all jobs are reconciled")
}

// fakeReconciler reconciles jobs that either driver may have started.
type fakeReconciler struct {
	n    *tenant
	jobs map[string]JobOwner
	done string
}

func (w *fakeReconciler) Reconcile(_ context.Context, req reconcile.Request) (reconcile.Result, error) {
	w.done = req.Name
	return reconcile.Result{}, nil
}

func (w *fakeReconciler) Started(ctx context.Context, key types.NamespacedName) (client.Object, JobOwner) {
	var job client.Object = &backupsv1alpha1.BackupJob{}
	if strings.HasPrefix(key.Name, "restore-") {
		job = &backupsv1alpha1.RestoreJob{}
	}
	require.NoError(w.n, w.n.admin.Get(ctx, key, job))
	return job, w.jobs[key.Name]
}

func clone(o client.Object) client.Object {
	return o.DeepCopyObject().(client.Object) //nolint:errcheck,forcetypeassert // a copy has the same type
}
