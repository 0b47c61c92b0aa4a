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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// A restored member's snapshot reference is removed only once it has its own data. With neither, its next Pod would start an empty cluster.
func TestSeedCleanerRemovesTheSnapshotReference(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	cluster := chartCluster(f.ns, true)
	f.create(cluster)
	f.ops.up()
	name := client.ObjectKey{Namespace: f.ns, Name: f.ops.name(f.cluster(), 0)}
	m := &etcdv1alpha2.EtcdMember{}
	c := &etcdv1alpha2.EtcdCluster{}
	edit := func(change func()) {
		t.Helper()
		require.NoError(t, f.admin.Get(t.Context(), name, m))
		require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, c))
		change()
		member := m.DeepCopy()
		updated := c.DeepCopy()
		require.NoError(t, f.admin.Update(t.Context(), m))
		member.ResourceVersion = m.ResourceVersion
		require.NoError(t, f.admin.Status().Update(t.Context(), member))
		require.NoError(t, f.admin.Update(t.Context(), c))
		updated.ResourceVersion = c.ResourceVersion
		require.NoError(t, f.admin.Status().Update(t.Context(), updated))
	}
	cleaned := func() bool {
		t.Helper()
		cleaner := &restorecleanup.Seeds{
			Client:   f.interceptedClient(),
			Uncached: deps.Uncached{Reader: f.admin}}
		_, err := cleaner.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		require.NoError(t, err)
		require.NoError(t, f.admin.Get(t.Context(), name, m))
		return m.Spec.Restore == nil
	}
	ready := func() *metav1.Condition {
		return meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady)
	}
	id := ""
	edit(func() {
		m.Spec.Restore = &etcdv1alpha2.RestoreSpec{
			Source: etcdv1alpha2.SnapshotLocation{S3: &etcdv1alpha2.S3Location{Endpoint: "http://s3:9000", Bucket: "b", Key: "k"}},
		}
		m.Spec.Restore.Source.S3.CredentialsSecretRef.Name = "creds"
	})
	require.False(t, cleaned(), "the cluster was not restored by this controller")
	edit(func() {
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, backupsv1alpha1.AnnotationRestoredBy, "an earlier job")
		id = c.Status.ClusterID
		c.Status.ClusterID = ""
	})
	require.False(t, cleaned(), "no cluster ID is known")
	edit(func() {
		c.Status.ClusterID = id
		m.Status.IsVoter = false
	})
	require.False(t, cleaned(), "a learner")
	edit(func() {
		m.Status.IsVoter = true
		ready().Status = metav1.ConditionFalse
	})
	require.False(t, cleaned(), "not ready")
	edit(func() { ready().Status = metav1.ConditionTrue })
	require.True(t, cleaned())
	require.Equal(t, []string{"patch EtcdMember"}, f.writes)
	require.True(t, cleaned())
	require.Len(t, f.writes, 1, "there is nothing left to do")
}

// The Pod that read a snapshot reruns its init container after a node restart, so the Secret is protected as long as that Pod exists.
func TestSecretOfARestoredPodCannotBeDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	secret := func(name string) *corev1.Secret {
		return &corev1.Secret{Namespace: f.ns, Name: name}
	}
	init := corev1.Container{Name: "restore", Image: "operator",
		Env: []corev1.EnvVar{{Name: "PLAIN", Value: "x"}, {Name: "AWS_ACCESS_KEY_ID", ValueFrom: &corev1.EnvVarSource{
			SecretKeyRef: &corev1.SecretKeySelector{Name: "creds", Key: "AWS_ACCESS_KEY_ID"},
		}}}}
	pod := &corev1.Pod{
		Name: "etcd-seed", Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
		Spec: corev1.PodSpec{InitContainers: []corev1.Container{init}, Containers: []corev1.Container{{Name: "etcd", Image: "etcd"}}},
	}
	cluster := chartCluster(f.ns, true)
	cluster.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestoredBy: "an earlier job"})
	f.create(cluster)
	f.ops.up()
	// This member has no spec.restore and no annotation, as earlier versions leave it.
	seed := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: f.ops.name(f.cluster(), 0)}, seed))
	seed.ObjectMeta = metav1.ObjectMeta{Name: pod.Name}
	f.create(secret("creds"), secret("free"), seed, pod)
	reconcile := func() {
		cleaner := &restorecleanup.Seeds{Common: depstest.New(f.admin, nil, nil)}
		_, err := cleaner.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(seed)})
		require.NoError(t, err)
	}

	reconcile()
	var err error
	f.await(func() bool { err = f.admin.Delete(t.Context(), secret("creds"), client.DryRunAll); return err != nil })
	require.True(t, apierrors.IsForbidden(err), "%v", err)
	require.ErrorContains(t, err, `Pod "etcd-seed" read its snapshot with this Secret`)
	require.NoError(t, f.admin.Delete(t.Context(), secret("free")))
	require.NoError(t, f.admin.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	reconcile()
	f.await(func() bool { return f.admin.Delete(t.Context(), secret("creds")) == nil })
}
