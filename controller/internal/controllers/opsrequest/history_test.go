package opsrequest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestOnlyOldSucceededRestoreJobsOfRequestsAreDeleted(t *testing.T) {
	today := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	fakeCluster := fake.NewClientBuilder().WithScheme(api.NewScheme())
	for name, edit := range map[string]func(*backupsv1alpha1.RestoreJob){
		"old":       func(*backupsv1alpha1.RestoreJob) {},
		"recent":    func(j *backupsv1alpha1.RestoreJob) { j.Status.CompletedAt.Time = today.AddDate(0, 0, -29) },
		"failed":    func(j *backupsv1alpha1.RestoreJob) { j.Status.Phase = backupsv1alpha1.RestoreJobFailed },
		"of-a-user": func(j *backupsv1alpha1.RestoreJob) { j.Annotations = nil },
		"copy":      func(j *backupsv1alpha1.RestoreJob) { j.Annotations[backupsv1alpha1.AnnotationGeneratedJob] = "old" },
	} {
		job := &backupsv1alpha1.RestoreJob{Namespace: "a", Name: name}
		job.Annotations = map[string]string{backupsv1alpha1.AnnotationGeneratedJob: name}
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		job.Status.CompletedAt = &metav1.Time{Time: today.AddDate(0, 0, -31)}
		edit(job)
		fakeCluster.WithObjects(job)
	}
	r := &Reconciler{}
	r.Now = func() time.Time { return today }
	r.Client = fakeCluster.Build()
	require.NoError(t, r.deleteOldRestoreJobs(t.Context()))

	var jobs backupsv1alpha1.RestoreJobList
	require.NoError(t, r.Client.List(t.Context(), &jobs))
	var left []string
	for _, job := range jobs.Items {
		left = append(left, job.Name)
	}
	require.ElementsMatch(t, []string{"recent", "failed", "of-a-user", "copy"}, left)
}
