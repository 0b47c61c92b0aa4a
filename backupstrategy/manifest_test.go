package backupstrategy

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Stored manifests must stay readable for as long as backups are kept. The sample was written by the first release.
func TestManifest(t *testing.T) {
	sample, err := os.ReadFile("testdata/manifest-v1.json")
	require.NoError(t, err)
	at := metav1.NewTime(time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC))
	facts := Facts{
		Version: "3.6.11", ClusterID: "cf135904f2df712c", ClusterUID: "0b7a1f0e-5c1f-4c39-9a35-0f2f5f7d5a11",
		Revision: "403", ClusterSpec: `{"replicas":3,"version":"3.6.11"}`,
	}
	group := backupsv1alpha1.DefaultApplicationGroup
	backup, err := NewBackup(BackupRequest{
		Name: "nightly-29384129", Namespace: "tenant-a", Strategy: "s3", Snapshot: "nightly-29384129-6f1c2b3a",
		ApplicationRef: corev1.TypedLocalObjectReference{APIGroup: &group, Kind: "Etcd", Name: "etcd"},
		PlanRef:        &corev1.LocalObjectReference{Name: "nightly"},
		Destination:    Destination{Bucket: "backups", CredentialsSecretName: "keys", Prefix: "example/tenant-a/etcd/"},
		Artifact: backupsv1alpha1.BackupArtifact{
			URI: "s3://backups/example/tenant-a/etcd/nightly-29384129-6f1c2b3a.db", SizeBytes: 20512,
			Checksum: "sha256:2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae",
		},
		TakenAt: at, StoredAt: metav1.NewTime(at.Add(9 * time.Second)), Facts: facts,
	})
	require.NoError(t, err)
	controlPlanes := ControlPlanes{
		{Namespace: "tenant-a", Name: "prod", DataStore: "tenant-a", DataStoreSchema: "tenant_a_prod", DataStoreUsername: "tenant_a_prod"},
	}
	got, err := NewManifest(backup, "example/tenant-a/etcd/nightly-29384129-6f1c2b3a.db", controlPlanes).Encode()
	require.NoError(t, err)
	require.Equal(t, string(sample), string(got), "a stored format changes by additions only")
	require.NotContains(t, string(got), "keys", "the manifest does not mention the credentials, not even by name")

	m, err := ParseManifest(sample)
	require.NoError(t, err)
	require.Equal(t, facts, m.Facts())
	require.Equal(t, controlPlanes, m.ControlPlanes)
	for _, other := range []string{"", "{}", `{"kind":"EtcdBackupManifest","apiVersion":"cozy-etcd.io/v2"}`, `[]`} {
		_, err := ParseManifest([]byte(other))
		require.Error(t, err, other)
	}
}

func TestLabelsOfANewBackup(t *testing.T) {
	request := BackupRequest{
		Name: "b", Labels: map[string]string{"mine": "yes"}, ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"},
	}
	backup, err := NewBackup(request)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"mine": "yes", backupsv1alpha1.LabelVerification: "Pending", backupsv1alpha1.LabelApplication: "etcd",
	}, backup.Labels)
	require.Len(t, request.Labels, 1, "the request's map is not modified")
	request.ApplicationRef.Name = "an-application-whose-name-is-longer-than-what-a-label-of-kubernetes-holds"
	backup, err = NewBackup(request)
	require.NoError(t, err)
	require.NotContains(t, backup.Labels, backupsv1alpha1.LabelApplication)
}
