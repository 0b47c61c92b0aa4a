package backupjob

import (
	"encoding/pem"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestMissingOrInvalidCredentials(t *testing.T) {
	s := newFixture(t)
	secret := s.credentials()
	require.NoError(t, s.Delete(t.Context(), secret))
	j := s.job("nightly")
	result := s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, `"creds"`)
	require.Equal(t, recheckCredentials, result.RequeueAfter, "Secrets are not watched")
	require.Contains(t, <-s.recorder.Events, backupsv1alpha1.ReasonWaitingForCredentials)

	bad := s.credentials()
	delete(bad.StringData, "AWS_SECRET_ACCESS_KEY")
	s.create(bad)
	other := s.job("other")
	s.converge(other)
	s.requireFailed(other, backupsv1alpha1.ReasonCredentialsSecretInvalid, "AWS_SECRET_ACCESS_KEY")

	require.NoError(t, s.Delete(t.Context(), bad))
	s.now = s.now.Add(DefaultDeadline)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, backupsv1alpha1.ReasonWaitingForCredentials)

	third := s.job("third")
	s.converge(third)
	s.create(s.credentials())
	s.converge(third)
	require.NotEmpty(t, s.snapshot(third).Name)
}

// usePlatformCredentials points the strategy to the platform's credentials, and returns the Secret that they are copied from.
func (s *fixture) usePlatformCredentials() types.NamespacedName {
	s.Helper()
	require.NoError(s, s.Patch(s.Context(), s.strategyObject(), client.RawPatch(types.MergePatchType,
		[]byte(`{"spec":{"template":{"destination":{"s3":{"credentialsSecretRef":{"name":"`+credentials.SecretName+`"}}}}}}`))))
	return types.NamespacedName{Namespace: s.namespace, Name: "platform"}
}

func platformSecret(name types.NamespacedName) *corev1.Secret {
	return &corev1.Secret{
		Namespace: name.Namespace, Name: name.Name,
		StringData: map[string]string{"accessKey": "id", "secretKey": "hunter2"},
	}
}

// The job continues as soon as an administrator creates the source Secret.
func TestPlatformCredentialsAreCopied(t *testing.T) {
	s := newFixture(t)
	source := s.usePlatformCredentials()
	s.r.Credentials = &credentials.Copier{Client: s, Reader: deps.Uncached{Reader: s}, Source: source}
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, source.String())
	s.create(platformSecret(source))
	s.converge(j)
	require.NotEmpty(t, s.snapshot(j).Name)
}

func TestOnlyAJobForAnExistingEtcdGetsDedicatedCredentials(t *testing.T) {
	s := newFixture(t)
	key := client.ObjectKey{Namespace: s.namespace, Name: credentials.DedicatedSecretName}
	patch := `{"spec":{"template":{"destination":{"s3":{"credentialsSecretRef":{"name":"` + key.Name + `"}}}}}}`
	require.NoError(t, s.Patch(t.Context(), s.strategyObject(), client.RawPatch(types.MergePatchType, []byte(patch))))
	source := types.NamespacedName{Namespace: s.namespace, Name: "bucket"}
	s.create(platformSecret(source))
	s.r.Credentials = &credentials.Copier{Client: s, Reader: deps.Uncached{Reader: s}, DedicatedSource: source}

	s.converge(s.jobOf("missing", "stray"))
	require.ErrorContains(t, s.Get(t.Context(), key, &corev1.Secret{}), "not found")

	j := s.job("nightly")
	s.converge(j)
	require.NotEmpty(t, s.snapshot(j).Name)
	require.NoError(t, s.Get(t.Context(), key, &corev1.Secret{}))
}

func TestMissingClassIsAwaited(t *testing.T) {
	s := newFixture(t)
	class := s.classObject(backupstrategy.StrategyRef(s.class))
	require.NoError(t, s.Delete(t.Context(), class))
	j := s.job("nightly")
	patient := s.job("patient")
	s.converge(patient)
	result := s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForBackupClass, s.class)
	require.True(t, meta.IsStatusConditionFalse(j.Status.Conditions, backupsv1alpha1.ConditionResolved))
	require.Equal(t, defaultBootstrap, result.RequeueAfter)

	s.now = s.now.Add(defaultBootstrap)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonBackupClassNotFound, s.class)

	s.now = s.now.Add(-time.Second)
	s.create(s.classObject(backupstrategy.StrategyRef(s.class)))
	s.converge(patient)
	require.NotEmpty(t, s.snapshot(patient).Name)
	require.True(t, meta.IsStatusConditionTrue(patient.Status.Conditions, backupsv1alpha1.ConditionResolved))
}

