package live

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// After a failed rollback, Helm compares the next upgrade with the revision that was never applied.
func followsTheREADMEAfterAFailedRollback(t *testing.T, f *fixture) {
	const ns = "rollback"
	with := func(size, memory string) values {
		return ecdsa(values{"size": size, "resources": values{"memory": memory}})
	}
	f.install(t, ns, with("4Gi", "512Mi"))
	require.NoError(t, f.upgrade(t, ns, with("8Gi", "1Gi")))
	require.Error(t, f.helm.Rollback(ns, "etcd", 1), "a volume cannot shrink")

	readme, err := os.ReadFile(filepath.Join(dir(), "README.md"))
	require.NoError(t, err)
	require.Regexp(t, "keep the larger `size`.*first run `helm rollback etcd REVISION` with the revision that is running", string(readme))
	require.NoError(t, f.helm.Rollback(ns, "etcd", 2))
	require.NoError(t, f.upgrade(t, ns, with("8Gi", "512Mi")))
	spec := f.cluster(t, ns).Spec
	require.Equal(t, []string{"8Gi", "512Mi"}, []string{spec.Storage.Size.String(), spec.Resources.Limits.Memory().String()})
}
