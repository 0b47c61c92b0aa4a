package backupjob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// fakeOrphanStore has the keys of its objects.
type fakeOrphanStore map[string]bool

func (s fakeOrphanStore) Exists(_ context.Context, _ string, source location.Source, _ string) (bool, error) {
	return s[source.Key], nil
}

func (s fakeOrphanStore) Remove(_ context.Context, _ string, source location.Source) error {
	delete(s, source.Key)
	return nil
}

// fakeDelayedQueue records the requests that are added with a delay.
type fakeDelayedQueue struct {
	requestQueue
	requests []reconcile.Request
}

func (q *fakeDelayedQueue) AddAfter(request reconcile.Request, _ time.Duration) {
	q.requests = append(q.requests, request)
}

func TestTheObjectOfACancelledSnapshotIsDeleted(t *testing.T) {
	const key = "a/etcd/job-01234567.db"
	strategy := &strategyv1alpha1.Etcd{ObjectMeta: metav1.ObjectMeta{Name: "s3"}}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint:             "http://store.example",
		Bucket:               "primary",
		Key:                  "{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
		CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "keys"},
	}
	class := &backupsv1alpha1.BackupClass{ObjectMeta: metav1.ObjectMeta{Name: "gold"}}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"},
		StrategyRef: backupstrategy.StrategyRef("s3"),
	}}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
	backup := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "imported"}}
	backup.Status.Artifact = &backupsv1alpha1.BackupArtifact{URI: "s3://primary/" + key}
	snapshot := &etcdv1alpha2.EtcdSnapshot{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "job-01234567"}}

	for name, c := range map[string]struct {
		fails, recorded bool
		objects         []client.Object
		wantKept        bool
	}{
		"the job is deleted":             {objects: []client.Object{namespace}},
		"the job fails":                  {fails: true, objects: []client.Object{namespace}},
		"the job had created its Backup": {recorded: true, objects: []client.Object{namespace}, wantKept: true},
		"a Backup refers to the object":  {objects: []client.Object{namespace, backup}, wantKept: true},
		"the EtcdSnapshot remains":       {objects: []client.Object{namespace, snapshot}, wantKept: true},
		"the namespace was deleted":      {wantKept: true},
	} {
		t.Run(name, func(t *testing.T) {
			builder := fake.NewClientBuilder().WithScheme(api.NewScheme())
			fakeAPI := builder.WithObjects(strategy, class).WithObjects(c.objects...).Build()
			bucket := fakeOrphanStore{key: true}
			sources := location.Resolver{Client: fakeAPI, Reader: fakeAPI}
			cleaner := &OrphanCleaner{Reader: fakeAPI, Sources: sources, Store: bucket, Now: time.Now}

			job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "job"}}
			job.UID = "01234567"
			job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
			job.Spec.BackupClassName = "gold"
			stored := metav1.Condition{Type: backupsv1alpha1.ConditionSnapshotStored, Status: metav1.ConditionFalse}
			if c.recorded {
				stored.Status = metav1.ConditionTrue
			}
			job.Status.Conditions = []metav1.Condition{stored}

			queue := &fakeDelayedQueue{}
			if c.fails {
				failed := job.DeepCopy()
				failed.Status.Phase = backupsv1alpha1.BackupJobFailed
				cleaner.jobHandler().Update(t.Context(), event.UpdateEvent{ObjectOld: job, ObjectNew: failed}, queue)
			} else {
				cleaner.jobHandler().Delete(t.Context(), event.DeleteEvent{Object: job}, queue)
			}
			for _, request := range queue.requests {
				result, err := cleaner.Reconcile(t.Context(), request)
				require.NoError(t, err)
				require.Zero(t, result)
			}
			require.Equal(t, c.wantKept, bucket[key])
		})
	}
}
