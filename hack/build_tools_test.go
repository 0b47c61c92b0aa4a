// Package hack contains only the tests of the scripts in this directory.
package hack

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeGo records its arguments and creates an empty executable for each expected output.
const fakeGo = `#!/usr/bin/env bash
echo "$*" >>"$GO_CALLS"
while [ $# -gt 0 ]; do
  case $1 in
  -o) shift; into=$1; mkdir -p "$into" ;;
  *@*=*) install -m 755 /dev/null "${1#*=}" ;;
  */*) [ -z "${into:-}" ] || { package=${1%/v3}; install -m 755 /dev/null "$into${package##*/}"; } ;;
  esac
  shift
done
`

// tools runs the script with a fake go command, and returns the calls of that command and the script's output.
func tools(t *testing.T, bin string, env []string, families ...string) (calls []string, output string) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o700)) //nolint:gosec // must be executable
	callLog := filepath.Join(dir, "calls")
	script := exec.CommandContext(t.Context(), "./build-tools.sh", families...)
	script.Env = append(os.Environ(), "BIN="+bin, "PATH="+dir+":"+os.Getenv("PATH"), "GO_CALLS="+callLog, "PREBUILT=", "KUBEBUILDER_ASSETS=")
	script.Env = append(append(script.Env, "GO="), env...)
	out, err := script.CombinedOutput()
	require.NoError(t, err, "%s", out)
	content, err := os.ReadFile(callLog)
	if !os.IsNotExist(err) {
		require.NoError(t, err)
	}
	return strings.Split(strings.TrimSpace(string(content)), "\n"), string(out)
}

// built returns the programs that the script reported building. The script fails if go did not produce one.
func built(output string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^\d+ of \d+: building (.+), (?:less|about) `).FindAllStringSubmatch(output, -1) {
		names = append(names, strings.Fields(m[1])...)
	}
	return names
}

// chartEtcd returns the etcd version that the tenant chart installs and the demo runs.
func chartEtcd(t *testing.T) string {
	values, err := os.ReadFile("../charts/etcd/values.yaml")
	require.NoError(t, err)
	m := regexp.MustCompile(`(?m)^version: "?([0-9.]+)"?`).FindSubmatch(values)
	require.NotNil(t, m)
	return string(m[1])
}

func TestTheDemoBuildsOnlyWhatItRuns(t *testing.T) {
	bin, version := t.TempDir(), chartEtcd(t)
	_, output := tools(t, bin, nil, "demo")
	require.Equal(t, []string{"etcd-" + version, "etcdutl-" + version, "kube-apiserver", "kube-controller-manager", "versitygw"},
		built(output))
	first, rest, _ := strings.Cut(output, "\n")
	require.Contains(t, first, "make demo PREBUILT=1")
	require.Contains(t, rest, "2 of 3: building kube-apiserver kube-controller-manager, about")

	_, output = tools(t, bin, nil, "etcd", "kube", "s3")
	require.Len(t, built(output), 5, "the tests build the two other etcd versions and etcdctl: %s", output)
	_, output = tools(t, bin, nil, "etcd", "kube", "s3")
	require.Empty(t, built(output))
	require.Empty(t, output, "all tools are up to date")
}

func TestPrometheusIsBuiltOnlyOnRequest(t *testing.T) {
	bin := t.TempDir()
	_, output := tools(t, bin, nil)
	require.Subset(t, built(output), []string{"kube-apiserver", "golangci-lint", "actionlint"})
	_, output = tools(t, bin, nil, "prometheus")
	require.Equal(t, []string{"prometheus", "promtool"}, built(output))
}

func TestPublishedToolsAreNotBuilt(t *testing.T) {
	calls, output := tools(t, t.TempDir(), []string{"PREBUILT=1"}, "demo")
	require.Equal(t, []string{"versitygw"}, built(output))
	require.Regexp(t, `^run ./hack/prebuilt etcd@v\S+ etcdutl@v\S+ kube-apiserver@v\S+ kube-controller-manager@v\S+$`, calls[0])
	require.NotContains(t, output, "PREBUILT")
}

func TestToolsInKubebuilderAssetsAreUsed(t *testing.T) {
	assets := t.TempDir()
	for _, name := range []string{"kube-apiserver", "kube-controller-manager"} {
		require.NoError(t, os.WriteFile(filepath.Join(assets, name), nil, 0o700)) //nolint:gosec // must be executable
	}
	_, output := tools(t, t.TempDir(), []string{"KUBEBUILDER_ASSETS=" + assets}, "kube", "s3")
	require.Equal(t, []string{"versitygw"}, built(output))
}

// Packages that both the product and the demo's servers link are compiled once only if their versions match; one differing package
// recompiles all that import it. CEL keeps Kubernetes' version, because it evaluates admission policies.
func TestDemoModulesMatchProductVersions(t *testing.T) {
	shared := regexp.MustCompile(`^(k8s\.io/(api|apimachinery|client-go|klog/v2|kube-openapi|utils)` +
		`|sigs\.k8s\.io/structured-merge-diff/v6|golang\.org/x/(crypto|net|oauth2|sys|term|text|time)` +
		`|google\.golang\.org/.*|github\.com/(prometheus/.*|aws/smithy-go|aws/aws-sdk-go-v2(/service/s3|/credentials)?|google/gnostic-models)` +
		`|go\.opentelemetry\.io/otel(/.*)?)$`)
	product := requirements(t, "..")
	for _, module := range []string{"kube", "etcd3611", "s3", "helmunittest"} {
		for path, used := range requirements(t, "tools/"+module) {
			want := product[path].version
			if want == "" || !shared.MatchString(path) {
				continue
			}
			goInModule := "go -C hack/tools/" + module
			repair := fmt.Sprintf("%s get %s@%s", goInModule, path, want)
			if used.replaced {
				repair = fmt.Sprintf("%[1]s mod edit -replace %[2]s=%[2]s@%[3]s && %[1]s mod tidy", goInModule, path, want)
			}
			require.Equal(t, want, used.version, "the first run gets slower by minutes: %s", repair)
		}
	}
}

type requirement struct {
	version string
	// replaced means that the version is from a replace directive, which `go get` does not edit.
	replaced bool
}

func requirements(t *testing.T, dir string) map[string]requirement {
	out, err := exec.CommandContext(t.Context(), "go", "-C", dir, "mod", "edit", "-json").Output()
	require.NoError(t, err)
	var module struct {
		Require []struct{ Path, Version string }
		Replace []struct {
			New struct{ Path, Version string }
		}
	}
	require.NoError(t, json.Unmarshal(out, &module))
	versions := map[string]requirement{}
	for _, r := range module.Require {
		versions[r.Path] = requirement{version: r.Version}
	}
	for _, r := range module.Replace {
		versions[r.New.Path] = requirement{version: r.New.Version, replaced: true}
	}
	return versions
}
