package plugin

import (
	"net/http"
	"net/http/httptest"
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

func reference(t *testing.T) string {
	page, err := os.ReadFile(filepath.Join(platform.Root, "docs", "reference", "plugin.md"))
	require.NoError(t, err)
	return string(page)
}

// referenceAllows reports whether the table in the reference has an exit code for a command. Each run of the plugin in
// this package is compared with it.
func referenceAllows(t *testing.T, command string, code int) bool {
	rows := regexp.MustCompile(`(?m)^\| `+strconv.Itoa(code)+` \| (.+?) \|`).FindAllStringSubmatch(reference(t), -1)
	return slices.ContainsFunc(rows, func(row []string) bool {
		return row[1] == "All" || slices.Contains(strings.Split(row[1], ", "), command)
	})
}

func TestEachCommandHasTheExitCodesOfTheReference(t *testing.T) {
	const found, notFound = 0, 5
	// Each command has its arguments, and its exit code in a namespace that does not exist.
	commands := map[string]struct {
		args    string
		missing int
	}{
		"status": {"", notFound}, "backups": {"", found}, "restores": {"", notFound}, "check": {"", notFound},
		"backup": {"", notFound}, "verify": {"b", notFound}, "restore": {"b", notFound}, "undelete": {"cm/c -N x", notFound},
		"ops": {"restart", notFound}, "follow": {"backupjob/j", notFound}, "why": {"backupjob/j", notFound},
		"ls": {"b", notFound}, "get": {"b cm", notFound}, "diff": {"a b", notFound}, "history": {"cm/c", notFound},
		"inspect": {"b", notFound}, "export": {"b --control-plane c --file " + filepath.Join(t.TempDir(), "f"), notFound},
	}
	// These do not act on one namespace.
	others := []string{"recover", "import", "completion", "version"}

	for _, row := range regexp.MustCompile("(?m)^\\| \\[`(\\w+)").FindAllStringSubmatch(reference(t), -1) {
		if _, tried := commands[row[1]]; !tried {
			assert.Contains(t, others, row[1], "add the command to this test")
		}
		admin(t, "default").exits(2, row[1], "--no-such-flag")
	}

	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer broken.Close()
	for name, c := range commands {
		t.Run(name, func(t *testing.T) {
			u := admin(t, "default")
			args := append([]string{name, "-n", "misspelled"}, strings.Fields(c.args)...)
			u.exits(c.missing, args...)
			u.exits(1, append(args, "--server", broken.URL)...)
			u.exits(4, append(args, "--as", "nobody")...)
		})
	}
}
