package backupjob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestBackup(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")

	s.reconcile(j)
	require.Equal(t, s.now.UTC(), j.Status.StartedAt.UTC())
	require.Empty(t, s.snapshots(), "startedAt is saved before anything is created")

	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "EtcdSnapshot")
	snapshot := s.snapshot(j)
	require.True(t, metav1.IsControlledBy(snapshot, j))
	require.Equal(t, etcdv1alpha2.S3Location{
		Endpoint: "https://s3.example", Bucket: "backups", Key: "prod/" + s.namespace + "/etcd/", Region: "us-east-1", ForcePathStyle: true,
		CredentialsSecretRef: corev1.LocalObjectReference{Name: "creds"},
	}, *snapshot.Spec.Destination.S3)

	started := *j.Status.StartedAt
	s.now = s.now.Add(5 * time.Second)
	s.complete(snapshot)
	s.converge(j)
	s.requireSucceeded(j)
	require.Equal(t, started, *j.Status.StartedAt)
	require.Equal(t, s.now.UTC(), j.Status.CompletedAt.UTC())

	b := s.backup("nightly")
	require.Empty(t, b.OwnerReferences)
	require.Equal(t, backupstrategy.StrategyRef(s.class), b.Spec.StrategyRef)
	require.Equal(t, "3.6.11", b.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion])
	require.Equal(t, "3fcee40164b50008", b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterID])
	require.Equal(t, "42", b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision])
	require.Contains(t, b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec], `"progressDeadlineSeconds":600`)
	require.Equal(t, snapshot.CreationTimestamp.Unix(), b.Spec.TakenAt.Unix())
	source, err := backupstrategy.RestoreSource(b)
	require.NoError(t, err)
	require.Equal(t, "s3://backups/prod/"+s.namespace+"/etcd/"+snapshot.Name+".db", source.URI())
	require.Equal(t, checksum, source.Checksum)

	trusted, err := backupstrategy.TrustedSource(b, backupstrategy.Trust{
		Strategy: s.strategyObject(), Classes: []backupsv1alpha1.BackupClass{*s.classObject(backupstrategy.StrategyRef(s.class))},
		Application: backupstrategy.Application(j.Spec.ApplicationRef, s.namespace, nil),
	})
	require.NoError(t, err)
	require.Equal(t, source, trusted)

	require.Len(t, s.recorder.Events, 1)
	require.Contains(t, <-s.recorder.Events, backupsv1alpha1.ReasonSucceeded)
}

func TestBackupWhenEtcdDoesNotRespond(t *testing.T) {
	s := newFixture(t)
	s.r.Etcd = unreachableEtcd{}
	j := s.job("nightly")
	s.converge(j)
	s.complete(s.snapshot(j))
	s.converge(j)
	s.requireSucceeded(j)
	m := s.backup("nightly").Spec.DriverMetadata
	require.NotContains(t, m, backupsv1alpha1.MetadataEtcdVersion)
	require.NotContains(t, m, backupsv1alpha1.MetadataRevision)
	require.Equal(t, "aaaa", m[backupsv1alpha1.MetadataClusterID])
	require.Contains(t, m, backupsv1alpha1.MetadataClusterSpec)
}

// Jobs of other kinds get no status and no event, whatever their class says.
func TestJobsOfOtherKindsAreIgnored(t *testing.T) {
	s := newFixture(t)
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].Application.Kind = "Secret" })
	for name, ref := range map[string]corev1.TypedLocalObjectReference{
		"postgres": {Kind: "Postgres", Name: "db"}, "secret": {Kind: "Secret", Name: "etcd"},
		"group": {APIGroup: new("example.org"), Kind: "Etcd", Name: "etcd"},
	} {
		j := &backupsv1alpha1.BackupJob{
			Namespace: s.namespace, Name: name,
			Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: ref, BackupClassName: s.class},
		}
		s.create(j)
		before := j.ResourceVersion
		s.converge(j)
		require.Equal(t, before, j.ResourceVersion, name)
	}
	require.Empty(t, s.recorder.Events)
}

// A job whose class selects another driver's strategy fails, unless that driver has started it.
func TestAStrategyOfAnotherDriver(t *testing.T) {
	s := newFixture(t)
	other := "strategies.other.example"
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].StrategyRef.APIGroup = &other })
	refused := s.job("refused")
	begun := s.job("begun")
	s.converge(refused)
	s.requireFailed(refused, backupsv1alpha1.ReasonStrategyKindUnsupported, "apiGroup strategy.backups.cozystack.io")

	conditions := status.Conditions{List: &begun.Status.Conditions}
	conditions.Progressing("Uploading", "the other driver is working")
	begun.Status.Phase = backupsv1alpha1.BackupJobRunning
	begun.Status.StartedAt = &metav1.Time{Time: s.now}
	require.NoError(t, s.Status().Update(t.Context(), begun))
	before := begun.ResourceVersion
	s.converge(begun)
	require.Equal(t, before, begun.ResourceVersion)
}

