package backupjob

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// dataStore creates a DataStore for the fixture's etcd, named after the namespace.
func (s *fixture) dataStore() {
	s.Helper()
	pem := kamajiv1alpha1.ContentRef{Content: []byte("fake")}
	s.create(&kamajiv1alpha1.DataStore{Name: s.namespace, Spec: kamajiv1alpha1.DataStoreSpec{
		Driver: kamajiv1alpha1.DriverEtcd, Endpoints: []string{"etcd." + s.namespace + ".svc:2379"},
		TLSConfig: &kamajiv1alpha1.TLSConfig{
			CertificateAuthority: kamajiv1alpha1.CertificateAuthority{Certificate: pem, PrivateKey: &pem},
			ClientCertificate:    &kamajiv1alpha1.ClientCertificate{Certificate: pem, PrivateKey: pem},
		},
	}})
}

func (s *fixture) tenantControlPlane(name string, replicas int32, annotations map[string]string) *kamajiv1alpha1.TenantControlPlane {
	s.Helper()
	p := &kamajiv1alpha1.TenantControlPlane{Namespace: s.namespace, Name: name, Annotations: annotations}
	p.Spec.DataStore = s.namespace
	p.Spec.DataStoreSchema = name
	p.Spec.Kubernetes.Version = "v1.34.0"
	p.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	p.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	p.Spec.ControlPlane.Deployment.Replicas = &replicas
	s.create(p)
	return p
}

// scaledDownBy returns the annotations that a RestoreJob of another application leaves on a control plane.
func (s *fixture) scaledDownBy(name string, phase backupsv1alpha1.RestoreJobPhase) map[string]string {
	s.Helper()
	j := &backupsv1alpha1.RestoreJob{Namespace: s.namespace, Name: name}
	j.Spec.BackupRef.Name = "other"
	target := s.backup("first").Spec.ApplicationRef
	target.Name = "other" // so that it does not compete for the lock
	j.Spec.TargetApplicationRef = &target
	s.create(j)
	j.Status.Phase = phase
	require.NoError(s, s.Status().Update(s.Context(), j))
	return map[string]string{backupsv1alpha1.AnnotationAsleepFor: string(j.UID)}
}

func TestBackupAndManifestRecordHalfRestoredControlPlanes(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	s.converge(first)
	s.complete(s.snapshot(first))
	s.converge(first)
	controlPlanes := backupstrategy.ControlPlanesIn(s.backup("first"))
	require.True(t, controlPlanes.Recorded())
	require.Empty(t, controlPlanes)

	s.dataStore()
	failed := s.scaledDownBy("failed", backupsv1alpha1.RestoreJobFailed)
	annotated := s.tenantControlPlane("annotated", 2, map[string]string{backupsv1alpha1.AnnotationHalfRestored: "true"})
	s.tenantControlPlane("left", 0, failed)
	s.tenantControlPlane("left-by-deleted-job", 0, map[string]string{backupsv1alpha1.AnnotationAsleepFor: "gone"})
	s.tenantControlPlane("paused", 0, s.scaledDownBy("running", backupsv1alpha1.RestoreJobRunning))
	s.tenantControlPlane("scaled-up-manually", 2, failed)
	s.tenantControlPlane("zero", 0, nil)
	terminating := s.tenantControlPlane("terminating", 0, map[string]string{backupsv1alpha1.AnnotationHalfRestored: "true"})
	terminating.Finalizers = []string{"finalizer.kamaji.clastix.io/datastore"}
	require.NoError(t, s.Update(t.Context(), terminating))
	require.NoError(t, s.Delete(t.Context(), terminating))
	j := s.job("nightly")
	s.converge(j)
	require.NoError(t, s.Delete(t.Context(), annotated), "what counts is the state when the snapshot was requested")
	s.complete(s.snapshot(j))
	s.converge(j)
	s.requireSucceeded(j)

	b := s.backup("nightly")
	require.True(t, meta.IsStatusConditionTrue(b.Status.Conditions, backupsv1alpha1.ConditionHalfRestored))
	require.Contains(t, b.Annotations[backupsv1alpha1.AnnotationAwaitsReady], s.namespace+"/left")
	manifest := backupstrategy.NewManifest(b, "nightly.db", nil)
	require.Equal(t, b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID], manifest.Lineage)
	require.Len(t, manifest.ControlPlanes, 7)
	require.Equal(t, backupstrategy.ManifestControlPlane{
		Namespace: s.namespace, Name: "annotated", UID: string(annotated.UID), DataStore: s.namespace, DataStoreSchema: "annotated",
		KubernetesVersion: "v1.34.0", HalfRestored: true, Deleting: true,
	}, manifest.ControlPlanes[0])
	require.False(t, manifest.ControlPlanes[1].Deleting)
	require.Equal(t, []string{s.namespace + "/annotated", s.namespace + "/left", s.namespace + "/left-by-deleted-job"},
		manifest.ControlPlanes.HalfRestored())
}

