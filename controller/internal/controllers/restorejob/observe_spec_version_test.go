package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestALostSharedEtcdReturnsWithTheVersionThatIsolatedIt(t *testing.T) {
	const shared, alone = `[{"name":"a"},{"name":"b"}]`, `[{"name":"a"}]`
	for _, c := range []struct{ spec, ran, controlPlanes, want string }{
		{"3.6.11", "3.6.18", shared, "3.6.18"},
		{"3.6.11", "3.6.18", alone, "3.6.11"},
		{"3.6.11", "3.6.12", shared, "3.6.11"},
		{"3.6.11", "3.5.37", shared, "3.6.11"},
		{"3.6.11", "", shared, "3.6.11"},
		{"3.6.14", "3.6.18", shared, "3.6.14"},
	} {
		backup := &backupsv1alpha1.Backup{}
		backup.Spec.DriverMetadata = map[string]string{
			backupsv1alpha1.MetadataEtcdVersion: c.ran, backupsv1alpha1.MetadataControlPlanes: c.controlPlanes,
		}
		spec := map[string]any{"version": c.spec}
		found := foundSpec{cluster: map[string]any{"spec": spec}}

		found.keepIsolatingVersion(backup)

		require.Equal(t, c.want, spec["version"], c)
		require.Equal(t, c.want != c.spec, found.warning != "", c)
	}
}
