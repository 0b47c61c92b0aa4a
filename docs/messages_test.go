package docs

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const manualPackage = "../controller/internal/domain/manual/manual.go"

// checkoutPath matches the path of a page or an example, unless it is part of a URL.
var checkoutPath = regexp.MustCompile(`(^|[^/\w])(docs/[\w/-]+\.md|examples/\w|charts/[\w-]+/README)`)

func TestTheLinksOfMessagesResolve(t *testing.T) {
	base := sourceStrings(t, manualPackage, `const Base = "(.+)"`)[0]
	require.Contains(t, read(t, "../charts/etcd-controller/templates/prometheusrule.yaml"), base+"docs/reference/alerts.md")

	paths := sourceStrings(t, manualPackage, `Base \+ "(.+)"`)
	for _, template := range chartTemplates(t) {
		paths = append(paths, submatches(regexp.QuoteMeta(base)+`([\w./#-]*\w)`, read(t, template))...)
	}

	for _, path := range paths {
		file, anchor, hasAnchor := strings.Cut(path, "#")
		_, err := filepath.EvalSymlinks("../" + file)
		if assert.NoError(t, err, path) && hasAnchor {
			page := fenced.ReplaceAllString(read(t, "../"+file), "")
			assert.True(t, anchors(page)[anchor], "%s has no section %s", file, anchor)
		}
	}
}

func TestNoMessageNeedsACheckout(t *testing.T) {
	for _, dir := range []string{"../controller", "../backupstrategy"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			isProductCode := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			if !isProductCode || path == manualPackage {
				return err
			}
			for _, literal := range stringLiterals(read(t, path)) {
				assert.NotRegexp(t, checkoutPath, literal, "%s: use a URL of the package manual", path)
			}
			return err
		}))
	}
}

func chartTemplates(t *testing.T) []string {
	templates, err := filepath.Glob("../charts/*/templates/*.*")
	require.NoError(t, err)
	require.NotEmpty(t, templates)
	return templates
}

func stringLiterals(source string) []string {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)

	var literals []string
	for {
		_, kind, text := tokens.Scan()
		if kind == token.EOF {
			return literals
		}
		if kind == token.STRING {
			literals = append(literals, text)
		}
	}
}
