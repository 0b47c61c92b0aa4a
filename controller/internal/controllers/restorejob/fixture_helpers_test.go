package restorejob

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// runUntilReason runs a job until its Ready condition has the reason.
func (f *fixture) runUntilReason(name, reason string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	return f.run(name, func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.HasSuffix(condition(j, "Ready"), "/"+reason)
	})
}

func (f *fixture) suspended() any {
	value, _, _ := unstructured.NestedFieldNoCopy(f.helmRelease().Object, "spec", "suspend")
	return value
}

func (f *fixture) patchCluster(patch string) {
	f.t.Helper()
	mergePatch := client.RawPatch("application/merge-patch+json", []byte(patch))
	require.NoError(f.t, f.admin.Patch(f.t.Context(), f.cluster(), mergePatch))
}

func (f *fixture) patchRelease(patch string) {
	f.t.Helper()
	mergePatch := client.RawPatch("application/merge-patch+json", []byte(patch))
	require.NoError(f.t, f.admin.Patch(f.t.Context(), f.helmRelease(), mergePatch))
}

// requireUntouched asserts that a failed restore changed nothing.
func (f *fixture) requireUntouched(before *unstructured.Unstructured) {
	f.t.Helper()
	after := f.cluster()
	require.Equal(f.t, before.GetUID(), after.GetUID())
	require.Equal(f.t, before.GetGeneration(), after.GetGeneration())
	require.Nil(f.t, after.GetDeletionTimestamp())
	if hr := f.helmRelease(); hr != nil {
		require.Equal(f.t, []string{"tests/helm"}, hr.GetFinalizers())
		require.Empty(f.t, hr.GetAnnotations())
	}
	require.Empty(f.t, f.checkpoints())
}

func messageOf(job *backupsv1alpha1.RestoreJob, kind string) string {
	for _, c := range job.Status.Conditions {
		if c.Type == kind {
			return c.Message
		}
	}
	return ""
}

// lease returns the application's Lease, or nil.
func (f *fixture) lease() *coordinationv1.Lease {
	f.t.Helper()
	o := &coordinationv1.Lease{}
	if err := f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: lock.Name("etcd")}, o); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return o
}

// holder returns the name of the lock's holder, or "".
func (f *fixture) holder() string {
	f.t.Helper()
	if o := f.lease(); o != nil && lock.HolderOf(o) != nil {
		return lock.HolderOf(o).Name
	}
	return ""
}

// createEmpty creates an empty cluster in a dry run, as Flux or a tenant might try to.
func (f *fixture) createEmpty() error {
	return f.admin.Create(f.t.Context(), chartCluster(f.ns, true), client.DryRunAll)
}

func (f *fixture) requireFenced(want bool) {
	f.t.Helper()
	require.Equal(f.t, want, f.lease().Labels[lock.LabelFence] == lock.LabelFenceValue)
	if want {
		require.True(f.t, deniedByFence(f.createEmpty()))
		return
	}
	f.await(func() bool { return !deniedByFence(f.createEmpty()) }) // the API server notices with a delay
}

// setOptions sets spec.options of a job that has not been reconciled yet.
func (f *fixture) setOptions(job string, options map[string]any) {
	f.t.Helper()
	raw, err := json.Marshal(options)
	require.NoError(f.t, err)
	j := f.job(job)
	j.Spec.Options = &runtime.RawExtension{Raw: raw}
	require.NoError(f.t, f.admin.Update(f.t.Context(), j))
}

// setupWithoutSafety creates a tenant whose job disables the safety snapshot.
func (f *fixture) setupWithoutSafety(job string) {
	f.t.Helper()
	f.setupTenant(job)
	f.setOptions(job, map[string]any{"restoreTimeoutSeconds": 900, "safetySnapshot": false})
}

func (f *fixture) snapshots() []etcdv1alpha2.EtcdSnapshot {
	list := &etcdv1alpha2.EtcdSnapshotList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
	return list.Items
}

func (f *fixture) backup(name string) *backupsv1alpha1.Backup {
	b := &backupsv1alpha1.Backup{}
	if err := f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: name}, b); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return b
}

// drainEvents returns the events since the last call.
func (f *fixture) drainEvents() string {
	var all []string
	for {
		select {
		case e := <-f.events.Events:
			all = append(all, e)
		default:
			return strings.Join(all, "\n")
		}
	}
}

func (f *fixture) report(job string) (report.Report, *corev1.ConfigMap) {
	f.t.Helper()
	cm := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: f.ns, Name: report.ConfigMapName(job)}
	require.NoError(f.t, f.admin.Get(f.t.Context(), key, cm))
	var r report.Report
	require.NoError(f.t, json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &r))
	return r, cm
}

