// Package flux suspends a tenant's HelmRelease while its cluster is replaced, and checks that it is safe to resume.
package flux

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Release is a HelmRelease, both complete and as the subset of fields that has a Go type.
type Release struct {
	Object *unstructured.Unstructured
	Typed  *fluxv2.HelmRelease
}

// TypedRelease converts an unstructured HelmRelease.
func TypedRelease(u *unstructured.Unstructured) (*fluxv2.HelmRelease, error) {
	hr := &fluxv2.HelmRelease{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, hr); err != nil {
		return nil, fmt.Errorf("read HelmRelease %q: %w", u.GetName(), err)
	}
	return hr, nil
}

// ReleaseOf returns the HelmRelease that a cluster's Flux labels name, or else the one with the cluster's name.
func ReleaseOf(cluster metav1.Object) types.NamespacedName {
	labels := cluster.GetLabels()
	if name := labels[fluxv2.LabelName]; name != "" {
		return types.NamespacedName{Namespace: labels[fluxv2.LabelNamespace], Name: name}
	}
	return types.NamespacedName{Namespace: cluster.GetNamespace(), Name: cluster.GetName()}
}

// Observe returns the state of a release that a restore needs. cluster is the live EtcdCluster, or nil.
func Observe(r *Release, cluster *unstructured.Unstructured, job types.UID) *observed.Release {
	release := &observed.Release{
		Name:             r.Typed.Name,
		Deleting:         !r.Typed.DeletionTimestamp.IsZero(),
		Suspended:        r.Typed.Spec.Suspend,
		Finalizer:        controllerutil.ContainsFinalizer(r.Typed, backupsv1alpha1.RestoreFinalizer),
		SuspendedByJob:   r.Typed.Annotations[backupsv1alpha1.AnnotationSuspendedBy] == string(job),
		Unsafe:           UnsafeReason(r.Typed, cluster != nil && AppliedServerSide(cluster)),
		UninstallTimeout: max(defaultReleaseTimeout, releaseTimeout(r.Typed)),
	}
	if history := r.Typed.Status.History; len(history) > 0 {
		release.Helm = history[0].Namespace + "/" + history[0].Name
	}
	uninstallSince := r.Typed.Annotations[backupsv1alpha1.AnnotationUninstallSince]
	if since, err := time.Parse(time.RFC3339, uninstallSince); err == nil {
		release.UninstallSince = since
	}
	return release
}

func releaseTimeout(hr *fluxv2.HelmRelease) time.Duration {
	if hr.Spec.Timeout != nil {
		return hr.Spec.Timeout.Duration
	}
	return defaultReleaseTimeout
}

// defaultReleaseTimeout is Flux's default for spec.timeout.
const defaultReleaseTimeout = 5 * time.Minute

// SuspendGracePeriod is how long helm-controller gets to observe a suspension. It bounds the wait if helm-controller is
// not running.
const SuspendGracePeriod = 10 * time.Second

// IsBusy reports whether helm-controller may be in the middle of a Helm action, which a suspension does not interrupt.
//
// helm-controller reconciles one generation at a time. So once it has observed the suspended generation it is idle,
// whatever the conditions say. Until then the Reconciling condition counts, unless it is older than any action can be.
// If an action goes undetected, an admission policy (the fence) keeps that action from creating an empty EtcdCluster.
func IsBusy(hr *fluxv2.HelmRelease, suspendedAt, now time.Time) bool {
	if hr.Spec.Suspend && hr.Status.ObservedGeneration >= hr.Generation {
		return false
	}
	if hr.Spec.Suspend && now.Before(suspendedAt.Add(SuspendGracePeriod)) {
		return true
	}

	reconciling := meta.FindStatusCondition(hr.Status.Conditions, fluxv2.ConditionReconciling)
	if reconciling == nil {
		return false
	}
	progressing := reconciling.Status == metav1.ConditionTrue && reconciling.Reason == "Progressing"
	longestAction := releaseTimeout(hr) + time.Minute
	return progressing && now.Sub(reconciling.LastTransitionTime.Time) < longestAction
}

