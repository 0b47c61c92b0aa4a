package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// settle reconciles all RestoreJobs until none of them changes.
func (f *fixture) settle() {
	f.t.Helper()
	for range 5 {
		jobs := &backupsv1alpha1.RestoreJobList{}
		require.NoError(f.t, f.List(f.t.Context(), jobs))
		for i := range jobs.Items {
			f.reconcile(&jobs.Items[i])
		}
	}
}

// beginWriting does what the controller of etcds has done when the only delegate writes keys.
func (f *fixture) beginWriting() {
	delegate := &f.delegates()[0]
	controllerutil.AddFinalizer(delegate, backupsv1alpha1.RestoreFinalizer)
	controllerutil.AddFinalizer(delegate, backupsv1alpha1.ResultFinalizer)
	delegate.Annotations[backupsv1alpha1.AnnotationRunAs] = string(delegate.UID)
	require.NoError(f.t, f.Update(f.t.Context(), delegate))
	f.source("safety", "prod", backupsv1alpha1.LabelRestoreJobName+": "+delegate.Name)
	f.settle()
}

// endWriting lets the only delegate succeed, and removes its finalizer before any requester has seen that.
func (f *fixture) endWriting() {
	delegate := &f.delegates()[0]
	delegate.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	delegate.Status.Message = "all keys were written"
	conditionsOf(delegate).Done(backupsv1alpha1.ReasonSucceeded, "%s", delegate.Status.Message)
	require.NoError(f.t, f.Status().Update(f.t.Context(), delegate))
	controllerutil.RemoveFinalizer(delegate, backupsv1alpha1.RestoreFinalizer)
	require.NoError(f.t, f.Update(f.t.Context(), delegate))
	f.settle()
}

// safetyReference returns the name of the application's Backup for the safety snapshot.
func (f *fixture) safetyReference() string {
	f.t.Helper()
	references := &backupsv1alpha1.BackupList{}
	require.NoError(f.t, f.List(f.t.Context(), references, client.InNamespace("child"),
		client.MatchingLabels{backupsv1alpha1.LabelSourceUID: "safety"}))
	require.Len(f.t, references.Items, 1)
	return references.Items[0].Name
}

func (f *fixture) requireNoRestoreJob() {
	f.t.Helper()
	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(f.t, f.List(f.t.Context(), jobs))
	require.Empty(f.t, jobs.Items)
}

func TestADeletedJobStaysUntilItsRestoreHasEnded(t *testing.T) {
	f := newFixture(t)
	recorder := events.NewFakeRecorder(10)
	f.Events = recorder
	job := f.restore("r", "{}")
	f.beginWriting()

	require.NoError(t, f.Delete(t.Context(), job))
	f.settle()
	require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(job), job))
	require.True(t, isDeleted(&f.delegates()[0]), "a restore that has not written yet is aborted")

	f.endWriting()
	f.requireNoRestoreJob()
	require.Len(t, recorder.Events, 1)
	require.Regexp(t, "^Normal Succeeded .*"+f.safetyReference()+".*all keys were written", <-recorder.Events)
}

func TestTheSafetyBackupArrivesWithoutTheJob(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.beginWriting()
	require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(job), job))
	job.Finalizers = nil
	require.NoError(t, f.Update(t.Context(), job))
	require.NoError(t, f.Delete(t.Context(), job))
	f.settle()

	f.endWriting()
	f.requireNoRestoreJob()
	reference := &backupsv1alpha1.Backup{}
	key := client.ObjectKey{Namespace: "child", Name: f.safetyReference()}
	require.NoError(t, f.Get(t.Context(), key, reference))
	require.Equal(t, backupstrategy.SafetyReference, backupstrategy.KindOf(reference))

	t.Log("a stored reference that does not say so gets the annotation")
	reference.Annotations = nil
	require.NoError(t, f.Update(t.Context(), reference))
	_, err := f.reconcileReferences(t.Context(), reconcile.Request{Namespace: "parent"})
	require.NoError(t, err)
	require.NoError(t, f.Get(t.Context(), key, reference))
	require.Equal(t, "(unknown)", reference.Annotations["cozy-etcd.io/safety-for"])
}

func TestTheApplicationGetsTheNewestSafetyBackupThatStays(t *testing.T) {
	delegate := &backupsv1alpha1.RestoreJob{}
	delegate.Name = "delegate"
	sources := make([]backupsv1alpha1.Backup, 2)
	for i, name := range []string{"delegate-0123abcd", "delegate"} {
		sources[i].Name = name
		sources[i].Labels = map[string]string{backupsv1alpha1.LabelRestoreJobName: delegate.Name}
	}
	require.Equal(t, "delegate-0123abcd", safetyBackupOf(delegate, sources).Name)

	for i := range sources {
		sources[i].Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true"}
	}
	require.Nil(t, safetyBackupOf(delegate, sources))
}

func TestTheOwnerCannotWithholdTheResult(t *testing.T) {
	for name, interfere := range map[string]func(*fixture) error{
		"the delegate is deleted": func(f *fixture) error { return f.Delete(f.t.Context(), &f.delegates()[0]) },
		"the etcd is no longer shared": func(f *fixture) error {
			return f.DeleteAllOf(f.t.Context(), &backupsv1alpha1.Plan{}, client.InNamespace("parent"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			job := f.restore("r", "{}")
			f.beginWriting()
			require.NoError(t, interfere(f))
			f.endWriting()

			require.NoError(t, f.Get(t.Context(), client.ObjectKeyFromObject(job), job))
			require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase)
			require.Empty(t, job.Finalizers)
			require.NotEmpty(t, f.safetyReference())
		})
	}
}

func TestAJobThatIsDeletedBeforeItsRestoreStartsDoesNotStay(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.Delete(t.Context(), f.restore("r", "{}")))
	f.settle()
	f.requireNoRestoreJob()
}

func TestJobsThatHaveNotStartedCanBeDeletedAfterAnUninstall(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	f.settle()
	require.NoError(t, f.Delete(t.Context(), job))
	require.NoError(t, f.Delete(t.Context(), &f.delegates()[0]))
	f.requireNoRestoreJob()
}

func TestTheGuardDoesNotHoldAJobThatHasADelegate(t *testing.T) {
	f := newFixture(t)
	job := f.restore("r", "{}")
	require.Len(t, f.delegates(), 1)
	held, _ := newRestoreJobs(f.Controllers).Started(t.Context(), client.ObjectKeyFromObject(job))
	require.Nil(t, held)
}
