// Package jobcache keeps finished BackupJobs and their EtcdSnapshots out of the caches. It gives them a label that the
// caches' selectors exclude. A platform keeps these objects for years, but they are only ever read by name. After a
// cache miss, callers read them from the API server.
package jobcache

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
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

// gracePeriod is how long a finished job stays cached. It lets the controllers that waited for the job see the result.
// It also keeps the writes of labels from competing with the backups that are still running.
const gracePeriod = 10 * time.Minute

var (
	jobKind      = backupsv1alpha1.GroupVersion.WithKind("BackupJob")
	snapshotKind = etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot")
)

// CacheSelectors returns the cache options that exclude labelled objects.
func CacheSelectors() map[client.Object]cache.ByObject {
	unlabelled := finishedLabelSelector(selection.DoesNotExist)
	return map[client.Object]cache.ByObject{
		&backupsv1alpha1.BackupJob{}: {Label: unlabelled, Transform: transformJob},
		&etcdv1alpha2.EtcdSnapshot{}: {Label: unlabelled},
	}
}

// transformJob is trimJob with the signature of a cache's transform function.
func transformJob(o any) (any, error) {
	job, ok := o.(*backupsv1alpha1.BackupJob)
	if !ok {
		return o, nil
	}
	return trimJob(job), nil
}

// trimJob returns what the cache keeps of a job. The jobs of other drivers are stripped to their identity. This
// controller must not label those jobs, so years of them may stay in the cache. A job with a misspelled etcd kind is
// kept intact, because it gets a warning.
func trimJob(job *backupsv1alpha1.BackupJob) *backupsv1alpha1.BackupJob {
	job.ManagedFields = nil
	if mayBeOurs(job) || backupstrategy.Misnamed(job.Spec.ApplicationRef) {
		return job
	}
	return &backupsv1alpha1.BackupJob{
		Namespace:       job.Namespace,
		Name:            job.Name,
		UID:             job.UID,
		ResourceVersion: job.ResourceVersion,
		Spec:            backupsv1alpha1.BackupJobSpec{ApplicationRef: job.Spec.ApplicationRef},
	}
}

// mayBeOurs reports whether this controller has run a job, or may still run it. Every unfinished job of a Kubernetes
// application counts, because only its class tells which driver runs it.
func mayBeOurs(job *backupsv1alpha1.BackupJob) bool {
	if backupstrategy.IsKubernetesApplication(job.Spec.ApplicationRef) {
		// Only this controller writes the condition Resolved.
		claimed := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
		return claimed || !job.Status.Phase.Terminal()
	}
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef)
}

// labelJobAndSnapshot labels a job and its snapshot as finished. It labels the snapshot first. If the controller
// crashes in between, the job is still in the cache, and is reconciled again.
func labelJobAndSnapshot(ctx context.Context, c client.Client, job *backupsv1alpha1.BackupJob) error {
	if err := patchFinishedLabel(ctx, c, snapshotKind, snapshotOf(job), strconv.Quote(string(job.UID))); err != nil {
		return err
	}
	return labelJob(ctx, c, job)
}

// labelJob labels a job as finished. The label's value is the job's UID, so on a copy of the job the two differ.
func labelJob(ctx context.Context, c client.Client, job *backupsv1alpha1.BackupJob) error {
	return patchFinishedLabel(ctx, c, jobKind, client.ObjectKeyFromObject(job), strconv.Quote(string(job.UID)))
}

// removeLabel is the JSON value with which a merge patch removes a label.
const removeLabel = "null"

// patchFinishedLabel sets an object's label to a JSON value, which is a quoted string or removeLabel. A missing object
// is not an error.
func patchFinishedLabel(
	ctx context.Context, c client.Client, kind schema.GroupVersionKind, key types.NamespacedName, jsonValue string,
) error {
	o := apis.Metadata(kind)
	o.Namespace = key.Namespace
	o.Name = key.Name
	patch := `{"metadata":{"labels":{"` + backupsv1alpha1.LabelFinished + `":` + jsonValue + `}}}`
	if err := c.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(patch))); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("label %s %s: %w", kind.Kind, key, err)
	}
	return nil
}

// finishedLabelSelector selects the objects with the label (Exists), or those without it (DoesNotExist).
func finishedLabelSelector(operator selection.Operator) labels.Selector {
	requirement, err := labels.NewRequirement(backupsv1alpha1.LabelFinished, operator, nil)
	if err != nil {
		// This cannot happen, because the label's name is a valid constant.
		panic(err)
	}
	return labels.NewSelector().Add(*requirement)
}

func snapshotOf(job *backupsv1alpha1.BackupJob) types.NamespacedName {
	return types.NamespacedName{Namespace: job.Namespace, Name: backupstrategy.SnapshotName(job)}
}

// remainingGrace returns how long a finished job still has to stay cached. It is never more than gracePeriod, even if
// the job's completedAt is in the future.
func remainingGrace(job *backupsv1alpha1.BackupJob, now time.Time) time.Duration {
	if job.Status.CompletedAt == nil {
		return 0
	}
	graceEnd := job.Status.CompletedAt.Add(gracePeriod)
	return min(graceEnd.Sub(now), gracePeriod)
}

// ClientOptions configures what the manager's client reads from the cache.
//
// Unstructured reads are cached, for EtcdClusters and trimmed HelmReleases. Code that reads any other kind as
// unstructured deliberately uses an uncached reader.
//
// Backups are kept for years, so only their metadata is cached, and full reads go to the API server. A second cache of
// full Backups could lag behind the metadata cache, which triggers the reconcilers. They would then read stale Backups.
func ClientOptions() client.Options {
	return client.Options{
		Cache: &client.CacheOptions{
			Unstructured: true,
			DisableFor:   []client.Object{&backupsv1alpha1.Backup{}},
		},
	}
}