// ActionIsHarmless reports whether a Helm action that is still running could not delete a restored cluster, provided
// that UnsafeReason accepts the release. The action keeps the spec with which it began, so a restore's suspension must
// be the only edit since.
func (r *Release) ActionIsHarmless() bool {
	for _, action := range []string{"upgrade", "rollback"} {
		// With this setting, a failed action deletes what it has created, which may include the EtcdCluster.
		if cleansUp, _, _ := unstructured.NestedBool(r.Object.Object, "spec", action, "cleanupOnFail"); cleansUp {
			return false
		}
	}
	editedOnce := r.Typed.Generation == r.Typed.Status.LastAttemptedGeneration+1
	return editedOnce && SuspendedByRestore(r.Object)
}

// AppliedServerSide reports whether helm-controller applied the cluster server-side. It keeps doing so unless
// spec.upgrade.serverSideApply is set.
func AppliedServerSide(cluster metav1.Object) bool {
	for _, entry := range cluster.GetManagedFields() {
		appliedObject := entry.Operation == metav1.ManagedFieldsOperationApply && entry.Subresource == ""
		if entry.Manager == fluxFieldManager && appliedObject {
			return true
		}
	}
	return false
}

// fluxFieldManager is helm-controller's field manager.
const fluxFieldManager = "helm-controller"

// UnsafeReason returns why a release could delete or replace the restored cluster when it is resumed, or "".
// appliedServerSide says whether helm-controller applied the cluster server-side.
func UnsafeReason(hr *fluxv2.HelmRelease, appliedServerSide bool) string {
	if why := unsafeInstall(hr); why != "" {
		return why
	}

	upgrade := hr.Spec.Upgrade
	if upgrade == nil {
		return ""
	}
	if upgrade.Force && !usesServerSideApply(upgrade.ServerSideApply, appliedServerSide) {
		return "spec.upgrade.force replaces objects that cannot be patched, " +
			"and a patch cannot remove a restored cluster's spec.bootstrap: " +
			"remove it, or set spec.upgrade.serverSideApply to enabled"
	}

	// The remaining dangers come from the remediation of a failed upgrade.
	if upgrade.Strategy != nil && upgrade.Strategy.Name == fluxv2.StrategyRetryOnFailure {
		return ""
	}
	remediation := upgrade.Remediation
	if remediation == nil {
		return ""
	}
	remediates := remediation.Retries != 0 || ptr.Deref(remediation.RemediateLastFailure, false)
	if !remediates {
		return ""
	}
	if remediation.Strategy == fluxv2.RemediationUninstall {
		return "spec.upgrade.remediation uninstalls after a failed upgrade, which can delete the restored cluster: " +
			"set spec.upgrade.strategy.name to RetryOnFailure, or remove the remediation"
	}

	rollback := hr.Spec.Rollback
	forcesRollback := rollback != nil && rollback.Force
	if forcesRollback && !usesServerSideApply(rollback.ServerSideApply, appliedServerSide) {
		return "spec.rollback.force replaces objects that cannot be patched after a failed upgrade, " +
			"which would delete the restored cluster: remove it, or set spec.rollback.serverSideApply to enabled"
	}
	return ""
}

// usesServerSideApply reports whether a Helm action with this serverSideApply setting applies server-side. If it does,
// force only resolves conflicts between field managers. Otherwise force replaces objects.
func usesServerSideApply(setting string, appliedBefore bool) bool {
	switch setting {
	case "enabled":
		return true
	case "disabled":
		return false
	}
	return appliedBefore
}

// unsafeInstall returns why a release that was never deployed could delete the restored cluster. Flux treats its next
// action as an install, and uninstalls if that fails.
func unsafeInstall(hr *fluxv2.HelmRelease) string {
	if deployedOnce(hr) || !UninstallsFailedInstall(hr) {
		return ""
	}
	return "it has never been installed successfully, and spec.install.remediation uninstalls after a failed " +
		"install, which can delete the restored cluster: set spec.install.strategy.name to RetryOnFailure, " +
		"or remove the remediation"
}

// UninstallsFailedInstall reports whether Flux remediates a failed install, which deletes the release's objects.
func UninstallsFailedInstall(hr *fluxv2.HelmRelease) bool {
	install := hr.Spec.Install
	if install == nil || install.Remediation == nil {
		return false
	}
	if install.Strategy != nil && install.Strategy.Name == fluxv2.StrategyRetryOnFailure {
		return false
	}
	return install.Remediation.Retries != 0 || ptr.Deref(install.Remediation.RemediateLastFailure, false)
}

func deployedOnce(hr *fluxv2.HelmRelease) bool {
	for _, revision := range hr.Status.History {
		if revision.Status == "deployed" || revision.Status == "superseded" {
			return true
		}
	}
	return false
}
