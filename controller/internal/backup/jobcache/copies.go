package jobcache

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/selection"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// setupCopies adds the controller that removes LabelFinished from copies. A copy is a BackupJob that a user has created
// from the manifest of a finished job. The copy inherits the label, which hides it from the manager's cache, so it
// would never run.
func (r *Reconciler) setupCopies(mgr ctrl.Manager, guard deps.Guard) error {
	labelledJobs, err := addLabelledJobsCache(mgr)
	if err != nil {
		return fmt.Errorf("set up the cache of finished BackupJobs: %w", err)
	}

	// In that cache, only copies keep their labels: see keepIdentityOnly.
	isCopy := predicate.NewTypedPredicateFuncs(func(job *metav1.PartialObjectMetadata) bool {
		return job.Labels != nil
	})
	enqueueJob := &handler.TypedEnqueueRequestForObject[*metav1.PartialObjectMetadata]{}
	b := ctrl.NewControllerManagedBy(mgr).
		Named("jobcache-copies").
		WatchesRawSource(source.Kind(labelledJobs, apis.Metadata(jobKind), enqueueJob, isCopy))
	return ratelimit.Complete(b, controller.Options{}, reconcile.Func(r.unlabelCopy), guard)
}

func (r *Reconciler) unlabelCopy(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	return reconcile.Result{}, patchFinishedLabel(ctx, r.Client, jobKind, request.NamespacedName, removeLabel)
}

// addLabelledJobsCache adds a second cache to the manager, for the jobs that the manager's own cache excludes.
func addLabelledJobsCache(mgr ctrl.Manager) (cache.Cache, error) {
	mapper := &StartupMapper{}
	labelled, err := cluster.New(mgr.GetConfig(), func(options *cluster.Options) {
		options.Scheme = mgr.GetScheme()
		options.HTTPClient = mgr.GetHTTPClient()
		options.MapperProvider = mapper.Provide
		options.Cache.ByObject = map[client.Object]cache.ByObject{
			&backupsv1alpha1.BackupJob{}: {Label: finishedLabelSelector(selection.Exists), Transform: keepIdentityOnly},
		}
	})
	if err != nil {
		return nil, err
	}
	mapper.CacheCreated()

	if err := mgr.Add(labelled); err != nil {
		return nil, err
	}
	return labelled.GetCache(), nil
}

// keepIdentityOnly strips a labelled job to its identity, because there may be years of jobs. Only a copy also keeps
// its labels. On a copy, LabelFinished holds the UID of the original job instead of the copy's own UID.
func keepIdentityOnly(o any) (any, error) {
	job, ok := o.(*metav1.PartialObjectMetadata)
	if !ok {
		return o, nil
	}

	kept := apis.Metadata(jobKind)
	kept.Namespace = job.Namespace
	kept.Name = job.Name
	kept.UID = job.UID
	kept.ResourceVersion = job.ResourceVersion
	isCopy := job.Labels[backupsv1alpha1.LabelFinished] != string(job.UID)
	if isCopy {
		kept.Labels = job.Labels
	}
	return kept, nil
}