func (f *fixture) memberPods() []corev1.Pod {
	pods := &corev1.PodList{}
	selector := client.HasLabels{etcdv1alpha2.LabelCluster}
	require.NoError(f.t, f.admin.List(f.t.Context(), pods, client.InNamespace(f.ns), selector))
	return pods.Items
}

// killNode puts one member's Pod on a node that does not report, and returns the Pod's name.
func (f *fixture) killNode() string {
	f.t.Helper()
	ctx := f.t.Context()
	pod := &f.memberPods()[0]
	node := &corev1.Node{Name: f.ns}
	require.NoError(f.t, f.admin.Create(ctx, node))
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	require.NoError(f.t, f.admin.Status().Update(ctx, node))
	require.NoError(f.t, f.admin.SubResource("binding").Create(ctx, pod,
		&corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: f.ns}}))
	return pod.Name
}

// settled reports whether a job has ended, or has begun to delete the cluster.
func settled(j *backupsv1alpha1.RestoreJob) bool {
	return j.Status.Phase.Terminal() || condition(j, "Deleted") != ""
}

// forceDelete removes the finalizers of a RestoreJob and deletes it.
func (f *fixture) forceDelete(name string) {
	f.t.Helper()
	job := f.job(name)
	require.NoError(f.t, f.admin.Patch(f.t.Context(), job,
		client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`))))
	require.NoError(f.t, f.admin.Delete(f.t.Context(), job))
}

func nested(u *unstructured.Unstructured, path ...string) (string, bool, error) {
	return unstructured.NestedString(u.Object, path...)
}

func has(u *unstructured.Unstructured, path ...string) bool {
	_, found, err := unstructured.NestedFieldNoCopy(u.Object, path...)
	return found && err == nil
}

// ownFields returns the leaf fields that the restore's field manager owns.
func ownFields(t *testing.T, u *unstructured.Unstructured) []string {
	t.Helper()
	var owned []string
	for _, e := range u.GetManagedFields() {
		if e.Manager == backupsv1alpha1.RestoreFieldManager {
			owned = append(owned, leaves("", clusterspec.DecodeFields(e))...)
		}
	}
	return owned
}

func leaves(prefix string, fields map[string]any) []string {
	var all []string
	for key, value := range fields {
		if below, ok := value.(map[string]any); ok && len(below) > 0 {
			all = append(all, leaves(prefix+"/"+key, below)...)
		} else {
			all = append(all, prefix+"/"+key)
		}
	}
	return all
}

func conditions(job *backupsv1alpha1.RestoreJob) map[string]string {
	all := map[string]string{}
	for _, c := range job.Status.Conditions {
		all[c.Type] = string(c.Status) + "/" + c.Reason
	}
	return all
}

func withoutBootstrap(u *unstructured.Unstructured) *unstructured.Unstructured {
	u = u.DeepCopy()
	unstructured.RemoveNestedField(u.Object, "spec", "bootstrap")
	return u
}

func (f *fixture) secret(name string, data map[string][]byte) {
	f.t.Helper()
	require.NoError(f.t, f.admin.Create(f.t.Context(),
		&corev1.Secret{Namespace: f.ns, Name: name, Data: data}))
}

func contains(job *backupsv1alpha1.RestoreJob, text string) bool {
	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	return ready != nil && strings.Contains(ready.Message, text)
}

func count(all []string, one string) int {
	n := 0
	for _, s := range all {
		if s == one {
			n++
		}
	}
	return n
}

// setupSingleMember creates a tenant with the store's credentials and one member, which is faster and goes through the
// same steps.
func (f *fixture) setupSingleMember(job string) {
	f.t.Helper()
	f.create(newRelease(), storeSecret("p"))
	u := chartCluster(f.ns, true)
	require.NoError(f.t, unstructured.SetNestedField(u.Object, int64(1), "spec", "replicas"))
	f.apply(u)
	f.ops.up()
	f.create(newBackup(), newJob(job)) // last, as in setupTenant
}

// startsFromSafety reports whether the cluster bootstraps from the safety snapshot.
func (f *fixture) startsFromSafety() bool {
	u := f.cluster()
	return u != nil && strings.Contains(sourceKey(u), "p/again-")
}

// failSeed makes the first member fail permanently: always, or only if the cluster starts from the Backup.
func (f *fixture) failSeed(always bool) {
	f.ops.seedFails = func() bool {
		if !f.clusterRecreated() {
			return false
		}
		return always || !f.startsFromSafety()
	}
}

func (f *fixture) clusterRecreated() bool {
	u := f.cluster()
	return u != nil && has(u, "spec", "bootstrap")
}

func stringField(u *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(u.Object, path...)
	return value
}

// sourceKey returns the key of the snapshot that a cluster starts from.
func sourceKey(u *unstructured.Unstructured) string {
	return stringField(u, "spec", "bootstrap", "restore", "source", "s3", "key")
}

func deniedByFence(err error) bool { return fence.Refused(err) }