func TestInvalidNamesFailImmediately(t *testing.T) {
	s := newFixture(t)
	for _, name := range []string{"Daily", "a/b"} {
		j := &backupsv1alpha1.BackupJob{Namespace: s.namespace, GenerateName: "x-"}
		j.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
		j.Spec.BackupClassName = name
		s.create(j)
		s.converge(j)
		s.requireFailed(j, backupsv1alpha1.ReasonBackupClassNotFound, "spec.backupClassName")
	}
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].StrategyRef.Name = "" })
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonStrategyNotFound, "strategyRef.name")
}

func TestMissingStrategyIsAwaited(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Delete(t.Context(), s.strategyObject()))
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForStrategy, s.class)
	s.now = s.now.Add(defaultBootstrap)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonStrategyNotFound, s.class)
}

func TestClassWithoutMatchingEntry(t *testing.T) {
	s := newFixture(t)
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].Application.Kind = "Postgres" })
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonNoMatchingStrategy, s.class)
}

func (s *fixture) editClass(edit func(*backupsv1alpha1.BackupClass)) {
	s.Helper()
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKey{Name: s.class}, class))
	edit(class)
	require.NoError(s, s.Update(s.Context(), class))
}

func TestClassChangesDuringTheRun(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.editClass(func(c *backupsv1alpha1.BackupClass) {
		c.Spec.Strategies[0].StrategyRef.Name = "another"
		c.Spec.Strategies[0].Parameters["bucket"] = "elsewhere"
	})
	s.converge(j)
	s.complete(s.snapshot(j))
	s.converge(j)
	s.requireSucceeded(j)
	b := s.backup("nightly")
	require.Equal(t, s.class, b.Spec.StrategyRef.Name)
	require.Equal(t, "backups", b.Spec.DriverMetadata[backupsv1alpha1.MetadataBucket])
	require.Contains(t, string(b.Status.UnderlyingResources.Raw), `"parameters":{"bucket":"backups"}`)
}

func TestManualJobFailsWhileScaledToZero(t *testing.T) {
	s := newFixture(t)
	c := s.getCluster()
	c.Spec.Replicas = new(int32)
	require.NoError(t, s.Update(t.Context(), c))
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonClusterParked, "replicas 0")
}

func (s *fixture) getCluster() *etcdv1alpha2.EtcdCluster {
	s.Helper()
	c := &etcdv1alpha2.EtcdCluster{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKey{Namespace: s.namespace, Name: "etcd"}, c))
	return c
}

func TestSnapshotThatNeverEnds(t *testing.T) {
	for _, phase := range []etcdv1alpha2.EtcdSnapshotPhase{"", etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted} {
		t.Run(string(phase), func(t *testing.T) {
			s := newFixture(t)
			j := s.job("nightly")
			s.converge(j)
			snapshot := s.snapshot(j)
			if phase != "" {
				s.setPhase(snapshot, phase, etcdv1alpha2.ReasonJobCreated, "snapshot job created")
			}
			s.now = snapshot.CreationTimestamp.Add(time.Minute)
			s.converge(j)
			s.requireWaiting(j, s.ready(j).Reason, snapshot.Name)
			require.Contains(t, j.Status.Message, map[bool]string{true: "check that it is running", false: "snapshot job created"}[phase == ""])

			s.now = j.Status.StartedAt.Add(DefaultDeadline)
			s.reconcile(j)
			s.requireFailed(j, backupsv1alpha1.ReasonDeadlineExceeded, snapshot.Name)
			failed := j.DeepCopy()

			s.now = s.now.Add(time.Second)
			s.complete(s.snapshot(j)) // a late success, before the snapshot is deleted
			s.converge(j)
			require.Equal(t, failed.Status, j.Status)
			require.Empty(t, s.backups())

			s.snapshot(j)
			late := s.snapshot(j)
			late.Status.Artifact = nil
			s.setPhase(late, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.ReasonJobRunning, "again")
			s.converge(j)
			require.Empty(t, s.snapshots(), "an unfinished snapshot is deleted")
			s.converge(j)
			require.Equal(t, failed.Status, j.Status)
		})
	}
}

func TestSnapshotDeletedManually(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	require.NoError(t, s.Delete(t.Context(), s.snapshot(j)))
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotGone, "deleted")
	require.Empty(t, s.snapshots(), "it is not recreated")
}

