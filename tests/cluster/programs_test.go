package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
)

func needPrograms(t *testing.T, programs ...string) {
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s on the PATH", program)
		}
	}
}

// pluginDir returns a directory with the plugin: the one that COZY_ETCD_PLUGIN names, or else a new build.
func pluginDir(t *testing.T) string {
	dir := t.TempDir()
	if plugin := os.Getenv("COZY_ETCD_PLUGIN"); plugin != "" {
		require.True(t, filepath.IsAbs(plugin), "COZY_ETCD_PLUGIN=%s: give an absolute path", plugin)
		require.NoError(t, os.Symlink(plugin, filepath.Join(dir, "kubectl-cozy_etcd")))
		return dir
	}
	output, err := exec.CommandContext(t.Context(), "go", "build", "-o", dir, "../../controller/cmd/kubectl-cozy_etcd").CombinedOutput()
	require.NoError(t, err, "%s", output)
	return dir
}

// explicitKubeconfig writes a copy of the kubeconfig whose current context is the one that the suite was given.
func explicitKubeconfig(t *testing.T) string {
	file, err := loadKubeconfig(setting("KUBECONFIG", ""), setting("CONTEXT", ""))
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*file, path))
	return path
}

func (tn *tenant) controller() *appsv1.Deployment {
	deployment := &appsv1.Deployment{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), types.NamespacedName{Namespace: "cozy-etcd-system", Name: "etcd-controller"}, deployment))
	return deployment
}
