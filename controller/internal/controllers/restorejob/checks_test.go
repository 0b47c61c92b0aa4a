package restorejob

import (
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestRestoreAndDryRunAreRefusedWhileANodeIsDead(t *testing.T) {
	t.Parallel()
	for name, dryRun := range map[string]bool{"restore": false, "dry run": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			f.setOptions("again", map[string]any{"dryRun": dryRun})
			pod := f.killNode()
			before := f.cluster()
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
	f := newFixture(t)
	ctx := t.Context()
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
	node := &corev1.Node{Name: f.ns}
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

// The member guard has lowered readyMembers during a restart. The operator does not raise it while a member is joining.
func TestNodesAreCheckedWhileReadyMembersIsTooLow(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ctx := t.Context()
	f.setupTenant("again")
	f.setOptions("again", map[string]any{"safetySnapshot": false})
	f.ops.off = true

	node := &corev1.Node{Name: f.ns}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	require.NoError(t, f.admin.Create(ctx, node))
	binding := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: node.Name}}
	require.NoError(t, f.admin.SubResource("binding").Create(ctx, &f.memberPods()[0], binding))

	fitsNoNode := []byte(`{"spec":{"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":
		{"nodeSelectorTerms":[{"matchExpressions":[{"key":"removed-pool","operator":"Exists"}]}]}}}}}`)
	require.NoError(t, f.admin.Patch(ctx, f.cluster(), client.RawPatch(types.MergePatchType, fitsNoNode)))
	lowered := []byte(`{"status":{"readyMembers":1}}`)
	require.NoError(t, f.admin.Status().Patch(ctx, f.cluster(), client.RawPatch(types.MergePatchType, lowered)))

	job := f.run("again", settled)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonMembersUnschedulable, condition(job, "Ready"), job.Status.Message)
}

// Without a safety snapshot, which the operator would take, nothing else shows that the operator is running.
func TestClusterIsNotDeletedWithoutAnOperator(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.setOptions("again", map[string]any{"safetySnapshot": false})
	f.operatorRuns = errors.New("the operator is not running")
	before := f.cluster()
	require.Contains(t, f.runUntilReason("again", backupsv1alpha1.ReasonRetrying).Status.Message, "the operator is not running")
	require.Equal(t, before.GetUID(), f.cluster().GetUID())
	f.operatorRuns = nil
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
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
		&storagev1.StorageClass{Name: name, Provisioner: "tests/none"}))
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

// Claims get the default class at creation, so those of running members keep it even if it is no longer the default.
func TestClusterIsNotDeletedIfItsDefaultClassIsGone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	claims := &corev1.PersistentVolumeClaimList{}
	require.NoError(t, f.admin.List(t.Context(), claims, client.InNamespace(f.ns)))
	previous := "previous"
	claim := claims.Items[0].DeepCopy()
	claim.ObjectMeta = metav1.ObjectMeta{Name: "data-of-a-class", Labels: claim.Labels, OwnerReferences: claim.OwnerReferences}
	claim.Spec.StorageClassName = &previous
	f.create(claim)
	before := f.cluster()
	ended := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonStorageClassNotFound, condition(ended, "Stalled"), ended.Status.Message)
	require.Contains(t, ended.Status.Message, `mark one as the default, as "previous" was`)
	f.requireUntouched(before)
}
