// Package jobcache labels finished BackupJobs and their EtcdSnapshots, which excludes them from the caches. A platform keeps them for
// years, and they are only ever read by name: after a cache miss, callers read them from the API server.
package jobcache

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;patch

// gracePeriod is how long a finished job stays cached. It lets the controllers that waited for the job see the result, and keeps the
// label writes from competing with the backups that are still running.
const gracePeriod = 10 * time.Minute

var (
	jobs      = backupsv1alpha1.GroupVersion.WithKind("BackupJob")
	snapshots = etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot")
)

// CacheSelectors returns the cache options that exclude labelled objects.
func CacheSelectors() map[client.Object]cache.ByObject {
	kept := selector(selection.DoesNotExist)
	return map[client.Object]cache.ByObject{
		&backupsv1alpha1.BackupJob{}: {Label: kept, Transform: trimJob},
		&etcdv1alpha2.EtcdSnapshot{}: {Label: kept},
	}
}

// trimJob strips the jobs of other application kinds to their identity: they are not ours to label, and there may be years of them. Jobs
// with a misspelled etcd kind are kept intact, because they get a warning.
func trimJob(o any) (any, error) {
	job, ok := o.(*backupsv1alpha1.BackupJob)
	if !ok {
		return o, nil
	}
	job.ManagedFields = nil
	if mayBeOurs(job) || backupstrategy.Misnamed(job.Spec.ApplicationRef) {
		return job, nil
	}
	return &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: job.Name, UID: job.UID, ResourceVersion: job.ResourceVersion},
		Spec:       backupsv1alpha1.BackupJobSpec{ApplicationRef: job.Spec.ApplicationRef},
	}, nil
}

// mayBeOurs is true for an unfinished job of a Kubernetes application, because only its class tells which driver runs it.
func mayBeOurs(job *backupsv1alpha1.BackupJob) bool {
	if backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef) {
		return !job.Status.Phase.Terminal() || meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	}
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
}

// markFinished labels the snapshot before the job, so that the job is found again after a crash in between.
func markFinished(ctx context.Context, c client.Client, job *backupsv1alpha1.BackupJob, snapshot bool) error {
	if snapshot {
		if err := label(ctx, c, snapshots, snapshotOf(job), strconv.Quote(string(job.UID))); err != nil {
			return err
		}
	}
	return label(ctx, c, jobs, client.ObjectKeyFromObject(job), strconv.Quote(string(job.UID)))
}

// label patches the label to a JSON value; null removes it.
func label(ctx context.Context, c client.Client, kind schema.GroupVersionKind, key types.NamespacedName, value string) error {
	o := apis.Metadata(kind)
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

func snapshotOf(job *backupsv1alpha1.BackupJob) types.NamespacedName {
	return types.NamespacedName{Namespace: job.Namespace, Name: backupstrategy.SnapshotName(job)}
}

// remainingGrace returns how long a finished job still has to stay cached.
func remainingGrace(job *backupsv1alpha1.BackupJob, now time.Time) time.Duration {
	if job.Status.CompletedAt == nil {
		return 0
	}
	return min(job.Status.CompletedAt.Add(gracePeriod).Sub(now), gracePeriod)
}

// ClientOptions configures what the manager's client reads from the cache.
//
// Unstructured reads are cached, for EtcdClusters and trimmed HelmReleases; other unstructured kinds are deliberately read through an
// uncached reader. Backups are kept for years, so only their metadata is cached and full reads go to the API server. With a second cache
// of full Backups, a reconciler triggered by the first could read a stale one.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{Unstructured: true, DisableFor: []client.Object{&backupsv1alpha1.Backup{}}}}
}
