package chart

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func kinds(t *testing.T, values string) map[string]*unstructured.Unstructured {
	t.Helper()
	objects, err := Objects(Request{Values: values})
	require.NoError(t, err, values)
	byKind := map[string]*unstructured.Unstructured{}
	for _, o := range objects {
		if o.GetName() == "etcd" {
			byKind[o.GetKind()] = o
		}
	}
	return byKind
}

// The Etcd has exactly the spec that the EtcdCluster would have.
func TestGitOpsRendersEtcdInsteadOfEtcdCluster(t *testing.T) {
	const values = "{version: 3.6.18, size: 8Gi, storageClass: fast, replicas: 5, imagePullSecrets: [{name: a}]"
	plain := kinds(t, values+"}")
	gitops := kinds(t, values+", gitops: {enabled: true, deletionPolicy: Delete}}")
	require.NotContains(t, plain, "Etcd")
	require.NotContains(t, gitops, "EtcdCluster")
	require.Equal(t, plain["EtcdCluster"].Object["spec"], gitops["Etcd"].Object["spec"])
	require.Equal(t, "Delete", gitops["Etcd"].GetAnnotations()["cozy-etcd.io/deletion-policy"])
	require.Contains(t, plain["EtcdCluster"].GetAnnotations()["argocd.argoproj.io/sync-options"], "Prune=false",
		"enabling GitOps mode must not delete it, even while no controller runs")
}

// Argo CD cannot look up the running EtcdCluster. The first sync annotates it, so that the second does not prune it.
func TestGitOpsHandOverWithoutLookup(t *testing.T) {
	both := kinds(t, "{changes: Automatic, gitops: {enabled: true, handOver: true}}")
	require.Equal(t, both["EtcdCluster"].Object["spec"], both["Etcd"].Object["spec"])
	require.Equal(t, map[string]string{
		"argocd.argoproj.io/sync-options": "Prune=false,Delete=false", "helm.sh/resource-policy": "keep",
		"cozy-etcd.io/changes": "Automatic", "cozy-etcd.io/isolate-control-planes": "true",
	}, both["EtcdCluster"].GetAnnotations())
	require.Equal(t, "Automatic", both["Etcd"].GetAnnotations()["cozy-etcd.io/changes"])
}
