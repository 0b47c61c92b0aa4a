package restorejob

import (
	"context"
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

func TestCheckFit(t *testing.T) {
	large := verifier.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 30}
	for _, c := range []struct {
		name     string
		size     any // of the volume
		verified verifier.Verified
		live     types.UID
		reason   string
	}{
		{"it fits", "4Gi", large, "u", ""},
		{"too small a volume", "1Gi", large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{"the same size as a number of bytes", int64(1 << 30), large, "u", backupsv1alpha1.ReasonVolumeTooSmall},
		{
			"mostly free pages, which staging drops", "1Gi", verifier.Verified{SizeBytes: 1 << 30, DatabaseBytes: 1 << 30, InUseBytes: 1 << 20},
			"u", "",
		},
		{"no size", nil, large, "u", ""},
		{"corrupt, with a live cluster", "4Gi", verifier.Verified{CorruptMember: "b2"}, "u", backupsv1alpha1.ReasonCorruptAlarm},
		{"corrupt, without a live cluster", "4Gi", verifier.Verified{CorruptMember: "b2"}, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := map[string]any{"version": "3.6.11", "storage": map[string]any{}}
			if c.size != nil {
				spec["storage"] = map[string]any{"size": c.size}
			}
			c.verified.Minor = "3.6"
			problem, err := checkFit(&checkpoint.Checkpoint{Cluster: map[string]any{"spec": spec}, Verified: &c.verified, PreviousUID: c.live},
				[]string{"3.6"})
			require.NoError(t, err)
			if c.reason == "" {
				require.Nil(t, problem)
				return
			}
			require.NotNil(t, problem)
			require.Equal(t, c.reason, problem.Reason)
		})
	}
}

func TestRestoreAndDryRunAreRefusedWhileANodeIsDead(t *testing.T) {
	t.Parallel()
	for name, dryRun := range map[string]bool{"restore": false, "dry run": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			f.setOptions("again", map[string]any{"dryRun": dryRun})
			pod, before := f.killNode(), f.cluster()
			if !dryRun {
				f.runUntilReason("again", backupsv1alpha1.ReasonRetrying)
				f.clockOffset = 2 * time.Minute
			}
			job := f.finish("again")
			require.Equal(t, "False/MemberPodStuck", condition(job, "Ready"), job.Status.Message)
			require.Contains(t, job.Status.Message, "delete pod "+pod+" --force")
			f.requireUntouched(before)
		})
	}
}

func TestIntactVolumesOfEndedPodsAreNotDeletedWithoutASafetySnapshot(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	f.setupTenant("again")
	f.ops.off = true
	before := f.cluster()
	for _, pod := range f.memberPods() {
		pod.Status.Phase = corev1.PodSucceeded
		require.NoError(t, f.admin.Status().Update(ctx, &pod))
		member := &etcdv1alpha2.EtcdMember{}
		require.NoError(t, f.admin.Get(ctx, client.ObjectKeyFromObject(&pod), member))
		meta.FindStatusCondition(member.Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
		require.NoError(t, f.admin.Status().Update(ctx, member))
	}
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	f.clockOffset = 3 * time.Minute
	job := f.run("again", settled)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "Their volumes are intact")
	f.finish("again")
	f.requireUntouched(before)
}

// A node is down and the other members serve. The Pod on that node would terminate only if it is force-deleted.
func TestClusterIsNotDeletedWhileAPodCannotTerminate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.ns}}
	require.NoError(t, f.admin.Create(t.Context(), node))
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	require.NoError(t, f.admin.Status().Update(t.Context(), node))
	pods := &corev1.PodList{}
	require.NoError(t, f.admin.List(t.Context(), pods, client.InNamespace(f.ns), client.HasLabels{etcdv1alpha2.LabelCluster}))
	pod := &pods.Items[0]
	require.NoError(t, f.admin.SubResource("binding").Create(t.Context(), pod,
		&corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: node.Name}}))

	before := f.cluster()
	job := f.runUntilReason("again", backupsv1alpha1.ReasonRetrying)
	require.Contains(t, job.Status.Message,
		"Pod "+pod.Name+` would block the recreation of the cluster, because node "`+node.Name+`" is not ready`)
	require.Equal(t, before.GetUID(), f.cluster().GetUID())
	require.Nil(t, f.suspended(), "the release is not suspended")

	require.NoError(t, f.admin.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	job = f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.NoError(t, f.admin.Delete(t.Context(), node))
}

