// Package docs holds the manual. Its tests compare the pages with the code.
package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var apiDirs = []string{
	"../controller/api/backups/v1alpha1", "../controller/api/ops/v1alpha1", "../controller/api/gitops/v1alpha1",
	"../controller/api/mirror/v1alpha1", "../controller/api/autoscaling/v1alpha1",
}

func TestReasonsAndConditionsAreDocumented(t *testing.T) {
	for prefix, page := range map[string]string{"Reason": "reference/reasons.md", "Condition": "reference/etcd-protection.md"} {
		documented := firstColumn(t, prefix, page)
		for name, value := range constants(t, prefix, apiDirs...) {
			assert.True(t, slices.Contains(documented, value), "%s has no row for %s", page, name)
		}
		known := slices.Collect(maps.Values(constants(t, prefix, append(apiDirs, "../controller/internal")...)))
		require.Greater(t, len(known), 5)
		for _, value := range firstColumn(t, prefix, allPages(t)...) {
			assert.True(t, slices.Contains(known, value), "the manual lists the %s %s, which no constant has", prefix, value)
		}
	}
}

func TestFlagsAreDocumented(t *testing.T) {
	const flag = `fs\.\w*(?:Var\(&[\w.]+, |Func\()"([^"]+)"`
	controller := prefixed("--", sourceStrings(t, "../controller/cmd/etcd-controller/options.go", flag))
	assert.ElementsMatch(t, append(controller, "--kubeconfig"), firstColumn(t, "Flag", "reference/settings.md"))
	importer := prefixed("--", sourceStrings(t, "../controller/internal/backup/importer/command.go", flag))
	importer = append(importer, prefixed("--", sourceStrings(t, "../controller/internal/backup/importer/source.go", flag))...)
	assert.ElementsMatch(t, importer, firstColumn(t, "Import flag", "reference/settings.md"))
	writer := prefixed("--", sourceStrings(t, "../controller/cmd/etcd-controller/write_change_log.go", flag))
	assert.ElementsMatch(t, writer, firstColumn(t, "Writer flag", "reference/settings.md"))
}

func TestMetricsAndAlertsAreDocumented(t *testing.T) {
	metrics := sourceStrings(t, "../controller/internal/domain/metrics/metrics.go", `(?:gauge\(|counter\(|namespace, Name: )"([^"]+)"`)
	for _, file := range []string{"clusters.go", "collector.go", "controlplanes.go", "jobs.go", "requests.go"} {
		metrics = append(metrics, sourceStrings(t, "../controller/internal/domain/metrics/statemetrics/"+file, `newDesc\("([^"]+)"`)...)
	}
	metrics = append(metrics, sourceStrings(t, "../controller/internal/backup/changelogwriter/merger.go", `gauge\("([^"]+)"`)...)
	assert.ElementsMatch(t, prefixed("cozy_etcd_", metrics), firstColumn(t, "Metric", "reference/metrics.md"))
	alerts := slices.Compact(sourceStrings(t, "../charts/etcd-controller/files/alerts.yaml", `- alert: (\w+)`))
	alerts = append(alerts, sourceStrings(t, "../charts/etcd/templates/alerts.yaml", `dict "alert" "(\w+)"`)...)
	assert.ElementsMatch(t, alerts, sourceStrings(t, "reference/alerts.md", `(?m)^### (\w+)$`), "each alert has a runbook")
	for _, file := range []string{"alerts.yaml", "dashboards/fleet.yaml", "dashboards/tenant.yaml"} {
		used := sourceStrings(t, "../charts/etcd-controller/files/"+file, `cozy_etcd_(\w+?)(?:_bucket)?\b`)
		assert.Subset(t, metrics, used, "%s uses a metric that does not exist", file)
	}
}

func TestRestoreOptionsAreDocumented(t *testing.T) {
	// The list is generated from the controller's table of options.
	options := generatedNames(t)["options"]
	assert.ElementsMatch(t, options, firstColumn(t, "Option", "reference/restorejob-options.md"))
}

