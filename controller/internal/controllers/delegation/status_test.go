package delegation

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestAFinalPhaseFromAnotherClientDoesNotEndARestore(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.beginWriting()
	f.reconcile(job)
	job.Status.Phase = backupsv1alpha1.RestoreJobFailed
	require.NoError(t, f.Status().Update(t.Context(), job))

	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.RestoreJobRunning, job.Status.Phase)

	f.endWriting()
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase)
}

func TestARefusedJobHasBothTimes(t *testing.T) {
	f := newFixture(t)
	backup := f.run("missing", "c")
	require.NotNil(t, backup.Status.CompletedAt)
	require.Equal(t, backup.Status.CompletedAt, backup.Status.StartedAt)

	restore := f.restore("r", `{"prefix":"/"}`)
	require.NotNil(t, restore.Status.CompletedAt)
	require.Equal(t, restore.Status.CompletedAt, restore.Status.StartedAt)
}

func TestAJobHasNoPhaseUntilItIsClaimed(t *testing.T) {
	f := newFixture(t)
	job := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "r"}
	job.Spec.BackupRef.Name = "mine"
	require.NoError(t, f.Create(t.Context(), job))

	undo := f.intercept(interceptor.Funcs{
		Patch: func(context.Context, client.WithWatch, client.Object, client.Patch, ...client.PatchOption) error {
			return errAPI
		},
	})
	require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
	require.True(t, job.IsDelegated(), "the condition comes before the label")
	require.Empty(t, job.Status.Phase)
	require.Empty(t, f.delegates())

	undo()
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.LabelDriverUs, job.Labels[backupsv1alpha1.LabelDriver])
	require.Equal(t, string(job.UID), job.Annotations[backupsv1alpha1.AnnotationRunAs])
	require.Len(t, f.delegates(), 1)
}

func TestAnErrorOfTheCleanupLeavesTheDelegatesStatusAlone(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.Delete(t.Context(), f.restore("r", "{}")))
	delegate := &f.delegates()[0]

	f.Uncached = deps.Uncached{Reader: fakeFailingReader{}}
	require.ErrorIs(t, f.tryReconcile(t.Context(), delegate), errAPI)
	require.Empty(t, delegate.Status)

	f.Uncached = deps.Uncached{Reader: f.Client}
	f.intercept(interceptor.Funcs{
		Delete: func(context.Context, client.WithWatch, client.Object, ...client.DeleteOption) error { return errAPI },
	})
	require.ErrorIs(t, f.tryReconcile(t.Context(), delegate), errAPI)
	require.Empty(t, delegate.Status)
}

func TestARunFailsEvenIfEarlierFailuresCannotBeDeleted(t *testing.T) {
	f := newFixture(t)
	job := f.run("prod", "c")
	require.NoError(t, f.DeleteAllOf(t.Context(), &backupsv1alpha1.Plan{}, client.InNamespace("parent")))
	f.Uncached = deps.Uncached{Reader: fakeFailingReader{}}
	require.Contains(t, f.reconcileAndLog(job), errAPI.Error())
	require.Equal(t, backupsv1alpha1.BackupJobFailed, job.Status.Phase)
}

func TestABackupWaitsForAReferenceThatTheCacheLacks(t *testing.T) {
	f := newFixture(t)
	job := f.run("prod", "c")
	f.completeBackup()

	undo := f.failCreations(errAPI)
	require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
	require.Equal(t, backupsv1alpha1.BackupJobPending, job.Status.Phase)
	undo()

	f.failCreations(apierrors.NewAlreadyExists(schema.GroupResource{}, job.Name))
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.BackupJobRunning, job.Status.Phase)
	require.Nil(t, job.Status.BackupRef)
}
