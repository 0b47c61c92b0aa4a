package backupjob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// guarded is a cluster with spec.auth as the operator leaves it while root's Secret is missing: the members are ready, and the cluster's status has not heard of it.
func (s *stage) guarded() *etcdv1alpha2.EtcdCluster {
	s.Helper()
	c := s.cluster("guarded", 3, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: "etcd-root"}}
		spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: &corev1.LocalObjectReference{Name: "etcd-server-tls"}}}
	})
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionFalse, Reason: etcdv1alpha2.ReasonQuorumLost, LastTransitionTime: metav1.NewTime(s.now.Add(-time.Hour)),
	})
	require.NoError(s, s.Status().Update(s.Context(), c))
	return c
}

func (s *stage) root(password string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "etcd-root"}, StringData: map[string]string{"password": password}}
}

func TestTheSecretOfRootsPasswordIsAwaited(t *testing.T) {
	s := newStage(t)
	s.guarded()
	j := s.jobOf("guarded", "nightly")
	again := s.rest(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, `Secret "etcd-root" with the password of etcd's root`)
	require.Equal(t, recheckCredentials, again.RequeueAfter, "Secrets are not watched")
	require.Empty(t, s.snapshots(), "the operator would leave it Pending for a quarter of an hour and let it fail")

	s.create(s.root("hunter2"))
	s.rest(j)
	require.Equal(t, etcdv1alpha2.EtcdSnapshotPhase(""), s.snapshot(j).Status.Phase)
	require.NotEmpty(t, s.snapshot(j).Name)
}

func TestTheSecretOfRootsPasswordIsEmpty(t *testing.T) {
	s := newStage(t)
	s.guarded()
	s.create(s.root(""))
	j := s.jobOf("guarded", "nightly")
	s.rest(j)
	s.requireFailed(j, backupsv1alpha1.ReasonCredentialsSecretInvalid, `Secret "etcd-root" with the password of etcd's root (spec.auth of the EtcdCluster): key password is missing or empty`)
}

// The operator leaves a snapshot Pending, without a word, until authentication is on.
func TestASnapshotThatWaitsForAuthentication(t *testing.T) {
	s := newStage(t)
	c := s.guarded()
	s.create(s.root("hunter2"))
	j := s.jobOf("guarded", "nightly")
	s.rest(j)
	snapshot := s.snapshot(j)
	snapshot.Status.Phase = etcdv1alpha2.SnapshotPending
	require.NoError(t, s.Status().Update(t.Context(), snapshot))
	s.now = s.now.Add(time.Minute)
	s.rest(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotPending, `is still Pending after 30s: the etcd operator waits until it has turned on the authentication of EtcdCluster "guarded"`)
	require.Contains(t, j.Status.Message, `Secret "etcd-root"`)

	c.Status.AuthEnabled = true
	require.NoError(t, s.Status().Update(t.Context(), c))
	s.rest(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotPending, "does it run?")
}
