package install

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

func TestATopLevelTenantIsEditedInTheRootNamespace(t *testing.T) {
	require.Equal(t, "Set etcd: true in Tenant a of namespace tenant-root", cozystackTenantAdvice("tenant-a"))
}

func TestAnEmptyClusterThatAnUninstallHasKeptIsInstalledAgain(t *testing.T) {
	kept := &unstructured.Unstructured{}
	kept.SetAnnotations(map[string]string{helm.AnnotationReleaseName: "etcd"})
	for name, c := range map[string]struct {
		request   Request
		installed bool
	}{
		"empty":               {Request{Cluster: kept}, false},
		"with data":           {Request{Cluster: kept, HasData: true}, true},
		"not created by Helm": {Request{Cluster: &unstructured.Unstructured{}}, true},
	} {
		installed, err := Planner{Chart: "charts/etcd"}.isInstalled(c.request)
		require.NoError(t, err)
		require.Equal(t, c.installed, installed, name)
	}
}
