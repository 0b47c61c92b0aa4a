package backupdeletion

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestCauseNamesThePlanThatMarkedTheBackup(t *testing.T) {
	p := &reconcileContext{backup: &backupsv1alpha1.Backup{}}
	p.backup.Annotations = map[string]string{backupsv1alpha1.AnnotationRemoveBy: "daily", backupsv1alpha1.AnnotationSuccessor: "b2"}
	require.Equal(t, `retention of Plan "daily"; the newer Backup "b2" remains`, actionCause(p, Decision{}))
}
