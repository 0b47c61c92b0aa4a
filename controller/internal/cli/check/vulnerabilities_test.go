package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAVulnerableVersionIsAWarning(t *testing.T) {
	for _, c := range []struct{ version, fix string }{
		{version: "3.5.32", fix: "3.5.37"},
		{version: "3.5.33"},
		{version: "3.6.2", fix: "3.6.18"},
		{version: "3.6.13", fix: "3.6.18"},
		{version: "3.6.14"},
		{version: "3.7.0", fix: "3.7.5"},
		{version: "3.7.1"},
		{version: "3.8.0"},
	} {
		t.Run(c.version, func(t *testing.T) {
			i := newInstallation(t)
			i.Cluster.Spec.Version = c.version

			rows := slices.DeleteFunc(i.check(t), func(r result) bool { return r.Name != "Versions" })

			if c.fix == "" {
				require.Empty(t, rows)
				return
			}
			require.Len(t, rows, 1)
			require.Equal(t, warning, rows[0].Outcome)
			require.Contains(t, rows[0].Warnings[0], "Set version to "+c.fix)
		})
	}
}
