package location

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Only the class entries for the Backup's strategy and kind of application count.
func TestRestoreMethodComesFromMatchingEntries(t *testing.T) {
	entry := func(strategy, kind, method string) backupsv1alpha1.BackupClassStrategy {
		return backupsv1alpha1.BackupClassStrategy{
			StrategyRef: backupstrategy.StrategyRef(strategy), Application: backupsv1alpha1.ApplicationSelector{Kind: kind},
			Parameters: map[string]string{restoring.ParameterMethod: method},
		}
	}
	class := &backupsv1alpha1.BackupClass{}
	class.Name = "c"
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{
		entry("s3", "Postgres", "Replace"), entry("s3", "Etcd", "Live"), entry("other", "Etcd", "Replace"),
	}
	s := Resolver{Client: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(class).Build()}
	backup := &backupsv1alpha1.Backup{}
	backup.Spec.ApplicationRef.Kind = "Etcd"
	for strategy, want := range map[string]string{"s3": "Live", "other": "Replace", "none": ""} {
		backup.Spec.StrategyRef = backupstrategy.StrategyRef(strategy)
		method, err := s.RestoreMethod(t.Context(), backup)
		require.NoError(t, err)
		require.Equal(t, want, method, strategy)
	}
}
