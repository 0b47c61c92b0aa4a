package delegation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The chart's policy on writes confines the Secrets, the updates, the patches and the deletions.
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get;create
// +kubebuilder:rbac:groups=apps.cozystack.io,resources=kuberneteses,verbs=get;create;update
// +kubebuilder:rbac:groups=apps.cozystack.io,resources=kubernetesnodeses,verbs=create
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=patch
// +kubebuilder:rbac:groups=batch,resources=jobs,verbs=list;delete

// maxNamedPools is how many pools a message lists.
const maxNamedPools = 10

// newApplication returns the application with its saved values.
func (r *rebuild) newApplication() (*unstructured.Unstructured, error) {
	application := cozystack.NewApplication(cozystack.KindKubernetes, r.Namespace, r.Name)
	if err := cozystack.SetValues(application, r.identity.Values, nil); err != nil {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonIdentityNotFound, "the saved identity has %w: nothing was changed", err)
	}
	return application, nil
}

// describe lists what a job creates.
func (r *rebuild) describe(options restoreOptions) string {
	parts := []string{"its values"}
	var secrets, pools []string
	for _, name := range cozystack.IdentitySecrets(r.release().Name) {
		if _, saved := r.identity.Secret(name); saved {
			secrets = append(secrets, name)
		}
	}
	parts = append(parts, "its Secrets ("+strings.Join(secrets, ", ")+")")
	for _, pool := range returningPools(r.identity) {
		pools = append(pools, pool.Name)
	}
	if len(pools) > 0 {
		parts = append(parts, "its worker pools ("+text.Some(pools, maxNamedPools)+")")
	}
	return fmt.Sprintf("application %q with %s", r.Name, text.List(append(parts, r.describeState(options))))
}

// createApplication creates the Secrets, which Cozystack would otherwise generate, and then the application. That has
// zero replicas, and the policy etcd-rebuild keeps them, so it does not start empty even if the controller stops now.
func (rc *restoreContext) createApplication(ctx context.Context) error {
	r := rc.rebuild
	application, err := r.newApplication()
	if err != nil {
		return err
	}
	application.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRebuilding: "true"})
	if err := cozystack.SetReplicas(application, new(int64(0))); err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonApplicationRefused, "the saved values of application %q are invalid: %w", r.Name, err)
	}

	for _, secret := range r.missingSecrets {
		if err := rc.Create(ctx, secret); err != nil {
			return creationError(err, "Secret "+secret.Name)
		}
	}
	return creationError(rc.Create(ctx, application), fmt.Sprintf("application %q", r.Name))
}

// creationError makes the job observe again if another client has created the object meanwhile.
func creationError(err error, object string) error {
	if err != nil && client.IgnoreAlreadyExists(err) == nil {
		return fault.Conflictf(backupsv1alpha1.ReasonRecreatingApplication, "%s exists", object)
	}
	return asRefusal(err, object)
}

func (rc *restoreContext) holdControlPlane(ctx context.Context) error {
	r := rc.rebuild
	replicas := r.replicas(r.helmRelease, cozystack.ValuesOf(r.helmRelease))
	return rc.scaler().Hold(ctx, r.successor, r.controlPlane.UID, ptr.Deref(replicas, cozystack.DefaultReplicas))
}

// setReplicas undoes the zero replicas and the annotation of createApplication. Flux applies that while the data are
// restored, and the paused control plane stays at zero.
func (rc *restoreContext) setReplicas(ctx context.Context) error {
	r := rc.rebuild
	application := cozystack.NewApplication(cozystack.KindKubernetes, r.Namespace, r.Name)
	if err := rc.Uncached.Get(ctx, r.ObjectKey, application); err != nil {
		return fmt.Errorf("read application %s: %w", r.ObjectKey, err)
	}
	// Cozystack's API adds its defaults to the spec, and an update would store them. So the values come from the release.
	// That is read last, so any change of it makes the update fail.
	release, err := rc.readRelease(ctx, r.release())
	if err != nil || release == nil || !cozystack.IsRebuilding(release) {
		return err
	}
	values := cozystack.ValuesOf(release)
	if err := cozystack.SetValues(application, values, nil); err != nil {
		return err
	}
	if err := cozystack.SetReplicas(application, r.replicas(release, values)); err != nil {
		return err
	}
	unstructured.RemoveNestedField(application.Object, "metadata", "annotations", backupsv1alpha1.AnnotationRebuilding)
	return asRefusal(rc.Update(ctx, application), fmt.Sprintf("the replicas of application %q", r.Name))
}

