package delegation

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func reasonOf(job *backupsv1alpha1.RestoreJob) string {
	return status.ReadyReason(job.Status.Conditions)
}

func TestADelegateIsLimitedToOneControlPlane(t *testing.T) {
	f := newFixture(t)
	f.source("newer", "prod", "")
	f.source("of-another-uid", "predecessor", "")
	f.restore("r", `{"undelete":"namespaces/shop"}`)
	spec := f.delegates()[0].Spec
	require.Equal(t, "newer", spec.BackupRef.Name)
	require.JSONEq(t, `{"undelete":"namespaces/shop","controlPlane":"child/kubernetes-prod","controlPlaneUID":"prod",
		"restoreTimeoutSeconds":600}`, string(spec.Options.Raw))
	require.Equal(t, "Kubernetes", spec.TargetApplicationRef.Kind, "Cozystack's driver would replace the whole etcd")
	require.NotEqual(t, "prod", spec.TargetApplicationRef.Name, "Cozystack would lock the parent's application of that name")
}

func TestOptionsThatWidenARestoreAreRefused(t *testing.T) {
	f := newFixture(t)
	for i, name := range []string{
		"prefix", "Prefix", "controlPlane", "controlPlaneUID", "method", "includeControlPlanes", "fromPrefix", "restoreTimeoutSeconds",
	} {
		job := f.restore(fmt.Sprint("r", i), fmt.Sprintf(`{%q:"1"}`, name))
		require.Equal(t, backupsv1alpha1.ReasonOptionsInvalid, reasonOf(job), name)
	}
	require.Empty(t, f.delegates())
}

func TestOnlyAnAncestorsEtcdIsServed(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.Update(t.Context(), &corev1.Namespace{Name: "child"}))
	require.Equal(t, backupsv1alpha1.ReasonEtcdNotShared, reasonOf(f.restore("r", "{}")))
}

func TestDescendantsRestoreOneAtATimeAndAfterTheOwnersWork(t *testing.T) {
	f := newFixture(t)
	f.restore("first", "{}")
	second := f.restore("second", "{}")
	f.reconcile(&backupsv1alpha1.RestoreJob{Namespace: "child", Name: "first"})
	f.reconcile(second)
	require.Len(t, f.delegates(), 1)

	backup := &backupsv1alpha1.BackupJob{Namespace: "parent", Name: "b"}
	backup.Spec.ApplicationRef = applicationRef("Etcd", "etcd")
	require.NoError(t, f.Create(t.Context(), backup))
	backup.Status.Conditions = []metav1.Condition{{Type: "Resolved"}, {Type: "Ready", Reason: backupsv1alpha1.ReasonWaitingForLock}}
	require.NoError(t, f.Status().Update(t.Context(), backup))
	f.fail(backupsv1alpha1.ReasonFailed, "")
	f.reconcile(second)
	require.Equal(t, backupsv1alpha1.ReasonWaitingForLock, reasonOf(second))

	require.NoError(t, f.Delete(t.Context(), backup))
	f.reconcile(second)
	require.Len(t, f.delegates(), 2)
}

func TestSafetySnapshotsOfDescendantsAreLimited(t *testing.T) {
	for _, c := range []struct {
		options string
		later   time.Duration
		limited bool
	}{
		{`{}`, 0, true}, {`{"undelete":"ns/a","safetySnapshot":"yes"}`, 0, true},
		{`{}`, 12 * time.Hour, false}, {`{"safetySnapshot":false}`, 0, false}, {`{"dryRun":true}`, 0, false}, {`{"undelete":"ns/a"}`, 0, false},
	} {
		f := newFixture(t)
		for i := range maxSafetySnapshots {
			name := backupsv1alpha1.DelegateName(fmt.Sprint(i))
			f.source(name, "prod", backupsv1alpha1.LabelApplication+": etcd, "+backupsv1alpha1.LabelRestoreJobName+": "+name)
		}
		f.now = f.now.Add(c.later)
		require.Equal(t, c.limited, reasonOf(f.restore("r", c.options)) == backupsv1alpha1.ReasonRateLimited, c)
		require.Equal(t, c.limited, len(f.delegates()) == 0, c)
	}
}

func TestMessagesRevealNoNeighbor(t *testing.T) {
	for reason, c := range map[string]struct{ message, want string }{
		backupsv1alpha1.ReasonNotDeleted:      {`in Backup "of-neighbor" or Backup "neighbor-2"`, `in Backup "mine" or the etcd's Backup`},
		backupsv1alpha1.ReasonWriteUnfinished: {"parent/neighbor is stopped", "repeat the restore"},
		backupsv1alpha1.ReasonNotRunning:      {"0 of 3 members respond (neighbor)", "ask its owner to bring the members back"},
		backupsv1alpha1.ReasonQuotaTooSmall:   {"neighbor has filled it", "ask its owner to raise the quota"},
		backupsv1alpha1.ReasonCorruptAlarm:    {"member neighbor", "ask its owner to replace the corrupt member"},
		"AReasonOfALaterRelease":              {"s3://neighbor", "The etcd's owner can see the details"},
	} {
		f := newFixture(t)
		job := f.restore("r", "{}")
		f.fail(reason, c.message)
		f.reconcile(job)
		require.Equal(t, reason, reasonOf(job))
		require.Contains(t, job.Status.Message, c.want)
		require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
	}
}

