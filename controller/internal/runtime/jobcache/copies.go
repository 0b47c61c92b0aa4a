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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// setupCopies takes the label off BackupJobs that were made from the manifest of one that was over, as kubectl prints it: they have to run, and no cache would show them.
// The label's value is the UID of the job that it was meant for.
func (r *Reconciler) setupCopies(mgr ctrl.Manager) error {
	labelled := cache.ByObject{Label: selector(selection.Exists), Transform: bare}
	kinds := &EarlyMapper{}
	c, err := cluster.New(mgr.GetConfig(), func(o *cluster.Options) {
		o.Scheme, o.HTTPClient, o.MapperProvider = mgr.GetScheme(), mgr.GetHTTPClient(), kinds.Provide
		o.Cache.ByObject = map[client.Object]cache.ByObject{&backupsv1alpha1.BackupJob{}: labelled}
	})
	kinds.Made()
	if err == nil {
		err = mgr.Add(c)
	}
	if err != nil {
		return fmt.Errorf("set up the cache of BackupJobs that are over: %w", err)
	}
	copied := predicate.NewTypedPredicateFuncs(func(o *metav1.PartialObjectMetadata) bool { return o.Labels != nil })
	b := ctrl.NewControllerManagedBy(mgr).Named("shelf-copies").
		WatchesRawSource(source.Kind(c.GetCache(), metadataOf(jobs), &handler.TypedEnqueueRequestForObject[*metav1.PartialObjectMetadata]{}, copied))
	return ratelimit.Complete(b, controller.Options{}, r.wrap(reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		return reconcile.Result{}, label(ctx, r.Client, jobs, request.NamespacedName, "null")
	})))
}

// bare leaves of a job its name, and its labels only where they were copied: there may be years of them.
func bare(o any) (any, error) {
	job, ok := o.(*metav1.PartialObjectMetadata)
	if !ok {
		return o, nil
	}
	kept := metadataOf(jobs)
	kept.Namespace, kept.Name, kept.UID, kept.ResourceVersion = job.Namespace, job.Name, job.UID, job.ResourceVersion
	if job.Labels[backupsv1alpha1.LabelFinished] != string(job.UID) {
		kept.Labels = job.Labels
	}
	return kept, nil
}
