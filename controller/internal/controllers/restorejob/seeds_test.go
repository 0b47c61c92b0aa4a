package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// A restored member lets go of its snapshot when it stands on its own data, and never before: with neither, its next Pod would begin an empty cluster.
func TestSeedsLetGoOfTheirSnapshot(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	cluster := chartCluster(g.ns, true)
	g.create(cluster)
	g.ops.up()
	name := client.ObjectKey{Namespace: g.ns, Name: g.ops.name(g.cluster(), 0)}
	m, c := &etcdv1alpha2.EtcdMember{}, &etcdv1alpha2.EtcdCluster{}
	edit := func(change func()) {
		t.Helper()
		require.NoError(t, g.admin.Get(t.Context(), name, m))
		require.NoError(t, g.admin.Get(t.Context(), client.ObjectKey{Namespace: g.ns, Name: "etcd"}, c))
		change()
		member, whole := m.DeepCopy(), c.DeepCopy()
		require.NoError(t, g.admin.Update(t.Context(), m))
		member.ResourceVersion = m.ResourceVersion
		require.NoError(t, g.admin.Status().Update(t.Context(), member))
		require.NoError(t, g.admin.Update(t.Context(), c))
		whole.ResourceVersion = c.ResourceVersion
		require.NoError(t, g.admin.Status().Update(t.Context(), whole))
	}
	lets := func() bool {
		t.Helper()
		seeds := &SeedCleaner{Client: g.watched(), Reader: g.admin}
		_, err := seeds.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		require.NoError(t, err)
		require.NoError(t, g.admin.Get(t.Context(), name, m))
		return m.Spec.Restore == nil
	}
	ready := func() *metav1.Condition {
		return meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady)
	}
	id := ""
	edit(func() {
		m.Spec.Restore = &etcdv1alpha2.RestoreSpec{Source: etcdv1alpha2.SnapshotLocation{S3: &etcdv1alpha2.S3Location{Endpoint: "http://s3:9000", Bucket: "b", Key: "k"}}}
		m.Spec.Restore.Source.S3.CredentialsSecretRef.Name = "creds"
	})
	require.False(t, lets(), "no restore of ours made this cluster")
	edit(func() {
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, backupsv1alpha1.AnnotationRestoredBy, "a job of long ago")
		id, c.Status.ClusterID = c.Status.ClusterID, ""
	})
	require.False(t, lets(), "no cluster ID is known")
	edit(func() { c.Status.ClusterID, m.Status.IsVoter = id, false })
	require.False(t, lets(), "a learner")
	edit(func() { m.Status.IsVoter, ready().Status = true, metav1.ConditionFalse })
	require.False(t, lets(), "not ready")
	edit(func() { ready().Status = metav1.ConditionTrue })
	require.True(t, lets())
	require.Equal(t, []string{"patch EtcdMember"}, g.writes)
	require.True(t, lets())
	require.Len(t, g.writes, 1, "there is nothing left to do")
}

// The Pod that read a snapshot runs its init container again after a restart of its node, so the Secret stays for as long as that Pod.
func TestTheSecretOfARestoredPodStays(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	secret := func(name string) *corev1.Secret {
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: g.ns, Name: name}}
	}
	init := corev1.Container{Name: "restore", Image: "operator", Env: []corev1.EnvVar{{Name: "PLAIN", Value: "x"}, {Name: "AWS_ACCESS_KEY_ID", ValueFrom: &corev1.EnvVarSource{
		SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: "creds"}, Key: "AWS_ACCESS_KEY_ID"},
	}}}}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "etcd-seed", Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}},
		Spec:       corev1.PodSpec{InitContainers: []corev1.Container{init}, Containers: []corev1.Container{{Name: "etcd", Image: "etcd"}}},
	}
	other := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "etcd-other", Labels: pod.Labels}, Spec: corev1.PodSpec{Containers: pod.Spec.Containers}}
	g.create(secret("creds"), secret("free"), pod, other)
	var err error
	g.await(func() bool { err = g.admin.Delete(t.Context(), secret("creds"), client.DryRunAll); return err != nil })
	require.True(t, apierrors.IsForbidden(err), "%v", err)
	require.ErrorContains(t, err, `Pod "etcd-seed" read its snapshot with this Secret`)
	require.NoError(t, g.admin.Delete(t.Context(), secret("free")))
	require.NoError(t, g.admin.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	g.await(func() bool { return g.admin.Delete(t.Context(), secret("creds")) == nil })
}
