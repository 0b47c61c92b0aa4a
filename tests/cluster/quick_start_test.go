package cluster

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// withoutRegistry is shell code for a cluster whose images are loaded manually. The push is a dry run. An upgrade
// keeps the release's values, because only they name the loaded image.
const withoutRegistry = `
make() { command make --dry-run "$@"; }
helm() {
  if [ "$1" = upgrade ]; then set -- "$@" --reset-then-reuse-values; fi
  command helm "$@"
}
`

// recoverObjects follows the sections that need Kamaji. It deletes objects of three kinds and recreates them from a
// Backup: their content must be the same.
const recoverObjects = `
tenant apply -f "tests/cluster/testdata/crd.yaml"
tenant wait crd/widgets.example.com --for=condition=Established
tenant apply -f "tests/cluster/testdata/objects.yaml"
objects=(configmap/web deployment/web widget/web)
content() { tenant -n shop get "${objects[@]}" -o jsonpath='{range .items[*]}{.kind} {.metadata.labels} {.data} {.spec}{"\n"}{end}'; }
content > "$TMPDIR"/before
backup=$(kubectl cozy-etcd backup -n quick-start --wait)
tenant -n shop delete "${objects[@]}"
remaining=$(tenant -n shop get "${objects[@]}" --ignore-not-found -o name)
test -z "$remaining"
kubectl cozy-etcd get "$backup" -n quick-start "${objects[@]}" -N shop | tenant apply -f -
content > "$TMPDIR"/after
`

// TestQuickStart runs the commands of docs/quick-start.md with the real kubectl, helm and plugin, and compares their
// output with the page. The page gets a namespace, a strategy and a BackupClass of its own, which share one name.
// Without Kamaji, the test skips the sections that the page tells the reader to skip.
func TestQuickStart(t *testing.T) {
	c := connect(t)
	needPrograms(t, "bash", "kubectl", "helm", "make", "go")
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	tn := c.newTenant(t)
	tn.removeAtEndWithClass(tn.namespace)
	// The Plan is deleted first, or its change log would replace each deleted Backup with a new base.
	plan := &backupsv1alpha1.Plan{ObjectMeta: tn.meta("nightly")}
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(tn.Delete(context.Background(), plan))) })

	page, rest, found := strings.Cut(readPage(t, "docs/quick-start.md"), "\n## Add a control plane\n")
	require.True(t, found)
	withKamaji, lastPart, found := strings.Cut(rest, "\n## Restore the whole etcd\n")
	require.True(t, found)
	if tn.hasKamaji() {
		page += withKamaji + "```sh" + recoverObjects + "```\n"
	}
	page += lastPart

	tmp := t.TempDir()
	output := tn.pasteQuickStart(strings.ReplaceAll(page, "quick-start", tn.namespace), tmp)

	printed := withoutNumbers(strings.ReplaceAll(output, tn.namespace, "quick-start"))
	for _, block := range codeBlocks(t, page, "text") {
		for part := range strings.SplitSeq(block, "…\n") {
			assert.Contains(t, printed, withoutNumbers(part))
		}
	}
	if setting("CHARTS", "") != "" {
		assert.Contains(t, tn.controller().Spec.Template.Spec.Containers[0].Image, registry(t)+"/etcd-controller@sha256:",
			"the release's values must not override the chart's image")
	}
	if tn.hasKamaji() {
		requireRecoveredObjects(t, tmp)
	}
}

// requireRecoveredObjects compares the two files that recoverObjects has written to dir.
func requireRecoveredObjects(t *testing.T, dir string) {
	before, err := os.ReadFile(filepath.Join(dir, "before"))
	require.NoError(t, err)
	after, err := os.ReadFile(filepath.Join(dir, "after"))
	require.NoError(t, err)
	require.Regexp(t, `^ConfigMap .*"greeting".*\nDeployment .*"containers".*\nWidget .*"sizes".*\n$`, string(before))
	require.Equal(t, string(before), string(after))
}

// pasteQuickStart runs the shell blocks of the page in the checkout, and returns their output. It replaces the first
// block, in which the reader sets variables. The commands create their temporary files in tmp.
func (tn *tenant) pasteQuickStart(page, tmp string) string {
	t := tn.t
	blocks := codeBlocks(t, page, "sh")
	sh := tn.newShellWithoutPlugin()
	sh.dir = checkout
	sh.timeout = 4 * patience // the page also builds the programs
	if setting("CHARTS", "") == "" {
		sh.prelude = withoutRegistry
	}
	asked := tn.storeVariables()
	asked["REGISTRY"] = sh.variables["REGISTRY"]
	asked["IMAGE_PLATFORMS"] = strings.Join(tn.nodeArchitectures(), ",")
	asked["CLUSTER_DOMAIN"] = setting("CLUSTER_DOMAIN", "cluster.local")
	for name, value := range asked {
		require.Contains(t, blocks[0], " "+name+"=", "the page must ask the reader for each variable")
		sh.variables[name] = value
	}

	modules, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE").Output()
	require.NoError(t, err)
	maps.Copy(sh.variables, map[string]string{
		"TMPDIR": tmp,
		// A temporary GOPATH keeps "go install" from replacing the user's own plugin.
		"GOPATH": t.TempDir(), "GOBIN": "", "GOMODCACHE": strings.TrimSpace(string(modules)),
		// The reader's shell has none of the flags with which the Makefile compiles tests.
		"GOFLAGS": "", "MAKEFLAGS": "",
	})
	return sh.paste(blocks[1:]...)
}

// nodeArchitectures returns the architectures of the cluster's nodes, each once.
func (tn *tenant) nodeArchitectures() (architectures []string) {
	nodes := &corev1.NodeList{}
	require.NoError(tn.t, tn.List(tn.t.Context(), nodes))
	for _, node := range nodes.Items {
		architectures = append(architectures, node.Status.NodeInfo.Architecture)
	}
	slices.Sort(architectures)
	return slices.Compact(architectures)
}

// storeVariables takes the store from the parameters of the suite's BackupClass, and its credentials from CREDENTIALS.
func (tn *tenant) storeVariables() map[string]string {
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), types.NamespacedName{Name: setting("BACKUP_CLASS", "etcd-s3")}, class))
	store := class.Spec.Strategies[0].Parameters
	credentials := tn.credentials()
	return map[string]string{
		"S3_ENDPOINT": store["endpoint"], "S3_BUCKET": store["bucket"], "S3_REGION": store["region"],
		"AWS_ACCESS_KEY_ID":     string(credentials.Data["AWS_ACCESS_KEY_ID"]),
		"AWS_SECRET_ACCESS_KEY": string(credentials.Data["AWS_SECRET_ACCESS_KEY"]),
	}
}

// removeAtEndWithClass removes the tenant when the test ends, and then the BackupClass and the strategy of that name.
func (tn *tenant) removeAtEndWithClass(class string) {
	tn.t.Cleanup(func() {
		name := metav1.ObjectMeta{Name: class}
		for _, object := range []client.Object{&backupsv1alpha1.BackupClass{ObjectMeta: name}, &strategyv1alpha1.Etcd{ObjectMeta: name}} {
			require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(context.Background(), object)))
		}
	})
	tn.t.Cleanup(tn.remove) // first, because deleting the Backups needs their strategy
}

// withoutNumbers removes what differs between runs: words that contain digits, and the width of columns.
func withoutNumbers(text string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`\S*\d\S*`).ReplaceAllString(text, "")), " ")
}