func TestLabelsAnnotationsAndParametersAreDocumented(t *testing.T) {
	names := slices.Compact(slices.Sorted(slices.Values(firstColumn(t, "Name", "reference/labels-annotations.md"))))
	assert.ElementsMatch(t, knownNames(t, "userAnnotations|otherNames"), names)
	assert.ElementsMatch(t, knownNames(t, "planParameters|classParameters"), firstColumn(t, "Parameter", "reference/settings.md"))
}

// knownNames returns the entries of those lists in the spelling package whose names match the pattern.
func knownNames(t *testing.T, pattern string) []string {
	t.Helper()
	lists := sourceStrings(t, "../controller/api/spelling/known.go", `var (?:`+pattern+`) = \[\]string\{([^}]+)\}`)
	return submatches(`"([^"]+)"`, strings.Join(lists, ""))
}

func prefixed(prefix string, names []string) []string {
	var result []string
	for _, name := range names {
		result = append(result, prefix+name)
	}
	return result
}

func allPages(t *testing.T) []string {
	t.Helper()
	var pages []string
	for _, pattern := range []string{"*.md", "*/*.md"} {
		found, err := filepath.Glob(pattern)
		require.NoError(t, err)
		pages = append(pages, found...)
	}
	return pages
}

// firstColumn returns the code spans in the first column of every table in which that column has the given title.
func firstColumn(t *testing.T, title string, pages ...string) []string {
	t.Helper()
	var found []string
	for _, page := range pages {
		current := ""
		for line := range strings.Lines(read(t, page)) {
			switch {
			case !strings.HasPrefix(line, "|"):
				current = ""
			case current == "":
				current = strings.TrimSpace(strings.Split(line, "|")[1])
			case current == title:
				found = append(found, submatches("`([^`]+)`", strings.Split(line, "|")[1])...)
			}
		}
	}
	return found
}

// constants returns the string constants below dirs whose names have the prefix, by name.
func constants(t *testing.T, prefix string, dirs ...string) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				spec, ok := n.(*ast.ValueSpec)
				if !ok {
					return true
				}
				for i, name := range spec.Names {
					if value, ok := stringOf(spec, i); ok && strings.HasPrefix(name.Name, prefix) {
						found[name.Name] = value
					}
				}
				return true
			})
			return nil
		}))
	}
	return found
}

func stringOf(spec *ast.ValueSpec, i int) (string, bool) {
	if i >= len(spec.Values) {
		return "", false
	}
	literal, ok := spec.Values[i].(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	value, err := strconv.Unquote(literal.Value)
	return value, err == nil
}

// sourceStrings returns the first group of each match in a file. It fails the test if there is none.
func sourceStrings(t *testing.T, path, pattern string) []string {
	t.Helper()
	found := submatches(pattern, read(t, path))
	require.NotEmpty(t, found, "%s: nothing matches %s", path, pattern)
	return found
}

func submatches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}

func read(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(raw)
}

func TestArchitectureNamesEveryPackage(t *testing.T) {
	_, text, _ := strings.Cut(read(t, "../controller/ARCHITECTURE.md"), "```\n")
	text, _, _ = strings.Cut(text, "```")
	var named []string
	for line := range strings.SplitSeq(text, "\n") {
		names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		for name := range strings.SplitSeq(names, ", ") {
			named = append(named, filepath.Base(name))
		}
	}
	for _, parent := range []string{
		"controller/cmd", "controller/internal", "controller/internal/controllers", "controller/internal/controllers/restorejob",
		"controller/internal/restore", "controller/internal/backup", "controller/internal/platform", "controller/internal/etcd",
		"controller/internal/domain", "controller/internal/runtime", "controller/internal/cli",
	} {
		packages, err := os.ReadDir("../" + parent)
		require.NoError(t, err)
		require.NotEmpty(t, packages)
		for _, p := range packages {
			if p.IsDir() && p.Name() != "testdata" {
				assert.True(t, slices.Contains(named, p.Name()), "the package map lacks %s/%s", parent, p.Name())
			}
		}
	}
}
