package delegation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const pastQueueLimit = lock.DefaultQueueLimit + time.Minute

// errAPI has a text that a descendant must not see.
var errAPI = errors.New("the request for neighbor timed out")

// fakeFailingReader fails every read.
type fakeFailingReader struct{}

func (fakeFailingReader) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return errAPI
}

func (fakeFailingReader) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return errAPI
}

// intercept changes what the controllers' cached client does. The returned function undoes that.
func (f *fixture) intercept(funcs interceptor.Funcs) (undo func()) {
	original := f.Client
	f.Client = interceptor.NewClient(original.(client.WithWatch), funcs)
	return func() { f.Client = original }
}

func (f *fixture) failCreations(err error) (undo func()) {
	return f.intercept(interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error { return err },
	})
}

// runningBackup returns a job of the child whose delegate has started.
func (f *fixture) runningBackup() *backupsv1alpha1.BackupJob {
	job := f.run("prod", "c")
	delegate := &f.backupJobsIn("parent")[0]
	delegate.Status.Phase = backupsv1alpha1.BackupJobRunning
	delegate.Status.StartedAt = new(metav1.NewTime(f.now))
	require.NoError(f.t, f.Status().Update(f.t.Context(), delegate))
	f.reconcile(job)
	require.Equal(f.t, backupsv1alpha1.BackupJobRunning, job.Status.Phase)
	return job
}

// completeBackup lets the only delegate of a BackupJob succeed.
func (f *fixture) completeBackup() {
	f.source("stored", "prod", "")
	delegate := &f.backupJobsIn("parent")[0]
	delegate.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	delegate.Status.BackupRef = &corev1.LocalObjectReference{Name: "stored"}
	require.NoError(f.t, f.Status().Update(f.t.Context(), delegate))
}

func TestErrorsNeverEndARestoreThatMayHaveADelegate(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"the delegate writes":                       (*fixture).beginWriting,
		"the job's status does not show a delegate": func(*fixture) {},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			job := f.restore("r", "{}")
			prepare(f)
			f.now = f.now.Add(pastQueueLimit)

			f.Cached = deps.Cached{Reader: fakeFailingReader{}}
			for range 3 {
				require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
				require.Equal(t, backupsv1alpha1.ReasonRetrying, reasonOf(job))
				require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
			}

			f.Cached = deps.Cached{Reader: f.Client}
			f.endWriting()
			f.reconcile(job)
			require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase)
		})
	}
}

func TestAnOldRestoreRetriesUntilItHasItsSafetyBackup(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.beginWriting()
	f.fail(backupsv1alpha1.ReasonWriteUnfinished, "")
	f.now = f.now.Add(pastQueueLimit)

	undo := f.failCreations(errAPI)
	for range 3 {
		require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
		require.Equal(t, backupsv1alpha1.RestoreJobRunning, job.Status.Phase)
		require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
	}

	undo()
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.ReasonWriteUnfinished, reasonOf(job))
	require.Contains(t, status.Find(job.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied).Message,
		f.safetyReference())
}

func TestAnOldRestoreFindsADelegateThatTheCacheLacks(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.now = f.now.Add(pastQueueLimit)
	f.intercept(interceptor.Funcs{
		Get: func(
			ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption,
		) error {
			if backupsv1alpha1.IsDelegateName(key.Name) {
				return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
			}
			return c.Get(ctx, key, o)
		},
	})
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.RestoreJobRunning, job.Status.Phase)
}

// restoreWithoutDelegate returns a job that is past the queue limit, and whose delegate could not be created.
func (f *fixture) restoreWithoutDelegate() *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "r"}
	job.Spec.BackupRef.Name = "mine"
	require.NoError(f.t, f.Create(f.t.Context(), job))

	undo := f.failCreations(errAPI)
	require.ErrorIs(f.t, f.tryReconcile(f.t.Context(), job), errAPI)
	require.Equal(f.t, backupsv1alpha1.RestoreJobPending, job.Status.Phase)
	undo()

	f.now = f.now.Add(pastQueueLimit)
	return job
}

func TestARestoreThatFailsAtTheQueueLimitGetsNoDelegate(t *testing.T) {
	f := newFixture(t)
	job := f.restoreWithoutDelegate()
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.ReasonQueueLimitExceeded, reasonOf(job))
	require.Empty(t, f.delegates())
}

func TestErrorsDoNotEndABackupWhoseDelegateRuns(t *testing.T) {
	f := newFixture(t)
	job := f.runningBackup()
	f.now = f.now.Add(pastQueueLimit)

	f.Cached = deps.Cached{Reader: fakeFailingReader{}}
	for range 3 {
		require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
		require.Equal(t, backupsv1alpha1.BackupJobRunning, job.Status.Phase)
		require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
	}

	f.Cached = deps.Cached{Reader: f.Client}
	f.completeBackup()
	f.reconcile(job)
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, job.Status.Phase)
	require.Equal(t, job.Name, job.Status.BackupRef.Name)
}

func TestAnOldBackupGivesUpOnItsReferenceAtTheSecondError(t *testing.T) {
	f := newFixture(t)
	job := f.runningBackup()
	f.completeBackup()
	f.now = f.now.Add(pastQueueLimit)
	f.failCreations(errAPI)

	require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
	require.Equal(t, backupsv1alpha1.BackupJobRunning, job.Status.Phase)

	require.Contains(t, f.reconcileAndLog(job), errAPI.Error())
	require.Equal(t, backupsv1alpha1.ReasonQueueLimitExceeded, status.ReadyReason(job.Status.Conditions))
	require.Nil(t, job.Status.BackupRef)
	require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
}

// reconcileAndLog returns what a reconcile adds to the log. That includes its error, which controller-runtime logs.
func (f *fixture) reconcileAndLog(job client.Object) string {
	var output strings.Builder
	logger := logr.FromSlogHandler(slog.NewTextHandler(&output, nil))
	if err := f.tryReconcile(logr.NewContext(f.t.Context(), logger), job); err != nil {
		logger.Error(err, "Reconciler error")
	}
	return output.String()
}

func TestTheLogHasTheErrorThatEndedABackup(t *testing.T) {
	f := newFixture(t)
	job := f.run("prod", "c")
	f.Cached = deps.Cached{Reader: fakeFailingReader{}}
	require.ErrorIs(t, f.tryReconcile(t.Context(), job), errAPI)
	f.now = f.now.Add(pastQueueLimit)

	require.Contains(t, f.reconcileAndLog(job), errAPI.Error())
	require.Equal(t, backupsv1alpha1.BackupJobFailed, job.Status.Phase)
	require.Equal(t, "not finished within a day: a request failed: the controller's log has the cause",
		job.Status.Message)
}

func TestTheLogHasTheErrorThatEndedARestore(t *testing.T) {
	f := newFixture(t)
	job := f.restoreWithoutDelegate()
	f.Uncached = deps.Uncached{Reader: interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return errAPI },
	})}

	require.Contains(t, f.reconcileAndLog(job), errAPI.Error())
	require.Equal(t, backupsv1alpha1.ReasonQueueLimitExceeded, reasonOf(job))
	require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
}
