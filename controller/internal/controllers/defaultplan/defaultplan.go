// Package defaultplan gives each etcd that a control plane uses a Plan with a change log, unless it has one.
//
// The default Plan is an ordinary Plan of kind Etcd, so either this program or Cozystack schedules its runs. Tenants may
// write the Plans of their namespace, so every edit of it is reverted, and only its name says whose it is.
package defaultplan

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get;list;watch;create;patch;delete

// night is the period after midnight UTC over which the runs are spread. Each Plan has its own minute, and no
// schedule.window, so that a fleet's BackupJobs do not all wait for hours.
const night = 5 * time.Hour

// settings take precedence over the parameters of the class.
var settings = map[string]string{
	spelling.Prefix + "changeLog.enabled":   "true",
	spelling.Prefix + "descendants.enabled": "false",
}

// keptAnnotations are the annotations of this project that others may set: retention's own state, and the release of
// earlier data.
var keptAnnotations = []string{backupsv1alpha1.AnnotationRetentionExceptions, backupsv1alpha1.AnnotationReleaseLineages}

// Reconciler maintains the default Plan of one etcd. Its requests name the etcd.
type Reconciler struct {
	deps.Common
	// Class is the BackupClass of the default Plans.
	Class string
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	etcd := req.NamespacedName
	plan := &backupsv1alpha1.Plan{Namespace: etcd.Namespace, Name: backupsv1alpha1.DefaultPlanName(etcd.Name)}
	if err := r.Get(ctx, client.ObjectKeyFromObject(plan), plan); client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, err
	}
	if plan.ResourceVersion == "" {
		return r.createIfNeeded(ctx, etcd, plan)
	}

	// The deletion may end a change log, so the API server has to confirm what the cache says.
	for _, reader := range []client.Reader{r.Client, r.Uncached} {
		keep, err := shouldKeep(ctx, reader, etcd)
		if err != nil {
			return reconcile.Result{}, err
		}
		if keep {
			return reconcile.Result{}, r.revertEdits(ctx, etcd, plan)
		}
	}
	return reconcile.Result{}, client.IgnoreNotFound(r.Delete(ctx, plan, client.Preconditions{UID: &plan.UID}))
}

func (r *Reconciler) createIfNeeded(
	ctx context.Context, etcd client.ObjectKey, plan *backupsv1alpha1.Plan,
) (reconcile.Result, error) {
	needed, recheck, err := shouldCreate(ctx, r.Client, etcd, r.Now())
	if err != nil || !needed {
		return reconcile.Result{RequeueAfter: recheck}, err
	}

	r.setDesired(plan, etcd)
	err = client.IgnoreAlreadyExists(r.Create(ctx, plan))
	if err != nil && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return reconcile.Result{}, fmt.Errorf("create Plan %s: %w", client.ObjectKeyFromObject(plan), err)
	}
	return reconcile.Result{}, nil
}

func (r *Reconciler) revertEdits(ctx context.Context, etcd client.ObjectKey, plan *backupsv1alpha1.Plan) error {
	before := plan.DeepCopy()
	r.setDesired(plan, etcd)
	if equality.Semantic.DeepEqual(before, plan) {
		return nil
	}
	if err := r.Patch(ctx, plan, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("revert the edit of Plan %s: %w", client.ObjectKeyFromObject(plan), err)
	}
	return nil
}

// setDesired makes a Plan the default Plan of an etcd, in memory.
func (r *Reconciler) setDesired(plan *backupsv1alpha1.Plan, etcd client.ObjectKey) {
	plan.Spec = backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
			Kind:     backupsv1alpha1.EtcdApplicationKind,
			Name:     etcd.Name,
		},
		BackupClassName: r.Class,
		Schedule:        backupsv1alpha1.PlanSchedule{Type: backupsv1alpha1.PlanScheduleCron, Cron: scheduleOf(etcd)},
		// Cozystack's CRD may default this field.
		ConcurrencyPolicy: plan.Spec.ConcurrencyPolicy,
	}
	metav1.SetMetaDataLabel(&plan.ObjectMeta, backupsv1alpha1.LabelAutomatic, "true")

	// A misspelled annotation would make the settings invalid.
	for _, mistake := range spelling.Annotations(plan.Annotations) {
		delete(plan.Annotations, mistake.Name)
	}
	maps.DeleteFunc(plan.Annotations, func(name, _ string) bool {
		return strings.HasPrefix(name, spelling.Prefix) && !slices.Contains(keptAnnotations, name)
	})
	for name, value := range settings {
		metav1.SetMetaDataAnnotation(&plan.ObjectMeta, name, value)
	}

	plan.OwnerReferences = nil
	if !plan.DeletionTimestamp.IsZero() {
		// A Plan that is being deleted protects nothing, and keeps its successor from being created.
		plan.Finalizers = nil
	}
}

// scheduleOf returns a nightly schedule. It depends only on the etcd's name, so a Plan that returns has the same one.
func scheduleOf(etcd client.ObjectKey) string {
	at := time.Time{}.Add(cron.Jitter(types.UID(etcd.String()), night))
	return fmt.Sprintf("%d %d * * *", at.Minute(), at.Hour())
}