// finishRebuild follows a delegate that has restored a predecessor's data. The pools come only now, so that no worker
// meets a cluster without data. It returns a terminal error if a pool is refused.
func (rc *restoreContext) finishRebuild(ctx context.Context) error {
	if err := rc.copyResult(ctx); err != nil {
		return err
	}
	successor := rc.rebuild.successor
	if successor == nil || successor.Deleting() {
		return nil
	}
	target := targetOf(rc.view.delegate)
	if err := rc.scaler().MarkRestoredFrom(ctx, successor, target.ControlPlaneUID); err != nil {
		return err
	}
	if !metav1.HasAnnotation(rc.view.delegate.ObjectMeta, backupsv1alpha1.AnnotationRebuilding) {
		return nil
	}
	name, _ := cozystack.ApplicationOfRelease(path.Base(target.ControlPlane))
	return rc.returnPools(ctx, client.ObjectKey{Namespace: rc.job.Namespace, Name: name}, target)
}

// returnPools gives the application the workers of the pools that have outlived it, and creates those that have not.
func (rc *restoreContext) returnPools(ctx context.Context, app client.ObjectKey, target delegateTarget) error {
	releases, err := cozystack.PoolReleases(ctx, rc.Uncached, app.Namespace)
	if err != nil {
		return err
	}
	token := string(rc.rebuild.successor.UID())
	for i := range releases {
		release := &releases[i]
		pool, isPool := cozystack.PoolOf(release)
		joins := isPool && pool.ControlPlane() == cozystack.ReleaseName(app.Name)
		createdByJob := !release.CreationTimestamp.Before(&rc.view.delegate.CreationTimestamp)
		if joins && !createdByJob && release.DeletionTimestamp.IsZero() {
			if err := cozystack.ReapplyPool(ctx, rc.Uncached, rc, release, token); err != nil {
				return err
			}
		}
	}

	saved, err := rc.identityOf(ctx, app, target.ControlPlaneUID)
	if err != nil || saved == nil {
		return err
	}
	var refusals []error
	for _, pool := range returningPools(saved) {
		isIts := func(release fluxv2.HelmRelease) bool { return release.Name == cozystack.PoolReleaseName(pool.Name) }
		if slices.ContainsFunc(releases, isIts) {
			continue
		}
		refusal, err := splitRefusal(rc.createPool(ctx, app.Namespace, pool))
		if err != nil {
			return err
		}
		refusals = append(refusals, refusal)
	}
	if refusal := errors.Join(refusals...); refusal != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonApplicationRefused,
			"application %q is back with its data, but lacks workers: create the missing pools yourself. The cause: %w", app.Name, refusal)
	}
	return nil
}

func (rc *restoreContext) createPool(ctx context.Context, namespace string, pool cozystack.Pool) error {
	workers := cozystack.NewApplication(cozystack.KindPool, namespace, pool.Name)
	if err := cozystack.SetValues(workers, pool.Values, nil); err != nil {
		return err
	}
	return asRefusal(client.IgnoreAlreadyExists(rc.Create(ctx, workers)), fmt.Sprintf("pool %q", pool.Name))
}

// onRestoreActionError fails a job whose application is refused. For any other error it returns false, and the state
// machine retries.
func onRestoreActionError(s restoreState, _ *restoreContext, d restoreDecision, err error) (restoreDecision, bool) {
	if !s.rebuild.applies || fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	failed := decideRestore.Fail(fault.ReasonOf(err, backupsv1alpha1.ReasonApplicationRefused), "%s", err)
	if s.delegate.exists {
		return failed.With(fromDelegate), true
	}
	return failed, true
}

// setRecreated sets the condition that marks the job of a deleted application.
func setRecreated(s restoreState, d restoreDecision, conditions status.Conditions) {
	const condition = backupsv1alpha1.ConditionApplicationRecreated
	switch {
	case !s.rebuild.applies:
	case d.Verb == statemachine.Succeed && !s.rebuild.dryRun:
		conditions.Set(condition, metav1.ConditionTrue, d.Reason, "the application has the data of the deleted cluster")
	default:
		conditions.Set(condition, metav1.ConditionFalse, d.Reason, "the Backup is of a deleted cluster")
	}
}

// isRebuilding reports whether a job works towards the delegate for a deleted application.
func isRebuilding(job *backupsv1alpha1.RestoreJob) bool {
	return awaitsDelegate(job) && meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionApplicationRecreated) != nil
}

// rebuildsAwaiting returns the jobs that may be waiting for a control plane.
func (c *Controllers) rebuildsAwaiting(ctx context.Context, controlPlane client.Object) []reconcile.Request {
	return enqueue.Matching(ctx, c, &backupsv1alpha1.RestoreJobList{}, isRebuilding, client.InNamespace(controlPlane.GetNamespace()))
}
