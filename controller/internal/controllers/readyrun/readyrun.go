// Package readyrun takes one run of a Plan when a control plane becomes ready that the etcd's newest Backup found still
// starting or half restored. Without that run, the control plane would have no Backup until the next scheduled one.
package readyrun

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// chainPause separates a run from the one that has caused it, so that a tenant who keeps creating control planes cannot
// keep a shared etcd taking snapshots.
const chainPause = 10 * time.Minute

var backupKind = backupsv1alpha1.GroupVersion.WithKind("Backup")

// Reconciler handles the Backups that have AnnotationAwaitsReady.
type Reconciler struct {
	deps.Common
}

// SetupWithManager watches the annotated Backups, and the control planes that become ready.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	isAnnotated := predicate.NewPredicateFuncs(func(backup client.Object) bool { return len(awaited(backup)) > 0 })
	// The events of the Backups cover the controller's start.
	becameReady := predicate.NewPredicateFuncs(func(client.Object) bool { return false })
	becameReady.UpdateFunc = func(e event.UpdateEvent) bool { return !isReady(e.ObjectOld) && isReady(e.ObjectNew) }

	b := ctrl.NewControllerManagedBy(mgr).Named("ready-run").
		WatchesMetadata(apis.Metadata(backupKind), &handler.EnqueueRequestForObject{}, builder.WithPredicates(isAnnotated)).
		Watches(&kamajiv1alpha1.TenantControlPlane{}, handler.EnqueueRequestsFromMapFunc(r.backupsAwaiting),
			builder.WithPredicates(becameReady))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

// awaited returns the control planes that a Backup waits for, as namespace/name.
func awaited(backup metav1.Object) []string {
	return strings.Fields(backup.GetAnnotations()[backupsv1alpha1.AnnotationAwaitsReady])
}

func isReady(object client.Object) bool {
	plane, isPlane := object.(*kamajiv1alpha1.TenantControlPlane)
	return isPlane && life.IsReady(plane)
}

func (r *Reconciler) backupsAwaiting(ctx context.Context, plane client.Object) []reconcile.Request {
	backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind)
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot find the Backups that wait for a control plane")
	}
	name := client.ObjectKeyFromObject(plane).String()
	var requests []reconcile.Request
	for i := range backups {
		if slices.Contains(awaited(&backups[i]), name) {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&backups[i])})
		}
	}
	return requests
}

// Reconcile creates the run once one of the Backup's starting control planes is ready, and then removes the annotation.
// The run's own Backup waits for the control planes that are still starting.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	backup := &backupsv1alpha1.Backup{}
	if err := r.Uncached.Get(ctx, req.NamespacedName, backup); err != nil || len(awaited(backup)) == 0 {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if ready, err := r.hasReadyControlPlane(ctx, backup); err != nil || !ready {
		return ctrl.Result{}, err
	}
	if pause := backup.Spec.TakenAt.Add(chainPause).Sub(r.Now()); pause > 0 && retentionpolicy.IsReadyRun(backup.Name) {
		return ctrl.Result{RequeueAfter: min(pause, chainPause)}, nil
	}
	if err := r.createRun(ctx, backup); err != nil {
		return ctrl.Result{}, err
	}

	removal := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}}}`, backupsv1alpha1.AnnotationAwaitsReady)
	return ctrl.Result{}, client.IgnoreNotFound(r.Patch(ctx, backup, client.RawPatch(types.MergePatchType, removal)))
}

func (r *Reconciler) hasReadyControlPlane(ctx context.Context, backup *backupsv1alpha1.Backup) (bool, error) {
	for _, entry := range backupstrategy.ControlPlanesIn(backup) {
		if !entry.AwaitsStart() {
			continue
		}
		plane := &kamajiv1alpha1.TenantControlPlane{}
		if err := r.Get(ctx, client.ObjectKey{Namespace: entry.Namespace, Name: entry.Name}, plane); client.IgnoreNotFound(err) != nil {
			return false, err
		}
		if !life.Of(plane).Is(life.OfEntry(entry)) || !life.IsReady(plane) {
			continue
		}
		state, err := kamaji.RestoreStateOf(ctx, r.Uncached, plane)
		if err != nil {
			return false, err
		}
		if !state.HalfRestored() {
			return true, nil
		}
	}
	return false, nil
}

// createRun creates the BackupJob, unless the etcd has a newer Backup or no Plan. The job's name follows from the
// Backup, so a repeated call creates no second one.
func (r *Reconciler) createRun(ctx context.Context, backup *backupsv1alpha1.Backup) error {
	plan, err := r.planOf(ctx, backup)
	if err != nil || plan == nil {
		return err
	}
	if superseded, err := r.isSuperseded(ctx, backup); err != nil || superseded {
		return err
	}
	job := cron.NewJob(plan, retentionpolicy.ReadyRunName(plan.Name, backup.Name, backup.Spec.TakenAt.Time))
	if err := r.Create(ctx, job); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create BackupJob %q: %w", job.Name, err)
	}
	return nil
}

// planOf returns the Plan that has taken a Backup, or else the first Plan of its etcd, or nil.
func (r *Reconciler) planOf(ctx context.Context, backup *backupsv1alpha1.Backup) (*backupsv1alpha1.Plan, error) {
	list := &backupsv1alpha1.PlanList{}
	if err := r.List(ctx, list, client.InNamespace(backup.Namespace)); err != nil {
		return nil, fmt.Errorf("list Plans: %w", err)
	}
	var first *backupsv1alpha1.Plan
	for i := range list.Items {
		plan := &list.Items[i]
		target := plan.Spec.ApplicationRef
		isOfEtcd := backupstrategy.IsEtcdApplication(target) && target.Name == backup.Spec.ApplicationRef.Name
		switch {
		case !isOfEtcd || !plan.DeletionTimestamp.IsZero():
		case backup.Spec.PlanRef != nil && backup.Spec.PlanRef.Name == plan.Name:
			return plan, nil
		case first == nil || plan.Name < first.Name:
			first = plan
		}
	}
	return first, nil
}

// isSuperseded reports whether the etcd has a newer Backup. That one has the control plane, or waits for it too.
func (r *Reconciler) isSuperseded(ctx context.Context, backup *backupsv1alpha1.Backup) (bool, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := r.Uncached.List(ctx, list, client.InNamespace(backup.Namespace)); err != nil {
		return false, fmt.Errorf("list Backups: %w", err)
	}
	return slices.ContainsFunc(list.Items, func(other backupsv1alpha1.Backup) bool {
		isOfEtcd := backupstrategy.KindOf(&other) == backupstrategy.Regular &&
			other.Spec.ApplicationRef.Name == backup.Spec.ApplicationRef.Name
		return isOfEtcd && deletionmark.IsUsable(&other) && other.Spec.TakenAt.After(backup.Spec.TakenAt.Time)
	}), nil
}
