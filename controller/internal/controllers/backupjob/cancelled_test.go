package backupjob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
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

func TestTheObjectOfACancelledSnapshotIsDeletedOnlyIfANewerBackupExists(t *testing.T) {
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
	completeSnapshot := snapshot.DeepCopy()
	completeSnapshot.Status.Phase = etcdv1alpha2.SnapshotComplete
	terminatingSnapshot := completeSnapshot.DeepCopy()
	terminatingSnapshot.Finalizers = []string{metav1.FinalizerDeleteDependents}
	terminatingSnapshot.DeletionTimestamp = new(metav1.Now())
	uploader := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "uploader"}}
	uploader.Labels = map[string]string{batchv1.JobNameLabel: snapshot.Name + "-snapshot"}

	now := time.Unix(1_000_000, 0)
	cluster := etcdv1alpha2.WholeCluster()
	cluster.SetNamespace("a")
	cluster.SetName("etcd")
	cluster.SetUID("cluster")
	recreated := cluster.DeepCopy()
	recreated.SetCreationTimestamp(metav1.NewTime(now.Add(time.Second)))

	newer := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "next"}}
	newer.Labels = map[string]string{backupsv1alpha1.LabelApplication: "etcd"}
	newer.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataLineage: lineage.OfCluster(cluster)}
	newer.Spec.TakenAt.Time = now.Add(time.Minute)
	newer.Status.Phase = backupsv1alpha1.BackupReady
	older := newer.DeepCopy()
	older.Spec.TakenAt.Time = now.Add(-time.Minute)
	unusable := newer.DeepCopy()
	unusable.Status.Phase = ""
	superseded := func(more ...client.Object) []client.Object { return append(more, namespace, cluster, newer) }

	type outcome struct{ kept, retried, reported bool }
	kept := outcome{kept: true}
	awaited := outcome{kept: true, retried: true}
	reported := outcome{kept: true, retried: true, reported: true}
	for name, c := range map[string]struct {
		fails, recorded bool
		objects         []client.Object
		want            outcome
	}{
		"the job is deleted":              {objects: superseded()},
		"the job fails":                   {fails: true, objects: superseded()},
		"the job had created its Backup":  {recorded: true, objects: superseded(), want: kept},
		"a Backup refers to the object":   {objects: superseded(backup), want: kept},
		"a complete EtcdSnapshot remains": {objects: superseded(completeSnapshot), want: kept},
		"the namespace was deleted":       {objects: []client.Object{cluster, newer}, want: kept},
		"the EtcdSnapshot still runs":     {objects: superseded(snapshot), want: awaited},
		"the EtcdSnapshot is terminating": {objects: superseded(terminatingSnapshot), want: awaited},
		"the Pod may still upload":        {objects: superseded(uploader), want: awaited},
		"it is the only snapshot":         {objects: []client.Object{namespace, cluster}, want: reported},
		"the Backup is older":             {objects: []client.Object{namespace, cluster, older}, want: reported},
		"the newer Backup is unusable":    {objects: []client.Object{namespace, cluster, unusable}, want: reported},
		"the cluster was deleted":         {objects: []client.Object{namespace, newer}, want: reported},
		"the cluster was recreated":       {objects: []client.Object{namespace, recreated, newer}, want: reported},
	} {
		t.Run(name, func(t *testing.T) {
			builder := fake.NewClientBuilder().WithScheme(api.NewScheme())
			fakeAPI := builder.WithObjects(strategy, class).WithObjects(c.objects...).Build()
			bucket := fakeOrphanStore{key: true}
			sources := location.Resolver{Client: fakeAPI, Reader: fakeAPI}
			recorder := events.NewFakeRecorder(2)
			cleaner := &OrphanCleaner{Reader: fakeAPI, Sources: sources, Store: bucket, Events: recorder}
			cleaner.Now = func() time.Time { return now }

			job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "job"}}
			job.UID = "01234567"
			job.CreationTimestamp = metav1.NewTime(now)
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
			var got outcome
			for _, request := range queue.requests {
				for range 2 {
					result, err := cleaner.Reconcile(t.Context(), request)
					require.NoError(t, err)
					got.retried = result.RequeueAfter > 0
				}
			}
			got.kept = bucket[key]
			got.reported = len(recorder.Events) == 1
			require.Equal(t, c.want, got)
			if got.reported {
				require.Contains(t, <-recorder.Events, "s3://primary/"+key)
			}
		})
	}
}