func TestBackupRecordsItsControlPlanesWhileAWatchFails(t *testing.T) {
	s := newFixture(t)
	triedIndex := false
	s.r.Kamaji = &kamaji.Index{WatchFailing: func() bool { triedIndex = true; return true }}
	s.dataStore()
	s.tenantControlPlane("kube", 2, nil)
	j := s.job("nightly")
	s.converge(j)
	s.complete(s.snapshot(j))
	s.converge(j)

	require.True(t, triedIndex)
	controlPlanes := backupstrategy.ControlPlanesIn(s.backup("nightly"))
	require.Len(t, controlPlanes, 1)
}

func TestAControlPlaneThatKamajiIsCopyingIntoTheEtcdCountsAsHalfRestored(t *testing.T) {
	s := newFixture(t)
	s.dataStore()
	for name, stores := range map[string]struct{ from, to string }{
		"arriving": {"other", s.namespace},
		"arrived":  {s.namespace, s.namespace},
		"leaving":  {s.namespace, "other"},
		"new":      {"", s.namespace},
	} {
		p := s.tenantControlPlane(name, 2, nil)
		p.Spec.DataStore = stores.to
		require.NoError(t, s.Update(t.Context(), p))
		status := fmt.Sprintf(`{"status":{"storage":{"dataStoreName":%q}}}`, stores.from)
		require.NoError(t, s.Status().Patch(t.Context(), p, client.RawPatch(types.MergePatchType, []byte(status))))
	}
	s.backUp("nightly")

	controlPlanes := backupstrategy.ControlPlanesIn(s.backup("nightly"))
	require.Len(t, controlPlanes, 4)
	require.Equal(t, []string{s.namespace + "/arriving"}, controlPlanes.HalfRestored())
}

func TestABackupRecordsTheOverridesOfAControlPlane(t *testing.T) {
	s := newFixture(t)
	s.dataStore()
	overrides := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"dataStoreOverrides":[{"resource":"/pods","dataStore":"fast"}]}}`))
	require.NoError(t, s.Patch(t.Context(), s.tenantControlPlane("prod", 2, nil), overrides))
	s.backUp("nightly")

	require.Contains(t, s.backup("nightly").Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes], `"overrides":{"/pods":"fast"}`)
}

func TestABackupRecordsTheControlPlanesThatAreNotWhole(t *testing.T) {
	s := newFixture(t)
	s.dataStore()
	for name, version := range map[string]string{
		"whole":    `{"status":"NotReady","version":"v1.34.0"}`,
		"starting": `{"status":"NotReady"}`,
		"wiped":    `{"status":"Ready"}`,
	} {
		status := fmt.Sprintf(`{"status":{"kubernetesResources":{"version":%s}}}`, version)
		patch := client.RawPatch(types.MergePatchType, []byte(status))
		require.NoError(t, s.Status().Patch(t.Context(), s.tenantControlPlane(name, 2, nil), patch))
	}
	flags := func(backup string) (found []string) {
		for _, p := range backupstrategy.ControlPlanesIn(s.backup(backup)) {
			found = append(found, fmt.Sprint(p.Name, " ", p.NotWhole, p.Starting))
		}
		return found
	}

	keys := fakeKeys{all: []string{
		"/whole/clusterroles/cluster-admin", "/starting/namespaces/kube-system", "/wiped/configmaps/kube-system/kubeadm-config",
	}}
	s.r.Etcd = healthyEtcd{keys: keys}
	s.backUp("judged")
	require.Equal(t, []string{"starting true true", "whole false false", "wiped true false"}, flags("judged"))
	require.Equal(t, s.namespace+"/starting", s.backup("judged").Annotations[backupsv1alpha1.AnnotationAwaitsReady])

	keys.err = errors.New("permission denied")
	s.r.Etcd = healthyEtcd{keys: keys}
	s.backUp("unread")
	require.Equal(t, []string{"starting true true", "whole false false", "wiped false false"}, flags("unread"))
}
