package restorejob

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
)

func TestFenceIsSetFromBeforeTheDeletionUntilTheEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.failWrite = func(name string, o client.Object) error {
		switch name {
		case "delete EtcdCluster":
			require.True(t, deniedByFence(f.createEmpty()), "at the deletion")
		case "create EtcdCluster":
			err := f.createEmpty()
			require.True(t, deniedByFence(err), "before the recreation")
			require.ErrorContains(t, err, `RestoreJob "again" of namespace `+f.ns)
			require.ErrorContains(t, err, "kubectl -n "+f.ns+" delete lease etcd-lock.cozy-etcd.io")
			other := o.DeepCopyObject().(*unstructured.Unstructured)
			require.NoError(t, unstructured.SetNestedField(other.Object, "p/x.db", "spec", "bootstrap", "restore", "source", "s3", "key"))
			require.True(t, deniedByFence(f.admin.Create(t.Context(), other, client.DryRunAll)), "another object is refused")
			other = o.DeepCopyObject().(*unstructured.Unstructured)
			require.NoError(t, unstructured.SetNestedField(other.Object, "http://elsewhere:9000", "spec", "bootstrap", "restore", "source", "s3",
				"endpoint"))
			require.True(t, deniedByFence(f.admin.Create(t.Context(), other, client.DryRunAll)),
				"the same key at another endpoint is refused")
			other = chartCluster(f.ns, true)
			other.SetName("other")
			require.NoError(t, f.admin.Create(t.Context(), other, client.DryRunAll), "other clusters are not affected")
		}
		return nil
	}
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
	require.Equal(t, "True/Fenced", condition(job, "Fenced"))
	require.Equal(t, "again", f.holder())
	job = f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	f.requireFenced(false)
	require.Empty(t, f.holder())
	require.Equal(t, "1001000", f.lease().Annotations[lock.AnnotationHighWater])
	require.Empty(t, f.lease().OwnerReferences)
}

// A restore that ends without a cluster leaves the fence, and the next one takes it over.
func TestFenceStaysIfTheRestoreLeavesNoCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.ops.off = true
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
	f.ops.off, f.ops.bootstrapFails = false, true
	job := f.finish("again")
	require.Equal(t, phaseFailed, job.Status.Phase)
	require.Contains(t, job.Status.Message, "kubectl -n "+f.ns+" delete lease etcd-lock.cozy-etcd.io")
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	f.requireFenced(true)
	require.Empty(t, f.holder())

	f.ops.bootstrapFails = false
	f.create(newJob("then"))
	job = f.finish("then")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	f.requireFenced(false)
	start, _, _ := unstructured.NestedString(f.cluster().Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	require.Contains(t, start, string(job.UID))
}

func TestAbortedRestoreRemovesItsFence(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		l := f.lease()
		return l != nil && l.Labels[lock.LabelFence] != ""
	})
	require.NoError(t, f.admin.Delete(t.Context(), f.job("again")))
	f.finish("again")
	f.requireFenced(false)
	require.Empty(t, f.holder())
	require.Nil(t, f.suspended())
	require.False(t, has(f.cluster(), "spec", "bootstrap"))
}

// The Lease is deleted. Before the cluster's deletion the restore retakes the lock; after it, the restore first sets the fence again.
func TestLeaseDeletedDuringARestoreIsRecreated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	taken := map[string]bool{"create ConfigMap": false, "create EtcdCluster": false}
	f.failWrite = func(name string, _ client.Object) error {
		if already, here := taken[name]; already || !here {
			return nil
		}
		taken[name] = true
		require.NoError(t, f.admin.Delete(t.Context(), f.lease()))
		return fmt.Errorf("fault at %s", name)
	}
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.True(t, taken["create EtcdCluster"])
	require.Equal(t, 3, count(f.writes, "create Lease"), "%q", f.writes)
	require.Empty(t, f.holder())
}

// The highest revision that restores have reached outlives their checkpoints.
func TestRestoreStartsAboveTheHighWaterMark(t *testing.T) {
	t.Parallel()
	for annotation, want := range map[string]int64{"5000000": 6000000, "not a number": 1001000, "9223372036854775807": 1001000} {
		f := newFixture(t)
		f.setupSingleMember("again")
		lease := &coordinationv1.Lease{}
		lease.Name, lease.Annotations = lock.Name("etcd"), map[string]string{lock.AnnotationHighWater: annotation}
		f.create(lease)
		require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
		require.Equal(t, fmt.Sprint(want), f.lease().Annotations[lock.AnnotationHighWater], annotation)
	}
}

