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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// setupCopies removes the label from BackupJobs that were created from the manifest of a finished job. They have to run, but the label
// hides them from the cache. A copy is recognized by the label's value, which is the UID of the original.
func (r *Reconciler) setupCopies(mgr ctrl.Manager) error {
	labelled := cache.ByObject{Label: selector(selection.Exists), Transform: identityOnly}
	kinds := &StartupMapper{}
	c, err := cluster.New(mgr.GetConfig(), func(o *cluster.Options) {
		o.Scheme, o.HTTPClient, o.MapperProvider = mgr.GetScheme(), mgr.GetHTTPClient(), kinds.Provide
		o.Cache.ByObject = map[client.Object]cache.ByObject{&backupsv1alpha1.BackupJob{}: labelled}
	})
	kinds.CacheCreated()
	if err == nil {
		err = mgr.Add(c)
	}
	if err != nil {
		return fmt.Errorf("set up the cache of finished BackupJobs: %w", err)
	}
	copied := predicate.NewTypedPredicateFuncs(func(o *metav1.PartialObjectMetadata) bool { return o.Labels != nil })
	enqueue := &handler.TypedEnqueueRequestForObject[*metav1.PartialObjectMetadata]{}
	b := ctrl.NewControllerManagedBy(mgr).Named("shelf-copies").
		WatchesRawSource(source.Kind(c.GetCache(), apis.Metadata(jobs), enqueue, copied))
	unlabel := reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		return reconcile.Result{}, label(ctx, r.Client, jobs, request.NamespacedName, "null")
	})
	return ratelimit.Complete(b, controller.Options{}, unlabel, r.Wrap)
}

// identityOnly strips a job to its identity, plus its labels if it is a copy. There may be years of jobs.
func identityOnly(o any) (any, error) {
	job, ok := o.(*metav1.PartialObjectMetadata)
	if !ok {
		return o, nil
	}
	kept := apis.Metadata(jobs)
	kept.Namespace, kept.Name, kept.UID, kept.ResourceVersion = job.Namespace, job.Name, job.UID, job.ResourceVersion
	if job.Labels[backupsv1alpha1.LabelFinished] != string(job.UID) {
		kept.Labels = job.Labels
	}
	return kept, nil
}
