package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestBackupsAwaitVerificationUntilANewerOneIsVerified(t *testing.T) {
	now := time.Unix(100, 0)
	etcd := types.NamespacedName{Namespace: "a", Name: "etcd"}
	backup := func(level string, created int64) backupSummary {
		return backupSummary{application: etcd, level: level, created: time.Unix(created, 0), scheduled: true, dueAt: now}
	}
	unchecked := backup(backupsv1alpha1.VerificationPending, 20)
	due := backup(backupsv1alpha1.VerificationStored, 30)
	notSampled := backup(backupsv1alpha1.VerificationStored, 40)
	notSampled.scheduled = false
	imported := backup(backupsv1alpha1.VerificationPending, 50)
	imported.imported = true
	all := []backupSummary{backup(backupsv1alpha1.VerificationVerified, 10), unchecked, due, notSampled, imported}

	assert.Equal(t, map[types.NamespacedName]int{etcd: 2}, countAwaiting(all, now))
	assert.Empty(t, countAwaiting(append(all, backup(backupsv1alpha1.VerificationRestorable, 60)), now))
}
