package spelling

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDurationAcceptsUnambiguousSpellings(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0s": 0, "30d": 30 * day, " 30D ": 30 * day, "30 days": 30 * day, "1.5d": 36 * time.Hour, "2w": 14 * day, "1y": 365 * day,
		"1h30m": 90 * time.Minute, "2 Hours 30 min": 150 * time.Minute, "500ms": time.Second / 2, "720h0m0s": 30 * day,
	} {
		got, ok := Duration(text)
		assert.True(t, ok, text)
		assert.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "30", "6M", "1 month", "-1h", "d", "1h30", "1,5d", "300y", "soon"} {
		_, ok := Duration(text)
		assert.False(t, ok, text)
	}
}

func TestMisspelledParametersAreReported(t *testing.T) {
	for name, want := range map[string]string{
		"Retention.maxCount":              `write "retention.maxCount"`,
		"retension.maxCount":              `write "retention.maxCount"`,
		"retention_max_age":               `write "retention.maxAge"`,
		"cozy-etcd.io/retention.maxCount": `write "retention.maxCount"`,
		"maxCount":                        `write "retention.maxCount"`,
		"Restore.method":                  `write "restore.method"`,
		"proof.drillevery":                `write "proof.drillEvery"`,
		"shcedule.windwo":                 `write "schedule.window"`,
		"proof.every":                     "use one of proof.level, proof.sample",
		"retention":                       "use one of retention.maxCount",
		"secrets-recipients":              "is an annotation",
	} {
		found := Parameters(map[string]string{name: ""})
		require.Len(t, found, 1, name)
		assert.Contains(t, found[0].Message, want)
	}
	for _, name := range append([]string{"bucket", "endpoint", "region", "store.bucket", "level", "prefix", "remote"}, allParameters...) {
		assert.Empty(t, Parameters(map[string]string{name: ""}))
	}
}

func TestMisspelledAnnotationsAreReported(t *testing.T) {
	for name, want := range map[string]string{
		"cozy-etcd.io/secret-recipients":  `write "cozy-etcd.io/secrets-recipients"`,
		"cozy-etcd.com/remove":            `write "cozy-etcd.io/remove"`,
		"ops.cozy-etcd.io/approved":       `write "cozy-etcd.io/approved"`,
		"cozy-etcd.io/nextProof":          `write "cozy-etcd.io/next-proof"`,
		"retention.maxCount":              `write "cozy-etcd.io/retention.maxCount"`,
		"cozy-etcd.io/retension.maxCount": `write "cozy-etcd.io/retention.maxCount"`,
		"cozy-etcd.io/retention.keep":     "use one of cozy-etcd.io/retention.maxCount",
		"cozy-etcd.io/proof.level":        `set parameter "proof.level" in the BackupClass`,
		"cozy-etcd.io/age-keys":           "secrets-recipients",
	} {
		found := Annotations(map[string]string{name: ""})
		require.Len(t, found, 1, name)
		assert.Contains(t, found[0].Message, want)
	}
	for _, name := range []string{"approved", "etcd-operator.cozystack.io/allow-deletion", "allow/deletion", "meta.helm.sh/release-name"} {
		assert.Empty(t, Annotations(map[string]string{name: ""}))
	}
}

// A name that is missing from known.go would be reported to users as a mistake.
func TestEveryNameInTheSourceIsKnown(t *testing.T) {
	names := regexp.MustCompile(`[^.\w]cozy-etcd\.io/([a-z][-.\w]*\w)(?:[^-\w]|$)`)
	count := 0
	for _, dir := range []string{"controller", "backupstrategy", "charts", "examples"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("../../..", dir), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.Contains(path, "test") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, match := range names.FindAllStringSubmatch(string(text), -1) {
				if count++; match[1] != "v1" {
					assert.Empty(t, Annotations(map[string]string{Prefix + match[1]: ""}), "%s: add %q to known.go", path, match[1])
				}
			}
			return err
		}))
	}
	require.Greater(t, count, len(otherNames))
}
