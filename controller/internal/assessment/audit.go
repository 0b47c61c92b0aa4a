package assessment

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// auditFacts are what an auditor asks about an etcd's Backups.
type auditFacts struct {
	lastGood        *protectionv1alpha1.Backup
	newestGood      newestGood
	lastTestRestore *protectionv1alpha1.TestRestore
	// keysSealed is that condition of lastWithKeysChecked, the newest Backup of control planes that has it.
	keysSealed          metav1.Condition
	lastWithKeysChecked *protectionv1alpha1.Backup
}

// add includes a Backup. usable is the result of describeIfUsable, and may be nil.
func (a *auditFacts) add(backup *backupsv1alpha1.Backup, usable *protectionv1alpha1.Backup) {
	test := testRestoreOf(backup)
	if test != nil && (a.lastTestRestore == nil || isLaterTest(test, a.lastTestRestore)) {
		a.lastTestRestore = test
	}
	if usable != nil && a.newestGood.offer(backup) {
		a.lastGood = usable
	}

	sealed := status.Find(backup.Status.Conditions, backupsv1alpha1.ConditionKeysSealed)
	if sealed.Type == "" || !isNewerBackup(usable, a.lastWithKeysChecked) {
		return
	}
	if len(backupstrategy.ControlPlanesIn(backup)) > 0 {
		a.keysSealed = sealed
		a.lastWithKeysChecked = usable
	}
}

// isLaterTest orders tests by time, and those of the same second by name, so that the result is stable.
func isLaterTest(a, b *protectionv1alpha1.TestRestore) bool {
	if a.Time.Equal(&b.Time) {
		return a.Backup > b.Backup
	}
	return b.Time.Before(&a.Time)
}

// testRestoreOf returns the last test restore of a Backup, or nil.
func testRestoreOf(backup *backupsv1alpha1.Backup) *protectionv1alpha1.TestRestore {
	conditions := backup.Status.Conditions
	restorable := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionRestorable)
	// If the snapshot is missing or corrupt, Restorable is False without a test.
	if restorable == nil || meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionVerified) {
		return nil
	}

	test := &protectionv1alpha1.TestRestore{Backup: backup.Name, Time: restorable.LastTransitionTime}
	switch restorable.Status {
	case metav1.ConditionTrue:
		test.Result = "Passed"
	case metav1.ConditionFalse:
		test.Result = "Failed"
		test.Reason = restorable.Reason
	default:
		test.Result = "Blocked"
		test.Reason = restorable.Reason
	}
	return test
}

// KeysSealed returns the newest Backup that has control planes, and its condition of that name. The Backup is nil if
// there is none.
func (e *Etcd) KeysSealed() (*protectionv1alpha1.Backup, metav1.Condition) {
	return e.backups.audit.lastWithKeysChecked, e.backups.audit.keysSealed
}