func TestNamesOfBackupsAreHiddenInAnyWording(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.source("neighbor-listed", "another-control-plane", "")
	f.source("then", "prod", "")
	const message = "try 'of-neighbor', then neighbor-listed, then neighbor-deleted."
	note := checkpoint.Note{Code: checkpoint.CodeWarning, Text: message, Backups: []string{"neighbor-deleted"}}
	data, err := report.Report{
		Scope:    &report.Scope{},
		Warnings: []string{message},
		Result:   []checkpoint.Note{{Code: checkpoint.CodeOutcome}},
		Notes:    []checkpoint.Note{note},
	}.Data()
	require.NoError(t, err)
	delegate := &f.delegates()[0]
	owner := metav1.NewControllerRef(delegate, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))
	stored := &corev1.ConfigMap{Data: data,
		Namespace: "parent", Name: report.ConfigMapName(delegate.Name), OwnerReferences: []metav1.OwnerReference{*owner}}
	require.NoError(t, f.Create(t.Context(), stored))
	// The fake client applies only to objects that exist.
	f.apply(`{apiVersion: protection.cozy-etcd.io/v1alpha1, kind: EtcdRestoreReport, metadata: {namespace: child, name: r}}`)

	f.fail(backupsv1alpha1.ReasonNotDeleted, message)
	f.reconcile(job)

	const want = "try 'mine', then (hidden), then (hidden)."
	require.Equal(t, want, job.Status.Message)
	published, text, err := report.Read(t.Context(), f, job)
	require.NoError(t, err)
	require.Equal(t, []checkpoint.Note{{Code: note.Code, Text: want, Backups: []string{"mine"}}}, published.Notes)
	require.Equal(t, []string{want}, published.Warnings)
	require.NotContains(t, text, "neighbor")
}

func TestASelectedNameStaysEvenIfABackupHasIt(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", `{"undelete":"namespaces/shop-prod"}`)
	f.source("shop-prod", "prod", "")

	f.fail(backupsv1alpha1.ReasonSelectionNotFound, `namespace shop-prod is not in Backup "shop-prod"`)
	f.reconcile(job)

	require.Equal(t, "namespace shop-prod is not in the etcd's Backup", job.Status.Message)
}

func TestNamesOfBackupsAreHiddenFromADeletedApplication(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.source("neighbor-listed", "prod", "")
	require.NoError(t, f.DeleteAllOf(t.Context(), &kamajiv1alpha1.TenantControlPlane{}, client.InNamespace("child")))

	f.fail(backupsv1alpha1.ReasonNotDeleted, "try neighbor-listed")
	f.reconcile(job)

	require.Equal(t, "try (hidden)", job.Status.Message)
}

func TestADescendantSeesWhatItsJobIsDoing(t *testing.T) {
	for _, c := range []struct{ options, reason, want string }{
		{`{}`, backupsv1alpha1.ReasonPreparing, "the restore is in progress"},
		{`{"dryRun":true}`, backupsv1alpha1.ReasonPreparing, "the dry run is in progress"},
		{`{"dryRun":true}`, backupsv1alpha1.ReasonWaitingForChangeLog, "waiting for its next flush"},
	} {
		f := newFixture(t)
		job := f.restore("r", c.options)
		delegate := &f.delegates()[0]
		delegate.Status.Message = "neighbor"
		conditionsOf(delegate).Progressing(c.reason, "neighbor")
		require.NoError(t, f.Status().Update(t.Context(), delegate))
		f.reconcile(job)
		require.Contains(t, job.Status.Message, c.want)
		require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
	}
}

func TestADescendantLearnsWhichObjectsDidNotStay(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", `{"undelete":"ns/shop"}`)
	delegate := &f.delegates()[0]
	const lost = "1 object was deleted again (secrets shop/token)"
	delegate.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	delegate.Status.Message = lost
	conditionsOf(delegate).Done(backupsv1alpha1.ReasonSucceeded, lost)
	conditionsOf(delegate).Set(backupsv1alpha1.ConditionObjectsPresent, metav1.ConditionFalse, backupsv1alpha1.ReasonDeletedAgain, lost)
	require.NoError(t, f.Status().Update(t.Context(), delegate))
	f.reconcile(job)
	require.Equal(t, lost, job.Status.Message)
	copied := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionObjectsPresent)
	require.NotNil(t, copied)
	require.Equal(t, metav1.ConditionFalse, copied.Status)
	require.Equal(t, lost, copied.Message)
}

func TestAnApplicationLearnsThatItsFailedRestoreChangedNothing(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", `{}`)
	delegate := &f.delegates()[0]
	conditionsOf(delegate).Set(backupsv1alpha1.ConditionUnchanged, metav1.ConditionTrue, backupsv1alpha1.ReasonQuotaTooSmall, "no key")
	require.NoError(t, f.Status().Update(t.Context(), delegate))
	f.reconcile(job)
	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionUnchanged))
}

func TestAnApplicationLearnsThatItsRestoreHasPassedTheChecks(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", `{}`)
	require.Nil(t, meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReported))

	delegate := &f.delegates()[0]
	conditionsOf(delegate).Set(backupsv1alpha1.ConditionReported, metav1.ConditionTrue,
		backupsv1alpha1.ReasonReportHasWarnings, "neighbor")
	require.NoError(t, f.Status().Update(t.Context(), delegate))
	f.reconcile(job)

	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReported))
	require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
}

func TestADeletedDelegateIsNotCreatedAgain(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.reconcile(job)
	require.NoError(t, f.Delete(t.Context(), &f.delegates()[0]))
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.ReasonAborted, reasonOf(job))
	f.settle()
	require.Empty(t, f.delegates())
}

func TestADelegateIsDeletedWithItsRequesterOrAfterADay(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.Delete(t.Context(), f.restore("r", "{}")))
	f.settle()
	require.Empty(t, f.delegates())

	f.restore("r", "{}")
	f.fail(backupsv1alpha1.ReasonFailed, "")
	f.settle()
	for _, left := range []int{1, 0} {
		f.now = f.now.Add(keepDelegate / 2)
		f.reconcile(&f.delegates()[0])
		require.Len(t, f.delegates(), left)
	}
}