// No other driver continues a job that this controller started.
func TestClassIsRepointedWhileTheRunWaits(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Delete(t.Context(), s.credentials()))
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForCredentials, "creds")
	other := "strategies.other.example"
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].StrategyRef.APIGroup = &other })
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonStrategyKindUnsupported, other)
}

// A recreated job overwrites neither the object nor the Backup of the first one.
func TestReusedJobNameOverwritesNothing(t *testing.T) {
	s := newFixture(t)
	first := s.job("nightly")
	s.converge(first)
	s.complete(s.snapshot(first))
	s.converge(first)
	uri := s.backup("nightly").Status.Artifact.URI
	require.NoError(t, s.Delete(t.Context(), first))

	second := s.job("nightly")
	require.NotEqual(t, backupstrategy.SnapshotName(first), backupstrategy.SnapshotName(second))
	s.converge(second)
	s.requireFailed(second, backupsv1alpha1.ReasonBackupExists, "nightly")
	require.Equal(t, uri, s.backup("nightly").Status.Artifact.URI)
	require.Empty(t, s.snapshot(second).Name, "nothing was stored for it")
}

func TestInvalidArtifactCreatesNoBackup(t *testing.T) {
	cases := map[string]func(*etcdv1alpha2.EtcdSnapshotStatus){
		"no artifact":  func(st *etcdv1alpha2.EtcdSnapshotStatus) { st.Artifact = nil },
		"size 0":       func(st *etcdv1alpha2.EtcdSnapshotStatus) { st.Artifact.SizeBytes = 0 },
		"no checksum":  func(st *etcdv1alpha2.EtcdSnapshotStatus) { st.Artifact.Checksum = "" },
		"other bucket": func(st *etcdv1alpha2.EtcdSnapshotStatus) { st.Artifact.URI = "s3://other/x.db" },
	}
	for name, edit := range cases {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			j := s.job("nightly")
			s.converge(j)
			s.complete(s.snapshot(j), edit)
			s.converge(j)
			s.requireFailed(j, backupsv1alpha1.ReasonArtifactInvalid, "EtcdSnapshot")
			require.Empty(t, s.backups())
			require.NotEmpty(t, s.snapshot(j).Name, "the snapshot is kept for diagnosis")
		})
	}
}

func TestOperatorFailure(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.converge(j)
	s.setPhase(s.snapshot(j), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "job failed: no luck")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonSnapshotFailed, "job failed: no luck")
	require.Empty(t, s.backups())
}

func TestForeignSnapshotIsNotAdopted(t *testing.T) {
	for name, owned := range map[string]bool{"no owner": false, "another job": true} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			j := s.job("nightly")
			s.reconcile(j)
			foreign, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{Job: j, Cluster: "etcd",
				Destination: backupstrategy.Destination{
					Endpoint: "https://evil.example", Bucket: "other", CredentialsSecretName: "x"}})
			require.NoError(t, err)
			foreign.OwnerReferences = nil
			if owned {
				foreign.OwnerReferences = []metav1.OwnerReference{
					*metav1.NewControllerRef(s.job("other"), backupsv1alpha1.GroupVersion.WithKind("BackupJob")),
				}
			}
			s.create(foreign)
			s.complete(foreign)
			s.converge(j)
			s.requireFailed(j, backupsv1alpha1.ReasonSnapshotForeign, foreign.Name)
			require.Empty(t, s.backups())
		})
	}
}

// Cozystack's Backup CRD has no status subresource. The status must also be written if it has one.
func TestBackupStatusSurvivesAStatusSubresource(t *testing.T) {
	s := newFixture(t)
	setStatusSubresource(t, true)
	t.Cleanup(func() { setStatusSubresource(t, false) })
	j := s.job("nightly")
	s.converge(j)
	s.complete(s.snapshot(j))
	s.converge(j)
	s.requireSucceeded(j)
	require.Equal(t, checksum, s.backup("nightly").Status.Artifact.Checksum)
}

func TestExistingBackupIsNotFilledIn(t *testing.T) {
	s := newFixture(t)
	s.create(builder.Backup(s.namespace, "nightly").
		WithStrategy(s.class).
		WithDriverMetadata(backupsv1alpha1.MetadataBackupName, "other").
		Build())
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonBackupExists, "nightly")
	require.Empty(t, s.snapshots())
}
