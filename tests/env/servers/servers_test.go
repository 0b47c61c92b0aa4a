package servers

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingServersSkipATestExceptUnderMake(t *testing.T) {
	all := []string{"versitygw", "etcd-3.6.11", "etcd-3.5.37"}
	for name, c := range map[string]struct {
		built    []string
		required string
		short    bool
		want     string
	}{
		"fresh clone":      {want: "needs servers: run make tools"},
		"after make demo":  {built: all[:2], want: "needs servers: run make tools"},
		"after make tools": {built: all},
		"under make":       {required: "1"},
		"short":            {built: all, required: "1", short: true, want: "needs servers: run make test-e2e"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("COZY_ETCD_BIN", dir)
			t.Setenv(requiredVariable, c.required)
			for _, server := range c.built {
				require.NoError(t, os.WriteFile(filepath.Join(dir, server), nil, 0o600))
			}
			require.Equal(t, c.want, skipReason(c.short))
		})
	}
}
