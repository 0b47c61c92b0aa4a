package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

var now = time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC)

func backup(uid, proof string, age time.Duration, next string) backupSummary {
	o := &metav1.PartialObjectMetadata{
		Namespace: "a", Name: uid, UID: types.UID(uid), CreationTimestamp: metav1.NewTime(now.Add(-age)),
		Labels: map[string]string{backupsv1alpha1.LabelVerification: proof, backupsv1alpha1.LabelApplication: "etcd"}}
	if next != "" {
		o.Annotations = map[string]string{backupsv1alpha1.AnnotationNextVerification: next}
	}
	k, _ := summarize(o)
	return k
}

func TestQueueOrder(t *testing.T) {
	past := text.Time(now.Add(-time.Hour))
	future := text.Time(now.Add(time.Minute))
	all := []backupSummary{
		backup("never", "Verified", time.Hour, ""), backup("pending", "Pending", 0, past), backup("later", "Verified", time.Hour, future),
		backup("old", "Restorable", 48*time.Hour, past), backup("first", "Stored", time.Hour, past), backup("newer", "Stored", time.Minute, past),
		backup("asked", "Verified", 72*time.Hour, "now"),
	}
	postponed := map[types.UID]time.Time{}
	var order []string
	for {
		k, wait := nextInQueue(all, postponed, now)
		if k == nil {
			require.Equal(t, time.Minute, wait)
			break
		}
		order = append(order, k.key.Name)
		postponed[k.uid] = now.Add(time.Hour)
	}
	require.Equal(t, []string{"asked", "newer", "first", "old"}, order)
}

func TestCompareWithSiblings(t *testing.T) {
	future := text.Time(now.Add(time.Hour))
	all := []backupSummary{
		backup("old", "Restorable", 24*time.Hour, future), backup("good", "Verified", time.Hour, ""), backup("bad", "Failed", time.Minute, ""),
		backup("new", "Pending", time.Second, ""),
	}
	newest, testRestoreDue := compareWithSiblings(all, "good")
	require.True(t, newest, "damaged and unchecked Backups do not count")
	require.Equal(t, now.Add(time.Hour), testRestoreDue)
	newest, testRestoreDue = compareWithSiblings(all, "old")
	require.False(t, newest)
	require.Zero(t, testRestoreDue, "its own test restore does not count")
	newest, _ = compareWithSiblings(all, "gone")
	require.False(t, newest)
}

func TestASafetySnapshotDoesNotTakeTheTestRestoreOfABackup(t *testing.T) {
	later := time.Unix(100, 0)
	all := []backupSummary{
		{uid: "whole", level: backupsv1alpha1.VerificationStored},
		{uid: "safety", safety: true, level: backupsv1alpha1.VerificationRestorable, created: later, dueAt: later},
	}

	newest, testRestoreDue := compareWithSiblings(all, "whole")

	require.True(t, newest)
	require.Zero(t, testRestoreDue)
}

func TestABackupFromAFileIsNeverTheNewestOfItsEtcd(t *testing.T) {
	file, _ := summarize(&metav1.PartialObjectMetadata{
		Namespace: "a", Name: "file", UID: "file", CreationTimestamp: metav1.NewTime(now),
		Labels: map[string]string{
			backupsv1alpha1.LabelVerification: "Verified", backupsv1alpha1.LabelApplication: "etcd",
			backupsv1alpha1.LabelFromFile: "true",
		},
	})
	all := []backupSummary{backup("whole", "Verified", time.Hour, ""), file}

	for uid, want := range map[types.UID]bool{"whole": true, "file": false} {
		newest, _ := compareWithSiblings(all, uid)
		require.Equal(t, want, newest, uid)
	}
	probedAsNewest, err := (&Reconciler{}).newestBackupUIDs(t.Context(), "a", all)
	require.NoError(t, err)
	require.Equal(t, map[types.UID]bool{"whole": true}, probedAsNewest)
}