// Without a safety snapshot, which the operator would take, nothing else shows that the operator is running.
func TestClusterIsNotDeletedWithoutAnOperator(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.setOptions("again", map[string]any{"safetySnapshot": false})
	f.operatorRuns = errors.New("the operator is not running")
	before := f.cluster()
	require.Contains(t, f.runUntilReason("again", backupsv1alpha1.ReasonRetrying).Status.Message, "the operator is not running")
	require.Equal(t, before.GetUID(), f.cluster().GetUID())
	f.operatorRuns = nil
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

func TestPodStuckTerminating(t *testing.T) {
	node := func(name string, ready corev1.ConditionStatus) *corev1.Node {
		conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: conditions}}
	}
	r := readerOf(node("good", corev1.ConditionTrue), node("dead", corev1.ConditionUnknown))
	for _, c := range []struct {
		node  string
		phase corev1.PodPhase
		since time.Duration // since its deletion was due; 0 if it is not being deleted
		want  string
	}{
		{"good", corev1.PodRunning, 0, ""},
		{"good", corev1.PodRunning, pods.TerminationSlack, ""},
		{"good", corev1.PodRunning, pods.TerminationSlack + time.Second, `it should have terminated at 2026-03-01T11:58:59Z on node "good"`},
		{"dead", corev1.PodRunning, 0, `node "dead" is not ready`},
		{"dead", corev1.PodFailed, 0, ""}, // it was evicted before the node died
		{"gone", corev1.PodRunning, 0, ""},
		{"", corev1.PodPending, 0, ""},
	} {
		noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: c.node}, Status: corev1.PodStatus{Phase: c.phase}}
		if c.since > 0 {
			at := metav1.NewTime(noon.Add(-c.since))
			pod.DeletionTimestamp = &at
		}
		got, err := pods.StuckTerminating(t.Context(), r.preflight().Reader, pod, noon)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c)
	}
}

// certificates creates the TLS Secrets that members mount.
func (f *fixture) certificates(secrets ...string) {
	f.t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey("etcd-client."+f.ns+".svc", nil, nil)
	require.NoError(f.t, err)
	_, ca := pem.Decode(chain)
	for _, name := range secrets {
		f.secret(name, map[string][]byte{"ca.crt": ca, corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key})
	}
}

// storageClass creates a StorageClass, which all namespaces share.
func (f *fixture) storageClass(name string) {
	f.t.Helper()
	require.NoError(f.t, f.admin.Create(f.t.Context(),
		&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: name}, Provisioner: "tests/none"}))
}

// Running members no longer need their Secrets and StorageClass to exist, but their replacements do.
func TestPrerequisitesOfNewMembersAreCheckedBeforeTheDeletion(t *testing.T) {
	for _, c := range []struct {
		name, reason, message string
		value                 any
		path                  []string
	}{
		{
			"a peer certificate that is gone", backupsv1alpha1.ReasonMemberSecretInvalid,
			`spec.tls.peer.secretRef: no new member could start or be trusted with Secret "gone"`,
			"gone", []string{"spec", "tls", "peer", "secretRef", "name"},
		},
		{
			"a storage class that is gone", backupsv1alpha1.ReasonStorageClassNotFound, `spec.storage.storageClassName is "gone"`,
			"gone", []string{"spec", "storage", "storageClassName"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			job := newJob("again")
			job.Spec.Options.Raw = []byte(`{"safetySnapshot":false}`)
			f.create(newRelease(), newBackup(), job)
			cluster := chartCluster(f.ns, true)
			require.NoError(t, unstructured.SetNestedField(cluster.Object, c.value, c.path...))
			f.apply(cluster)
			f.ops.up()
			before := f.cluster()
			ended := f.finish("again")
			require.Equal(t, "True/"+c.reason, condition(ended, "Stalled"), ended.Status.Message)
			require.Contains(t, ended.Status.Message, c.message)
			require.Equal(t, before.GetUID(), f.cluster().GetUID())
			require.NotContains(t, f.writes, "delete EtcdCluster")
			require.Empty(t, f.checkpoints())
		})
	}
}

// forbiddenReader simulates the API server for a controller with an outdated role.
type forbiddenReader struct{ client.Reader }

func (forbiddenReader) Get(_ context.Context, key client.ObjectKey, _ client.Object, _ ...client.GetOption) error {
	return apierrors.NewForbidden(storagev1.Resource("storageclasses"), key.Name, nil)
}

func ofClass(name string) *etcdv1alpha2.EtcdCluster {
	return &etcdv1alpha2.EtcdCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: "t", Name: "etcd"},
		Spec:       etcdv1alpha2.EtcdClusterSpec{Storage: etcdv1alpha2.StorageSpec{StorageClassName: &name}},
	}
}

// An error here would make the restore retry forever while it holds the lock.
func TestUnreadableStorageClassIsNotChecked(t *testing.T) {
	r := &Reconciler{Tools: Tools{Reader: forbiddenReader{}}}
	require.NoError(t, r.preflight().CheckStorageClass(t.Context(), ofClass("fast"), false))
}

func TestStorageClassOrAnAvailableVolumeIsEnough(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	check := func(class string, medium etcdv1alpha2.StorageMedium) error {
		cluster := ofClass(class)
		cluster.Spec.Storage.Medium = medium
		return f.reconciler().preflight().CheckStorageClass(t.Context(), cluster, false)
	}
	require.NoError(t, f.reconciler().preflight().CheckStorageClass(t.Context(), &etcdv1alpha2.EtcdCluster{}, false),
		"the API server chooses the default class")
	require.NoError(t, check(f.ns, "Memory"))
	require.ErrorContains(t, check(f.ns, ""), "recreate the class")

	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: f.ns}, Spec: corev1.PersistentVolumeSpec{
		StorageClassName: f.ns, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		PersistentVolumeSource: corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/x"}},
	}}
	require.NoError(t, f.admin.Create(t.Context(), volume))
	require.ErrorContains(t, check(f.ns, ""), "nor an available volume", "not yet available")
	volume.Status.Phase = corev1.VolumeAvailable
	require.NoError(t, f.admin.Status().Update(t.Context(), volume))
	require.NoError(t, check(f.ns, ""))
	require.NoError(t, f.admin.Delete(t.Context(), volume))

	f.storageClass(f.ns)
	require.NoError(t, check(f.ns, ""))
}