// Without the policy the API server admits an empty cluster. The deletion proceeds only with the flag, and the status says so.
func TestMissingFenceRequiresTheFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	before := f.cluster()
	f.failWrite = func(name string, o client.Object) error {
		if u, ok := o.(*unstructured.Unstructured); ok && name == "dry-run EtcdCluster" && !has(u, "spec", "bootstrap") {
			return apierrors.NewAlreadyExists(schema.GroupResource{Resource: "etcdclusters"}, "etcd")
		}
		return nil
	}
	f.clockOffset = -5 * time.Minute // extends the grace period for slow machines
	f.runUntilReason("again", backupsv1alpha1.ReasonFencing)
	f.clockOffset = replace.FenceGrace + time.Second
	job := f.runUntilReason("again", backupsv1alpha1.ReasonFenceMissing)
	require.Equal(t, "False/FenceMissing", condition(job, "Fenced"))
	require.Contains(t, job.Status.Message, "--allow-missing-fence")
	require.Contains(t, job.Status.Message, "annotate the Namespace")
	require.NotContains(t, f.writes, "delete EtcdCluster")
	require.Equal(t, before.GetUID(), f.cluster().GetUID())

	f.missingFence = true
	job = f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") == "True/FormerClusterGone" })
	require.Equal(t, "False/FenceMissing", condition(job, "Fenced"))
	require.Contains(t, messageOf(job, "Fenced"), "do not edit the application")
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	require.Equal(t, "False/FenceLifted", condition(f.job("again"), "Fenced"))
}

// freezeNamespace installs a policy that refuses all updates of the Namespace.
func (f *fixture) freezeNamespace() (unfreeze func()) {
	ctx := f.t.Context()
	name := metav1.ObjectMeta{Name: "frozen-" + f.ns}
	updates := admissionv1.NamedRuleWithOperations{ResourceNames: []string{f.ns},
		Operations: []admissionv1.OperationType{admissionv1.Update},
		Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"namespaces"}}}
	policy := &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: name}
	policy.Spec.MatchConstraints = &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{updates}}
	policy.Spec.Validations = []admissionv1.Validation{{Expression: "false", Message: "the Namespace is frozen"}}
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: name}
	binding.Spec.PolicyName = policy.Name
	binding.Spec.ValidationActions = []admissionv1.ValidationAction{admissionv1.Deny}
	require.NoError(f.t, f.admin.Create(ctx, policy))
	require.NoError(f.t, f.admin.Create(ctx, binding))
	f.await(func() bool {
		return fence.SetForCheck(ctx, f.admin, client.ObjectKey{Namespace: f.ns, Name: "etcd"}, client.DryRunAll) != nil
	})
	return func() { require.NoError(f.t, f.admin.Delete(ctx, binding)) }
}

func TestRollbackDeletesNothingUntilTheFenceAdmitsIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.failSeed(false)
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return f.clusterRecreated() })
	unfreeze := f.freezeNamespace()

	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		require.Equal(t, 1, count(f.writes, "delete EtcdCluster"))
		return strings.Contains(job.Status.Message, "does not admit the rollback yet")
	})

	unfreeze()
	require.Equal(t, "True/RolledBack", condition(f.finish("again"), "RolledBack"))
}

func TestRestoreIsRefusedIfItCannotAnnotateTheNamespace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.freezeNamespace()

	job := f.finish("again")
	require.Equal(t, "True/FenceMissing", condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "the Namespace is frozen")
	require.NotContains(t, f.writes, "patch HelmRelease")
	require.NotContains(t, f.writes, "delete EtcdCluster")
}

func TestRestoreOfADeletedClusterIsRefusedIfItCannotAnnotateTheNamespace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("first")
	f.ops.bootstrapFails = true
	f.setOptions("first", map[string]any{"safetySnapshot": false})
	f.finish("first")
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	f.freezeNamespace()

	f.create(newJob("again"))
	job := f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		require.Empty(t, condition(job, "Fenced"), "the job must not wait for the fence")
		return Finished(job)
	})
	require.Equal(t, "True/FenceMissing", condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "the Namespace is frozen")
	require.Contains(t, job.Status.Message, "kubectl label namespace "+f.ns)
}
