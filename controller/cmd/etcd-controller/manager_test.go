package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// The cache keeps only the metadata and values of HelmReleases.
func TestTrim(t *testing.T) {
	release := fluxv2.WholeRelease()
	release.SetName("etcd")
	release.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "flux"}})
	release.Object["spec"] = map[string]any{"interval": "5m", "values": map[string]any{"a": "b"}}
	release.Object["status"] = map[string]any{"history": []any{"long"}}
	for range 2 {
		got, err := trim(release)
		require.NoError(t, err)
		want := fluxv2.WholeRelease()
		want.SetName("etcd")
		want.Object["spec"] = map[string]any{"values": map[string]any{"a": "b"}}
		require.Equal(t, want, got)
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n"}}
	got, err := trim(pod)
	require.NoError(t, err)
	require.Equal(t, "n", got.(*corev1.Pod).Spec.NodeName)
	for _, o := range []client.Object{&backupsv1alpha1.BackupJob{}, etcdv1alpha2.WholeCluster(), &etcdv1alpha2.EtcdSnapshot{}} {
		o.SetName("nightly")
		o.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "etcd-controller"}})
		_, err := trim(o)
		require.NoError(t, err)
		require.Equal(t, "nightly", o.GetName())
		require.Empty(t, o.GetManagedFields(), "%T", o)
	}
}
