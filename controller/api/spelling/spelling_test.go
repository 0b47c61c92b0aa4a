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

var (
	durations = map[string]time.Duration{
		"0": 0, "0s": 0, "30d": 30 * day, " 30D ": 30 * day, "30 days": 30 * day, "1.5d": 36 * time.Hour, "2w": 14 * day, "1y": 365 * day,
		"1h30m": 90 * time.Minute, "2 Hours 30 min": 150 * time.Minute, "500ms": time.Second / 2, "720h0m0s": 30 * day, "+.5h": time.Hour / 2,
		"1s2µs": time.Second + 2*time.Microsecond, "1μs": time.Microsecond, "An hour, and 5 mins": 65 * time.Minute, "1d, 2h": 26 * time.Hour,
	}
	notDurations = []string{"", "30", "6M", "1 month", "-1h", "d", "1h30", "1,5d", "soon", "1h and", "a", "1h ago"}
)

func TestDurationAcceptsUnambiguousSpellings(t *testing.T) {
	for text, want := range durations {
		got, ok := Duration(text)
		assert.True(t, ok, text)
		assert.Equal(t, want, got, text)
	}
	for _, text := range append(notDurations, "300y") {
		_, ok := Duration(text)
		assert.False(t, ok, text)
	}
}

func TestEveryDurationOfACRDHasTheSameGrammar(t *testing.T) {
	rule := regexp.MustCompile(`XValidation:rule="self.matches\('(.*?)'\).*duration such as`)
	files, err := filepath.Glob("../*/*/*_types.go")
	require.NoError(t, err)
	count := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range rule.FindAllSubmatch(source, -1) {
			count++
			pattern := regexp.MustCompile(string(match[1]))
			for unit := range units {
				assert.Regexp(t, pattern, "2"+unit, file)
			}
			for text := range durations {
				assert.Regexp(t, pattern, text, file)
			}
			for _, text := range notDurations {
				assert.NotRegexp(t, pattern, text, file)
			}
		}
	}
	require.GreaterOrEqual(t, count, 3)
}

// An age in an annotation would be in the past whenever it is read, although its author may have meant the future.
func TestWithoutAClockOnlyAbsoluteTimesAreRead(t *testing.T) {
	for _, text := range []string{"1970-01-01T00:00:00Z", "1970-01-01 01:00 +01", "@0"} {
		got, err := Clock{}.Time(text)
		require.NoError(t, err, text)
		assert.Zero(t, got.Unix(), text)
	}
	for _, text := range []string{"", "now", "72h", "14:02 UTC", "today 14:02Z", "yesterday 14:02 -05:00", "2026-12-24 14:02 local"} {
		_, err := Clock{}.Time(text)
		assert.Error(t, err, text)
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

func TestABooleanAnnotationIsTrueInAnySpelling(t *testing.T) {
	for _, text := range []string{"true", " True ", "yes", "1"} {
		assert.True(t, IsTrue(text), text)
	}
	for _, text := range []string{"", "false", "no", "maybe"} {
		assert.False(t, IsTrue(text), text)
	}
}