// Claims get the default class at creation, so those of running members keep it even if it is no longer the default.
func TestClusterIsNotDeletedIfItsDefaultClassIsGone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, f.admin.List(t.Context(), claims, client.InNamespace(f.ns)))
	previous, claim := "previous", claims.Items[0].DeepCopy()
	claim.ObjectMeta = metav1.ObjectMeta{Name: "data-of-a-class", Labels: claim.Labels, OwnerReferences: claim.OwnerReferences}
	claim.Spec.StorageClassName = &previous
	f.create(claim)
	before := f.cluster()
	ended := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonStorageClassNotFound, condition(ended, "Stalled"), ended.Status.Message)
	require.Contains(t, ended.Status.Message, `mark one as the default, as "previous" was`)
	f.requireUntouched(before)
}

// memberClaim returns a claim of a member of cluster etcd in namespace t.
func memberClaim(class, volume string) *corev1.PersistentVolumeClaim {
	yes := true
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Namespace: "t", Name: "data-" + volume, Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "x/v1", Kind: "EtcdMember", Name: "etcd-1", UID: "m", Controller: &yes}},
	}, Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class, VolumeName: volume}}
}

func volumeOf(
	class, name string, phase corev1.PersistentVolumePhase, policy corev1.PersistentVolumeReclaimPolicy,
) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.PersistentVolumeSpec{StorageClassName: class, PersistentVolumeReclaimPolicy: policy},
		Status:     corev1.PersistentVolumeStatus{Phase: phase},
	}
}

func readerOf(existing ...client.Object) *Reconciler {
	return &Reconciler{Tools: Tools{Reader: fake.NewClientBuilder().WithObjects(existing...).Build()}}
}

func TestCheckDefaultClass(t *testing.T) {
	class := func(value string) *storagev1.StorageClass {
		return &storagev1.StorageClass{
			ObjectMeta: metav1.ObjectMeta{Name: "c", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": value}},
		}
	}
	check := func(cluster *etcdv1alpha2.EtcdCluster, existing ...client.Object) error {
		return readerOf(existing...).preflight().CheckDefaultClass(t.Context(), cluster, false)
	}
	none, claim := ofClass(""), memberClaim("previous", "a")
	none.Spec.Storage.StorageClassName = nil
	require.ErrorContains(t, check(none, claim, class("false")), "no StorageClass is the default any more")
	require.NoError(t, check(none, claim, class("true")))
	require.NoError(t, check(none, claim, class("false"), volumeOf("", "v", corev1.VolumeAvailable, "")))
	require.NoError(t, check(none, class("false")), "no claim has a class")
	require.NoError(t, check(ofClass("previous"), claim), "a named class is checked separately")

	local := class("true")
	local.Provisioner = preflight.NoProvisioner
	require.ErrorContains(t, check(none, claim, local),
		`volumes of class "c" are not provisioned dynamically, and 0 would be available where 3 are needed`)
}

// Local volumes are created manually. Those of the deleted members cannot be reused while they are retained.
func TestEnoughStaticVolumesMustBeAvailable(t *testing.T) {
	local := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "local"}, Provisioner: preflight.NoProvisioner}
	for _, class := range []string{"local", ""} {
		cluster, two := ofClass(class), int32(2)
		cluster.Spec.Replicas = &two
		check := func(keep bool, existing ...client.Object) error {
			return readerOf(append(existing, local)...).preflight().CheckStorageClass(t.Context(), cluster, keep)
		}
		bound := func(name string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
			return volumeOf(class, name, corev1.VolumeBound, policy)
		}
		a, b, free := memberClaim(class, "a"), memberClaim(class, "b"),
			volumeOf(class, "free", corev1.VolumeAvailable, corev1.PersistentVolumeReclaimRetain)
		retained, recycled := corev1.PersistentVolumeReclaimRetain, corev1.PersistentVolumeReclaimDelete
		require.ErrorContains(t, check(false, a, b, bound("a", retained), bound("b", retained), free),
			"1 would be available where 2 are needed")
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", retained), free))
		require.NoError(t, check(false, a, b, bound("a", recycled), bound("b", recycled)))
		require.ErrorContains(t, check(true, a, b, bound("a", recycled), bound("b", recycled)), "remove spec.options.keepOldVolumes")
		require.ErrorContains(t, check(false, a, bound("a", recycled), bound("c", recycled)), "1 would be available",
			"the other volume is not a member's")
		require.NoError(t, check(false, free), "no member exists, and one can start")
	}
}
