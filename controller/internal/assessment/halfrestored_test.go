package assessment

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestABackupCountsUnlessAllOfItsControlPlanesAreHalfRestored(t *testing.T) {
	for controlPlanes, counts := range map[string]bool{
		`[{"name":"kube","halfRestored":true}]`:                     false,
		`[{"name":"kube","halfRestored":true},{"name":"neighbor"}]`: true,
		`[{"name":"kube","halfRestored":true,"deleting":true}]`:     true,
	} {
		b := &backupsv1alpha1.Backup{}
		b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataControlPlanes: controlPlanes}
		b.Status.Phase = backupsv1alpha1.BackupReady
		b.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionHalfRestored, Status: metav1.ConditionTrue}}
		require.Equal(t, counts, describeIfUsable(b, nil) != nil, controlPlanes)
	}
}
