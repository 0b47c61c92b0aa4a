package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func readPage(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(content)
}

func TestCommandsReadAMirrorWithTheKeyThatItsGuideCreates(t *testing.T) {
	pages, err := filepath.Glob("guides/*.md")
	require.NoError(t, err)
	creates, reads := regexp.MustCompile(`age-keygen -o (\S+)`), regexp.MustCompile(`--mirror .*--identity ([\w-]+\.txt)`)
	key, commands := creates.FindStringSubmatch(readPage(t, "guides/mirror.md"))[1], 0
	for _, page := range pages {
		for _, m := range creates.FindAllStringSubmatch(readPage(t, page), -1) {
			require.Equal(t, filepath.Base(page) == "mirror.md", m[1] == key, "%s creates another key as %s", page, m[1])
		}
		for _, m := range reads.FindAllStringSubmatch(readPage(t, page), -1) {
			require.Equal(t, key, m[1], page)
			commands++
		}
	}
	require.Positive(t, commands)
}

// Only a packaged chart names an image that exists.
func TestTheCozystackExampleInstallsOnePackagedVersion(t *testing.T) {
	release := readPage(t, "../examples/cozystack/controller.yaml")
	require.Contains(t, release, "operatorDeployment: cozy-etcd-operator/")
	for _, text := range []string{release, readPage(t, "../examples/cozystack/README.md")} {
		require.NotContains(t, text, "GitRepository")
		require.Contains(t, text, "version: VERSION")
	}
}