func TestOneMemberDown(t *testing.T) {
	s := newFixture(t)
	s.setMember(s.getMember("etcd-2"), false, true)
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func TestLearnerAndForeignMembersDoNotCount(t *testing.T) {
	s := newFixture(t)
	c := s.getCluster()
	s.member(c, "etcd-learner", false, false)
	s.member(s.cluster("another", 0), "etcd-old", true, true)
	s.setMember(s.getMember("etcd-1"), false, true)
	s.setMember(s.getMember("etcd-2"), false, true)
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForQuorum, "1 of 3 voters are ready, 2 are needed")

	s.setMember(s.getMember("etcd-1"), true, true)
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func TestQuorumLost(t *testing.T) {
	s := newFixture(t)
	for _, name := range []string{"etcd-1", "etcd-2"} {
		s.setMember(s.getMember(name), false, true)
	}
	c := s.getCluster()
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionFalse, Reason: etcdv1alpha2.ReasonQuorumLost,
		LastTransitionTime: metav1.NewTime(s.now),
	})
	require.NoError(t, s.Status().Update(t.Context(), c))
	j := s.job("nightly")
	result := s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForQuorum, "1 of 3")
	require.Equal(t, defaultQuorumGrace, result.RequeueAfter)
	s.now = s.now.Add(defaultQuorumGrace)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonQuorumLost, "1 of 3 voters are ready, 2 are needed")
}

// The operator's condition Available keeps the time of the scale-down when its reason changes to QuorumLost.
func TestABackupWaitsForAnEtcdThatWasJustScaledUp(t *testing.T) {
	s := newFixture(t)
	s.r.Etcd = unreachableEtcd{}
	s.noMemberReady()
	c := s.getCluster()
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionFalse, Reason: etcdv1alpha2.ReasonQuorumLost,
		LastTransitionTime: metav1.NewTime(s.now.Add(-2 * defaultQuorumGrace)),
	})
	require.NoError(t, s.Status().Update(t.Context(), c))
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForQuorum, "0 of 3")

	s.now = s.now.Add(defaultQuorumGrace)
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonQuorumLost, "0 of 3")
}

func TestMissingParameter(t *testing.T) {
	s := newFixture(t)
	s.editClass(func(c *backupsv1alpha1.BackupClass) {
		c.Spec.Strategies[0].Parameters = map[string]string{"bukket": "backups"}
	})
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonTemplateInvalid, `"bucket"`)
	require.Contains(t, j.Status.Message, "spec.template.destination.s3.bucket")
	require.Empty(t, s.snapshots())
}

func TestBadEndpoint(t *testing.T) {
	s := newFixture(t)
	strategy := s.strategyObject()
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(strategy), strategy))
	strategy.Spec.Template.Destination.S3.Endpoint = "https://key:hunter2@s3.example"
	require.NoError(t, s.Update(t.Context(), strategy))
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonDestinationInvalid, "spec.template.destination.s3.endpoint")
	require.NotContains(t, j.Status.Message, "hunter2")
}

func TestApplicationFromTheHelmRelease(t *testing.T) {
	s := newFixture(t)
	s.r.flux = true
	strategy := s.strategyObject()
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(strategy), strategy))
	strategy.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}/{{ .Application.spec.folder }}"
	require.NoError(t, s.Update(t.Context(), strategy))
	s.create(&fluxv2.HelmRelease{
		Namespace: s.namespace, Name: "etcd",
		Spec: fluxv2.HelmReleaseSpec{
			Interval: metav1.Duration{Duration: time.Minute}, ChartRef: &fluxv2.ChartRef{Kind: "HelmChart", Name: "etcd"},
			Values: &apiextensionsv1.JSON{Raw: []byte(`{"folder":"mine"}`)},
		},
	})
	j := s.job("nightly")
	s.converge(j)
	require.Equal(t, s.namespace+"/mine/", s.snapshot(j).Spec.Destination.S3.Key)
}

func TestApplicationGone(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Delete(t.Context(), s.getCluster()))
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonApplicationNotFound, `"etcd"`)
}

func TestClusterOfAnInstalledReleaseIsAwaited(t *testing.T) {
	s := newFixture(t)
	s.r.flux = true
	require.NoError(t, s.Delete(t.Context(), s.getCluster()))
	s.create(&fluxv2.HelmRelease{
		Namespace: s.namespace, Name: "etcd",
		Spec: fluxv2.HelmReleaseSpec{
			Interval: metav1.Duration{Duration: time.Minute}, ChartRef: &fluxv2.ChartRef{Kind: "HelmChart", Name: "etcd"},
		},
	})
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonClusterNotFound, `"etcd"`)
}

