package cozystack

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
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
	driver = "system:serviceaccount:" + DefaultNamespace + ":backupstrategy-controller"
	ours   = "system:serviceaccount:default:etcd-controller"

	begun     = `{"status":{"startedAt":"2026-03-01T12:00:00Z","phase":"Running"}}`
	begunByUs = `{"status":{"startedAt":"2026-03-01T12:00:00Z","phase":"Running","conditions":[{"type":"Resolved","status":"Unknown","reason":"Progressing","message":"","lastTransitionTime":"2026-03-01T12:00:00Z"}]}}`
)

// tenant is a namespace with the chart's fence around it.
type tenant struct {
	*testing.T
	namespace    string
	admin, rival client.Client
	fence        []*unstructured.Unstructured
}

func as(t *testing.T, user string) client.Client {
	t.Helper()
	config := rest.CopyConfig(controlPlane.Env(t).Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: []string{"system:masters"}}
	c, err := client.New(config, client.Options{Scheme: api.NewScheme()})
	require.NoError(t, err)
	return c
}

func newTenant(t *testing.T) *tenant {
	t.Helper()
	n := &tenant{T: t, namespace: controlPlane.Namespace(t), admin: controlPlane.Env(t).Client, rival: as(t, driver)}
	root, err := env.Root()
	require.NoError(t, err)
	objects, err := harness.RenderChart(filepath.Join(root, "charts", "etcd-controller"), "etcd-controller", "default", map[string]any{"crds": map[string]any{"install": false}})
	require.NoError(t, err)
	for _, o := range objects {
		if strings.HasPrefix(o.GetName(), "etcd-takeover") {
			n.fence = append(n.fence, o)
			require.NoError(t, n.admin.Create(t.Context(), o))
			t.Cleanup(func() { _ = n.admin.Delete(context.Background(), o) })
		}
	}
	require.Len(t, n.fence, 6)
	return n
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
	return c.Status().Patch(n.Context(), o.DeepCopyObject().(client.Object), client.RawPatch(types.MergePatchType, []byte(status)), opts...) //nolint:errcheck,forcetypeassert // a copy is one
}

func (n *tenant) backupJob(name, kind, status string) client.Object {
	n.Helper()
	return n.create(&backupsv1alpha1.BackupJob{ObjectMeta: n.meta(name), Spec: backupsv1alpha1.BackupJobSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: kind, Name: "x"}, BackupClassName: "daily",
	}}, status)
}

func (n *tenant) backup(name, kind string) *backupsv1alpha1.Backup {
	return &backupsv1alpha1.Backup{ObjectMeta: n.meta(name), Spec: backupsv1alpha1.BackupSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: kind, Name: "x"}, StrategyRef: backupstrategy.StrategyRef("s"), TakenAt: metav1.Now(),
	}}
}

func (n *tenant) restoreJob(name, backup, status string, finalizers ...string) client.Object {
	n.Helper()
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: n.meta(name), Spec: backupsv1alpha1.RestoreJobSpec{BackupRef: corev1.LocalObjectReference{Name: backup}}}
	job.Finalizers = finalizers
	return n.create(job, status)
}

// snapshot is what the driver makes for a BackupJob, by its labels.
func (n *tenant) snapshot(job string) *etcdv1alpha2.EtcdSnapshot {
	s := &etcdv1alpha2.EtcdSnapshot{ObjectMeta: metav1.ObjectMeta{
		Namespace: n.namespace, GenerateName: job + "-", Labels: map[string]string{backupsv1alpha1.LabelBackupJobName: job, backupsv1alpha1.LabelBackupJobNamespace: n.namespace},
	}}
	s.Spec.ClusterRef.Name = "etcd"
	s.Spec.Destination.S3 = &etcdv1alpha2.S3Location{Endpoint: "https://s3.example", Bucket: "b", CredentialsSecretRef: corev1.LocalObjectReference{Name: "c"}}
	return s
}

