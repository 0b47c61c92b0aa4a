package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// TestGettingStarted runs the commands of docs/getting-started.md with the real kubectl and helm, and compares their output with the page.
// It replaces only the first block, in which the reader sets variables.
func TestGettingStarted(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	for _, program := range []string{"bash", "kubectl", "helm"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s on the PATH", program)
		}
	}
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	tn := c.newTenant(t)
	t.Cleanup(func() {
		name := metav1.ObjectMeta{Name: "getting-started"}
		for _, object := range []client.Object{&backupsv1alpha1.BackupClass{ObjectMeta: name}, &strategyv1alpha1.Etcd{ObjectMeta: name}} {
			require.NoError(t, client.IgnoreNotFound(c.Delete(context.Background(), object)))
		}
	})
	t.Cleanup(tn.remove) // first, because deleting the Backups needs their strategy

	dir := t.TempDir()
	charts, err := filepath.Abs("../../charts")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(charts, filepath.Join(dir, "charts")))
	script := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", strings.Join(codeBlocks(t, "sh")[1:], ""))
	script.Dir, script.Env = dir, append(os.Environ(), tn.pageVariables()...)
	output, err := script.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
	for _, block := range codeBlocks(t, "text") {
		require.Contains(t, withoutNumbers(string(output)), withoutNumbers(block))
	}
}

// codeBlocks returns the page's blocks in one language.
func codeBlocks(t *testing.T, language string) (blocks []string) {
	page, err := os.ReadFile("../../docs/getting-started.md")
	require.NoError(t, err)
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllSubmatch(page, -1) {
		blocks = append(blocks, string(match[1]))
	}
	require.NotEmpty(t, blocks)
	return blocks
}

// withoutNumbers removes what differs between runs: words that contain digits, and the width of columns.
func withoutNumbers(text string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`\S*\d\S*`).ReplaceAllString(text, "")), " ")
}

// pageVariables takes the image from the installed controller, and the store from the parameters of the suite's BackupClass.
func (tn *tenant) pageVariables() []string {
	t := tn.t
	deployment, class := &appsv1.Deployment{}, &backupsv1alpha1.BackupClass{}
	require.NoError(t, tn.Get(t.Context(), types.NamespacedName{Namespace: "cozy-etcd-system", Name: "etcd-controller"}, deployment))
	require.NoError(t, tn.Get(t.Context(), types.NamespacedName{Name: setting("BACKUP_CLASS", "etcd-s3")}, class))
	image, store, credentials := deployment.Spec.Template.Spec.Containers[0].Image, class.Spec.Strategies[0].Parameters, tn.credentials()
	colon := strings.LastIndex(image, ":")
	return []string{
		"KUBECONFIG=" + explicitKubeconfig(t), "IMAGE=" + image[:colon], "TAG=" + image[colon+1:], "NAMESPACE=" + tn.namespace,
		"CLUSTER_DOMAIN=" + setting("CLUSTER_DOMAIN", "cluster.local"), "KUBERNETES_VERSION=" + setting("KUBERNETES_VERSION", "v1.34.3"),
		"S3_ENDPOINT=" + store["endpoint"], "S3_BUCKET=" + store["bucket"], "S3_REGION=" + store["region"],
		"AWS_ACCESS_KEY_ID=" + string(credentials.Data["AWS_ACCESS_KEY_ID"]),
		"AWS_SECRET_ACCESS_KEY=" + string(credentials.Data["AWS_SECRET_ACCESS_KEY"]),
	}
}

// explicitKubeconfig writes a copy of the kubeconfig whose current context is the one that the suite was given.
func explicitKubeconfig(t *testing.T) string {
	file, err := loadKubeconfig(setting("KUBECONFIG", ""), setting("CONTEXT", ""))
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*file, path))
	return path
}
