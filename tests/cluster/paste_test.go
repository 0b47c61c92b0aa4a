package cluster

import (
	"context"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// checkout is the root of the repository.
const checkout = "../.."

// readPage returns a file of the checkout.
func readPage(t *testing.T, path string) string {
	page, err := os.ReadFile(filepath.Join(checkout, path))
	require.NoError(t, err)
	return string(page)
}

// commands returns the shell blocks under one heading of a page, without those of its subsections.
func commands(t *testing.T, path, heading string) []string {
	t.Helper()
	text := section(readPage(t, path), heading)
	require.NotEmpty(t, text, "%s has no heading %q", path, heading)
	return codeBlocks(t, text, "sh")
}

var headingLine = regexp.MustCompile(`^#+ (.*)`)

// section returns the text between a heading and the next heading of any level.
func section(page, heading string) string {
	var text strings.Builder
	var inBlock, inSection bool
	for line := range strings.Lines(page) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inBlock = !inBlock
		}
		if match := headingLine.FindStringSubmatch(line); match != nil && !inBlock {
			inSection = match[1] == heading
		} else if inSection {
			text.WriteString(line)
		}
	}
	return text.String()
}

// codeBlocks returns the text's blocks in one language. A block in a list loses its indentation, as when it is copied.
func codeBlocks(t *testing.T, text, language string) (blocks []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?ms)^( *)```"+language+"\n(.*?)^ *```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, regexp.MustCompile("(?m)^"+match[1]).ReplaceAllString(match[2], ""))
	}
	require.NotEmpty(t, blocks)
	return blocks
}

// shell is the terminal into which a reader pastes commands. Each paste is a new Bash, so only files outlast it.
type shell struct {
	t *testing.T
	// dir is the working directory.
	dir string
	// variables are added to the environment.
	variables map[string]string
	// replacements are pairs of a text on the page and the text that the reader writes in its place.
	replacements []string
	// input answers the prompts.
	input string
	// prelude runs before the commands.
	prelude string
	// timeout limits each paste.
	timeout time.Duration
}

// newShell returns a shell in an empty directory, with the plugin on the PATH. It replaces tenant-a with the tenant's
// namespace, and confirms one prompt with the etcd's name.
func (tn *tenant) newShell() *shell {
	t := tn.t
	sh := tn.newShellWithoutPlugin()
	sh.variables["PATH"] = pluginDir(t) + string(os.PathListSeparator) + os.Getenv("PATH")
	sh.variables["VERSION"] = regexp.MustCompile(`(?m)^version: (.*)`).FindStringSubmatch(readPage(t, "charts/etcd/Chart.yaml"))[1]
	sh.variables["ETCD"] = tn.etcdName()
	sh.replacements = append(sh.replacements, "tenant-a", tn.namespace)
	sh.input = tn.key(tn.etcdName()).String() + "\n"
	return sh
}

// newShellWithoutPlugin returns a shell with KUBECONFIG and REGISTRY. Unless CHARTS names a registry, the charts are
// those of the checkout.
func (tn *tenant) newShellWithoutPlugin() *shell {
	t := tn.t
	needPrograms(t, "bash", "kubectl", "helm")
	sh := &shell{t: t, dir: t.TempDir(), timeout: patience, variables: map[string]string{
		"KUBECONFIG":            explicitKubeconfig(t),
		"REGISTRY":              "registry.invalid",
		"AWS_ACCESS_KEY_ID":     "",
		"AWS_SECRET_ACCESS_KEY": "",
		"AWS_SESSION_TOKEN":     "",
	}}
	if setting("CHARTS", "") != "" {
		sh.variables["REGISTRY"] = registry(t)
		sh.prelude = helmForRegistry(t)
		return sh
	}
	root, err := filepath.Abs(checkout)
	require.NoError(t, err)
	sh.replacements = []string{"oci://$REGISTRY", root}
	return sh
}

// paste runs blocks that must succeed, and returns their stdout and stderr.
func (sh *shell) paste(blocks ...string) string {
	sh.t.Helper()
	output, err := sh.try(blocks...)
	require.NoError(sh.t, err)
	return output
}

// try runs blocks until a command fails, and returns their stdout and stderr.
func (sh *shell) try(blocks ...string) (string, error) {
	sh.t.Helper()
	ctx, cancel := context.WithTimeout(sh.t.Context(), sh.timeout)
	defer cancel()
	cmd := sh.command(ctx, blocks...)
	output, err := cmd.CombinedOutput()
	sh.t.Logf("pasted:\n%s\nprinted:\n%s", sh.script(blocks), output)
	return string(output), err
}

// command returns the Bash that would run the blocks.
func (sh *shell) command(ctx context.Context, blocks ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", sh.prelude+sh.script(blocks))
	cmd.Dir = sh.dir
	cmd.Env = os.Environ()
	for _, name := range slices.Sorted(maps.Keys(sh.variables)) {
		cmd.Env = append(cmd.Env, name+"="+sh.variables[name])
	}
	cmd.Stdin = strings.NewReader(sh.input)
	cmd.WaitDelay = time.Second // after a timeout, a child of Bash can keep the output open
	return cmd
}

func (sh *shell) script(blocks []string) string {
	return strings.NewReplacer(sh.replacements...).Replace(strings.Join(blocks, "\n"))
}

// registry returns the REGISTRY that "make push" was given.
func registry(t *testing.T) string {
	charts := setting("CHARTS", "")
	match := regexp.MustCompile(`^oci://(.+)/charts/?$`).FindStringSubmatch(charts)
	require.NotNil(t, match, "CHARTS=%s: write oci://REGISTRY/charts", charts)
	return match[1]
}

// helmForRegistry returns shell code that makes Helm use plain HTTP on loopback, as "make push" does.
func helmForRegistry(t *testing.T) string {
	address, err := url.Parse("oci://" + registry(t))
	require.NoError(t, err)
	if host := address.Hostname(); host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return ""
	}
	return `helm() { if [[ "$*" = *oci://* ]]; then set -- "$@" --plain-http; fi; command helm "$@"; }` + "\n"
}

func TestBlocksAreSelectedByHeading(t *testing.T) {
	page := strings.ReplaceAll(`# Page
'''sh
before
'''
## Steps
'''sh
# a comment
first
'''
1. A step:

   '''sh
   second \
     continued
   '''
'''text
output
'''
### Steps on Cozystack
'''sh
after
'''
`, "'", "`")
	require.Equal(t, []string{"# a comment\nfirst\n", "second \\\n  continued\n"}, codeBlocks(t, section(page, "Steps"), "sh"))
}
