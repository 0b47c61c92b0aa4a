package rolloutdiff

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionPaths(t *testing.T) {
	for _, c := range []struct{ from, to, why string }{
		{"3.6.11", "3.6.16", ""}, {"3.6.16", "3.6.11", ""}, {"3.5.26", "3.6.0", ""}, {"3.6.16", "3.7.3", ""},
		{"3.6.11", "3.7.0", ""}, {"3.6.10", "3.7.0", "3.6.11"},
		{"3.5.25", "3.6.0", "3.5.26"}, {"3.5.26", "3.7.0", "go to 3.6 first"},
		{"3.6.0", "3.5.26", "earlier minor"}, {"3.6.0", "4.0.0", "major"},
	} {
		if c.why == "" {
			require.Empty(t, CheckVersionChange(c.from, c.to), "%s to %s", c.from, c.to)
		} else {
			require.Contains(t, CheckVersionChange(c.from, c.to), c.why, "%s to %s", c.from, c.to)
		}
	}
}

func TestEachMinorVersionHasItsOwnSecurityFix(t *testing.T) {
	for version, needed := range map[string]string{
		"3.5.9": "3.5.37", "3.5.27": "3.5.37", "3.5.32": "3.5.37", "3.5.33": "",
		"3.6.0": "3.6.18", "3.6.11": "3.6.18", "3.6.13": "3.6.18", "3.6.14": "", "3.6.18": "",
		"3.7.0": "3.7.5", "3.7.1": "", "3.8.0": "", "": "", "latest": "",
	} {
		require.Equal(t, needed, SecurityFixFor(version), version)
	}
}