// What Cozystack's driver writes about etcds is refused, unless it has begun the job; all else passes, whoever writes.
func TestTheFenceGoesByWhoBeganAJob(t *testing.T) {
	n := newTenant(t)
	n.create(n.backup("etcd", "Etcd"), "")
	n.create(n.backup("postgres", "Postgres"), "")
	created := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error {
			return c.Create(t.Context(), o.DeepCopyObject().(client.Object), client.DryRunAll)
		} //nolint:errcheck,forcetypeassert // a copy is one
	}
	written := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error { return n.write(c, o, begun, client.DryRunAll) }
	}
	finalized := func(o client.Object) func(client.Client) error {
		return func(c client.Client) error {
			patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":["backups.cozystack.io/cleanup","cozy-etcd.io/restore"]}}`))
			return c.Patch(t.Context(), o.DeepCopyObject().(client.Object), patch, client.DryRunAll) //nolint:errcheck,forcetypeassert // a copy is one
		}
	}
	labelled := n.snapshot("our")
	labelled.Labels[backupsv1alpha1.LabelDriver] = backupsv1alpha1.LabelDriverUs
	orphan := n.restoreJob("orphan", "pruned", begun, "cozy-etcd.io/restore")
	n.backupJob("new", "Etcd", "")
	n.backupJob("its", "Etcd", begun)
	n.backupJob("our", "Etcd", begunByUs)
	n.backupJob("other", "Postgres", begun)
	for _, c := range []struct {
		name    string
		write   func(client.Client) error
		refused bool
	}{
		{"a new BackupJob", written(n.backupJob("a", "Etcd", "")), true},
		{"a BackupJob of ours", written(n.backupJob("b", "Etcd", begunByUs)), true},
		{"a BackupJob of its own", written(n.backupJob("c", "Etcd", begun)), false},
		{"a BackupJob of another kind", written(n.backupJob("d", "Postgres", "")), false},
		{"a snapshot for a new BackupJob", created(n.snapshot("new")), true},
		{"a snapshot for one of ours", created(n.snapshot("our")), true},
		{"a snapshot for its own", created(n.snapshot("its")), false},
		{"a snapshot with the label of ours, for which no BackupJob is looked at", created(labelled), false},
		{"a Backup for one of ours", created(n.backup("our", "Etcd")), true},
		{"a Backup for its own", created(n.backup("its", "Etcd")), false},
		{"a Backup of another kind", created(n.backup("other", "Postgres")), false},
		{"a new RestoreJob", written(n.restoreJob("e", "etcd", "")), true},
		{"a RestoreJob of ours", written(n.restoreJob("f", "etcd", begun, "cozy-etcd.io/restore")), true},
		{"a RestoreJob of ours without its Backup", written(orphan), true},
		{"a RestoreJob of its own", written(n.restoreJob("g", "etcd", begun)), false},
		{"a RestoreJob of another kind", written(n.restoreJob("h", "postgres", "")), false},
		{"a RestoreJob without a Backup", written(n.restoreJob("i", "nowhere", "")), false},
		{"the finalizers of a RestoreJob of ours", finalized(orphan), false},
	} {
		if c.refused {
			require.Eventually(t, func() bool { // the API server learns of policies and jobs a moment later
				err := c.write(n.rival)
				return err != nil && strings.Contains(err.Error(), "backed up and restored by cozy-etcd")
			}, time.Minute, 20*time.Millisecond, c.name)
		} else {
			require.NoError(t, c.write(n.rival), c.name)
		}
		require.NoError(t, c.write(n.admin), "%s, by a person", c.name)
	}
}

// The controller sees for itself that the fence works, without taking anybody's name, and begins nothing new once it is gone.
func TestTheFenceIsProven(t *testing.T) {
	n := newTenant(t)
	lease := held(time.Now())
	recorder := events.NewFakeRecorder(10)
	g := &Guard{Client: as(t, ours), Events: recorder, Now: time.Now, Namespace: "cozy", Own: "default"}
	g.synced.Store(true)
	g.holder.Store(&lease)
	n.create(n.backup("etcd", "Etcd"), "")
	work := &twoDrivers{n: n, jobs: map[string]By{}}
	for name, by := range map[string]By{"nobodys": Nobody, "ours": Us, "anothers": Other} {
		n.backupJob(name, "Etcd", map[By]string{Nobody: "", Us: begunByUs, Other: begun}[by])
		n.restoreJob("restore-"+name, "etcd", "")
		work.jobs[name], work.jobs["restore-"+name] = by, by
	}
	copied := n.restoreJob("restore-copied", "etcd", "") // from the manifest of one of ours, which has to be told that it restores nothing
	copied.SetLabels(map[string]string{backupsv1alpha1.LabelDriver: backupsv1alpha1.LabelDriverUs})
	copied.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRunAs: "another"})
	require.NoError(t, n.admin.Update(t.Context(), copied))
	pass := func(name string) bool {
		work.done = ""
		_, err := g.Wrap(work).Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKey{Namespace: n.namespace, Name: name}})
		require.NoError(t, err)
		return work.done == name
	}
	require.Eventually(t, func() bool { return pass("nobodys") && pass("restore-nobodys") && pass("restore-copied") }, time.Minute, 50*time.Millisecond)
	require.Empty(t, g.Blocked(t.Context()))
	require.True(t, pass("ours") && pass("restore-ours"))
	require.False(t, pass("anothers") || pass("restore-anothers"), "who has begun a job ends it")

	for _, o := range n.fence {
		if o.GetKind() == "ValidatingAdmissionPolicyBinding" {
			require.NoError(t, n.admin.Delete(t.Context(), o))
		}
	}
	require.Eventually(t, func() bool { return !pass("nobodys") && !pass("restore-nobodys") }, time.Minute, 50*time.Millisecond)
	require.True(t, pass("ours") && pass("restore-ours"), "what has begun goes on")
	require.Eventually(t, func() bool { // one answer serves for a second
		return strings.Contains(g.Blocked(t.Context()), `cozy/driver-0), and ValidatingAdmissionPolicy "etcd-takeover.cozy-etcd.io" does not keep it from etcds: set takeover.enabled`)
	}, time.Minute, 50*time.Millisecond)
	require.Contains(t, <-recorder.Events, ReasonStockDriverAlive)
	g.holder.Store(nil)
	require.True(t, pass("nobodys") && pass("anothers"), "without the driver there is nobody to keep off, and nobody to end what it began")
}

// twoDrivers is a reconciler whose jobs one of two drivers may have begun.
type twoDrivers struct {
	n    *tenant
	jobs map[string]By
	done string
}

func (w *twoDrivers) Reconcile(_ context.Context, req reconcile.Request) (reconcile.Result, error) {
	w.done = req.Name
	return reconcile.Result{}, nil
}

func (w *twoDrivers) Begun(ctx context.Context, key types.NamespacedName) (client.Object, By) {
	var job client.Object = &backupsv1alpha1.BackupJob{}
	if strings.HasPrefix(key.Name, "restore-") {
		job = &backupsv1alpha1.RestoreJob{}
	}
	require.NoError(w.n, w.n.admin.Get(ctx, key, job))
	return job, w.jobs[key.Name]
}
