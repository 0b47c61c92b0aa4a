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

// authCluster creates a cluster with spec.auth as the operator leaves it while the root Secret is missing: the members are ready, but the
// cluster's status is outdated.
func (s *fixture) authCluster() *etcdv1alpha2.EtcdCluster {
	s.Helper()
	c := s.cluster("auth", 3, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: "etcd-root"}}
		spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: &corev1.LocalObjectReference{Name: "etcd-server-tls"}}}
	})
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionFalse, Reason: etcdv1alpha2.ReasonQuorumLost,
		LastTransitionTime: metav1.NewTime(s.now.Add(-time.Hour)),
	})
	require.NoError(s, s.Status().Update(s.Context(), c))
	return c
}

func (s *fixture) root(password string) *corev1.Secret {
	return &corev1.Secret{
		Namespace: s.namespace, Name: "etcd-root", StringData: map[string]string{"password": password},
	}
}

func TestRootPasswordSecretIsAwaited(t *testing.T) {
	s := newFixture(t)
	s.authCluster()
	j := s.jobOf("auth", "nightly")
	again := s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, `Secret "etcd-root" with the etcd root password`)
	require.Equal(t, recheckCredentials, again.RequeueAfter, "Secrets are not watched")
	require.Empty(t, s.snapshots(), "the operator would leave it Pending for 15 minutes and then fail it")

	s.create(s.root("hunter2"))
	s.converge(j)
	require.Equal(t, etcdv1alpha2.EtcdSnapshotPhase(""), s.snapshot(j).Status.Phase)
	require.NotEmpty(t, s.snapshot(j).Name)
}

func TestEmptyRootPasswordFailsTheJob(t *testing.T) {
	s := newFixture(t)
	s.authCluster()
	s.create(s.root(""))
	j := s.jobOf("auth", "nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonCredentialsSecretInvalid,
		`Secret "etcd-root" with the etcd root password (spec.auth of the EtcdCluster): key password is missing or empty`)
}

// The operator leaves a snapshot Pending, without a message, until authentication is enabled.
func TestASnapshotThatWaitsForAuthentication(t *testing.T) {
	s := newFixture(t)
	c := s.authCluster()
	s.create(s.root("hunter2"))
	j := s.jobOf("auth", "nightly")
	s.converge(j)
	snapshot := s.snapshot(j)
	snapshot.Status.Phase = etcdv1alpha2.SnapshotPending
	require.NoError(t, s.Status().Update(t.Context(), snapshot))
	s.now = s.now.Add(time.Minute)
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotPending,
		`is still Pending after 30s: the etcd operator is waiting to enable authentication on EtcdCluster "auth"`)
	require.Contains(t, j.Status.Message, `Secret "etcd-root"`)

	c.Status.AuthEnabled = true
	require.NoError(t, s.Status().Update(t.Context(), c))
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotPending, "check that it is running")
}
