// Package jobcache puts BackupJobs that are over, and their EtcdSnapshots, out of the caches. A platform keeps them for years, and nobody asks for them but by name: whoever does
// not find one in a cache reads it from the API server.
package jobcache

import (
	"context"
	"fmt"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;patch

// rest is how long a job stays in the caches after its end. Whoever has waited for it looks at it there, and the labels of a night's backups do not keep the API server from those that
// still run.
const rest = 10 * time.Minute

var (
	jobs      = backupsv1alpha1.GroupVersion.WithKind("BackupJob")
	snapshots = etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot")
)

// CacheSelectors keep out of the caches what was put away.
func CacheSelectors() map[client.Object]cache.ByObject {
	kept := selector(selection.DoesNotExist)
	return map[client.Object]cache.ByObject{&backupsv1alpha1.BackupJob{}: {Label: kept, Transform: slim}, &etcdv1alpha2.EtcdSnapshot{}: {Label: kept}}
}

// slim leaves of jobs of other kinds only what tells that they are: they are not ours to label, and there may be years of them. Of those that mean an etcd somebody is told.
func slim(o any) (any, error) {
	job, ok := o.(*backupsv1alpha1.BackupJob)
	if !ok {
		return o, nil
	}
	job.ManagedFields = nil
	if backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) || backupstrategy.Misnamed(job.Spec.ApplicationRef) {
		return job, nil
	}
	return &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: job.Name, UID: job.UID, ResourceVersion: job.ResourceVersion},
		Spec:       backupsv1alpha1.BackupJobSpec{ApplicationRef: job.Spec.ApplicationRef},
	}, nil
}

// put labels a job that is over, after its snapshot: whoever is killed in between finds the job again.
func put(ctx context.Context, c client.Client, job *backupsv1alpha1.BackupJob, snapshot bool) error {
	if snapshot {
		if err := label(ctx, c, snapshots, snapshotOf(job), strconv.Quote(string(job.UID))); err != nil {
			return err
		}
	}
	return label(ctx, c, jobs, client.ObjectKeyFromObject(job), strconv.Quote(string(job.UID)))
}

// label writes the value of the label, as JSON.
func label(ctx context.Context, c client.Client, kind schema.GroupVersionKind, key types.NamespacedName, value string) error {
	o := metadataOf(kind)
	o.Namespace, o.Name = key.Namespace, key.Name
	patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"`+backupsv1alpha1.LabelFinished+`":`+value+`}}}`))
	if err := c.Patch(ctx, o, patch); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("label %s %s: %w", kind.Kind, key, err)
	}
	return nil
}

func selector(how selection.Operator) labels.Selector {
	requirement, err := labels.NewRequirement(backupsv1alpha1.LabelFinished, how, nil)
	if err != nil {
		panic(err) // the label is a constant
	}
	return labels.NewSelector().Add(*requirement)
}

func metadataOf(kind schema.GroupVersionKind) *metav1.PartialObjectMetadata {
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(kind)
	return o
}

func snapshotOf(job *backupsv1alpha1.BackupJob) types.NamespacedName {
	return types.NamespacedName{Namespace: job.Namespace, Name: backupstrategy.SnapshotName(job)}
}

// left is how long a job that is over still has to stay.
func left(job *backupsv1alpha1.BackupJob, now time.Time) time.Duration {
	if job.Status.CompletedAt == nil {
		return 0
	}
	return min(job.Status.CompletedAt.Add(rest).Sub(now), rest)
}
