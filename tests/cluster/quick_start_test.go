package cluster

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// checkout is the root of the repository, where the reader pastes the commands.
const checkout = "../.."

// withoutRegistry is shell code for a cluster whose images are loaded manually. The push is a dry run, and Helm
// takes each chart from the checkout.
const withoutRegistry = `
make() { command make --dry-run "$@"; }
helm() { command helm "${@/#"oci://$REGISTRY/"/./}"; }
`

// TestQuickStart runs the commands of docs/quick-start.md with the real kubectl, helm and plugin. The page gets a
// namespace, a strategy and a BackupClass of its own, which share one name.
func TestQuickStart(t *testing.T) {
	c := connect(t)
	needPrograms(t, "bash", "kubectl", "helm", "make", "go")
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}

	t.Run("page", func(t *testing.T) {
		tn := c.newTenant(t)
		tn.removeAtEndWithClass(tn.namespace)
		page := readPage(t, "docs/quick-start.md")

		output := tn.paste(strings.ReplaceAll(page, "quick-start", tn.namespace))
		for _, block := range codeBlocks(t, page, "text") {
			assert.Contains(t, output, block)
		}
	})
}

// paste runs the shell blocks of a page in the checkout, and returns their output. It replaces the first block, in
// which the reader sets variables.
func (tn *tenant) paste(page string) string {
	t := tn.t
	blocks := codeBlocks(t, page, "sh")
	prelude := withoutRegistry
	address := "registry.invalid"
	if setting("CHARTS", "") != "" {
		prelude = helmForRegistry(t)
		address = registry(t)
	}
	variables := append(tn.storeVariables(),
		"REGISTRY="+address,
		"IMAGE_PLATFORMS="+strings.Join(tn.nodeArchitectures(), ","),
		"CLUSTER_DOMAIN="+setting("CLUSTER_DOMAIN", "cluster.local"),
	)
	for _, variable := range variables {
		name, _, _ := strings.Cut(variable, "=")
		require.Contains(t, blocks[0], " "+name+"=", "the page must ask the reader for each variable")
	}

	// A temporary GOPATH keeps "go install" from replacing the user's own plugin.
	modules, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE").Output()
	require.NoError(t, err)
	variables = append(variables, "GOPATH="+t.TempDir(), "GOBIN=", "GOMODCACHE="+strings.TrimSpace(string(modules)))
	variables = append(variables, "KUBECONFIG="+explicitKubeconfig(t), "AWS_SESSION_TOKEN=")
	// The reader's shell has none of the flags with which the Makefile compiles tests.
	variables = append(variables, "GOFLAGS=", "MAKEFLAGS=")

	script := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", prelude+strings.Join(blocks[1:], ""))
	script.Dir = checkout
	script.Env = append(os.Environ(), variables...)
	output, err := script.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
	return string(output)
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