// The operator's Job dials a name that earlier charts omitted from the server certificate, and would hang until its own deadline.
func TestAServerCertificateThatTheSnapshotJobRefuses(t *testing.T) {
	s := newFixture(t)
	s.cluster("nameless", 1, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: &corev1.LocalObjectReference{Name: "server"}}}
	})
	chain, key, err := cert.GenerateSelfSignedCertKey("nameless."+s.namespace+".svc", nil, nil)
	require.NoError(t, err)
	_, ca := pem.Decode(chain)
	s.create(&corev1.Secret{
		Namespace: s.namespace, Name: "server", Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{"ca.crt": ca, corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key},
	})
	j := s.jobOf("nameless", "nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonServerCertificateInvalid, "nameless-client."+s.namespace+".svc")
	require.Contains(t, j.Status.Message, `Secret "server"`)
	require.NotContains(t, j.Status.Message, "Cozystack")
	require.Empty(t, s.snapshots())

	own := s.cluster("kubernetes-prod-etcd", 1, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: &corev1.LocalObjectReference{Name: "server"}}}
	})
	require.NoError(t, s.Patch(t.Context(), own, client.RawPatch(types.MergePatchType,
		[]byte(`{"metadata":{"labels":{"helm.toolkit.fluxcd.io/name":"kubernetes-prod"}}}`))))
	j = s.jobOf(own.Name, "own")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonServerCertificateInvalid, "Upgrade Cozystack to v1.8.1")
}

func TestEachOwnerGetsItsOwnKeyAndAJobFailsWithoutIt(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Patch(t.Context(), s.strategyObject(), client.RawPatch(types.MergePatchType,
		[]byte(`{"spec":{"template":{"destination":{"s3":{"credentialsSecretRef":{"name":"`+credentials.DedicatedSecretName+`"}}}}}}`))))
	source := types.NamespacedName{Namespace: s.namespace, Name: "bucket-{namespace}"}
	s.r.Credentials = &credentials.Copier{
		Client: s, Reader: deps.Uncached{Reader: s}, DedicatedSource: source, Namespace: s.namespace,
	}
	s.create(platformSecret(types.NamespacedName{Namespace: s.namespace, Name: "bucket-neighbour"}))
	own := types.NamespacedName{Namespace: s.namespace, Name: "bucket-" + s.namespace}

	without := s.job("without")
	s.converge(without)
	s.requireFailed(without, backupsv1alpha1.ReasonCredentialsSecretInvalid, "create Secret "+own.String())

	s.create(platformSecret(own))
	binding := &corev1.ConfigMap{
		Namespace: s.namespace, Name: "key-binding-" + s.namespace, Data: map[string]string{"namespaceUID": "earlier"},
	}
	s.create(binding)
	bound := s.job("bound")
	s.converge(bound)
	s.requireFailed(bound, backupsv1alpha1.ReasonCredentialsSecretInvalid, "delete configmap "+binding.Name)

	require.NoError(t, s.Delete(t.Context(), binding))
	with := s.job("with")
	s.converge(with)
	require.NotEmpty(t, s.snapshot(with).Name)
}

func TestTheCopyOfASharedKeyDoesNotStandInForAnOwnersKey(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Patch(t.Context(), s.strategyObject(), client.RawPatch(types.MergePatchType,
		[]byte(`{"spec":{"template":{"destination":{"s3":{"credentialsSecretRef":{"name":"`+credentials.DedicatedSecretName+`"}}}}}}`))))
	shared := types.NamespacedName{Namespace: s.namespace, Name: "bucket"}
	s.create(platformSecret(shared))
	s.r.Credentials = &credentials.Copier{Client: s, Reader: deps.Uncached{Reader: s}, DedicatedSource: shared}
	dedicated := backupstrategy.Destination{CredentialsSecretName: credentials.DedicatedSecretName}
	require.NoError(t, s.r.Credentials.RefreshForRestore(t.Context(), s.namespace, dedicated))

	s.r.Credentials.DedicatedSource.Name = "bucket-{namespace}"
	job := s.job("without")
	s.converge(job)
	s.requireFailed(job, backupsv1alpha1.ReasonCredentialsSecretInvalid, "bucket-"+s.namespace)
	require.NoError(t, s.r.Credentials.RefreshForRestore(t.Context(), s.namespace, dedicated), "restores still use the copy")
}
