// Package flux suspends a tenant's HelmRelease while its cluster is replaced, and checks that it is safe to resume.
package flux

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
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

// Observe returns the state of a release that a restore needs. cluster is the live EtcdCluster, or nil.
func Observe(r *Release, cluster *unstructured.Unstructured, job types.UID) *observed.Release {
	f := &observed.Release{
		Name: r.Typed.Name, Deleting: !r.Typed.DeletionTimestamp.IsZero(), Suspended: r.Typed.Spec.Suspend,
		Finalizer:        controllerutil.ContainsFinalizer(r.Typed, backupsv1alpha1.RestoreFinalizer),
		SuspendedByJob:   r.Typed.Annotations[backupsv1alpha1.AnnotationSuspendedBy] == string(job),
		Unsafe:           UnsafeReason(r.Typed, appliedByFlux(cluster)),
		UninstallTimeout: max(defaultReleaseTimeout, releaseTimeout(r.Typed)),
	}
	if history := r.Typed.Status.History; len(history) > 0 {
		f.Helm = history[0].Namespace + "/" + history[0].Name
	}
	if since, err := time.Parse(time.RFC3339, r.Typed.Annotations[backupsv1alpha1.AnnotationUninstallSince]); err == nil {
		f.UninstallSince = since
	}
	return f
}

func releaseTimeout(hr *fluxv2.HelmRelease) time.Duration {
	if hr.Spec.Timeout != nil {
		return hr.Spec.Timeout.Duration
	}
	return defaultReleaseTimeout
}

// defaultReleaseTimeout is Flux's default for spec.timeout.
const defaultReleaseTimeout = 5 * time.Minute

// SuspendGracePeriod is how long helm-controller gets to observe a suspension. It bounds the wait if that is not running.
const SuspendGracePeriod = 10 * time.Second

// IsBusy reports whether helm-controller may be in the middle of a Helm action, which a suspension does not interrupt.
//
// It reconciles one generation at a time, so once it has observed the suspended one it is idle, whatever the conditions say. Until
// then the Reconciling condition counts, unless it is older than any action can be. The fence blocks what an undetected action would
// create.
func IsBusy(hr *fluxv2.HelmRelease, suspendedAt, now time.Time) bool {
	if hr.Spec.Suspend && hr.Status.ObservedGeneration >= hr.Generation {
		return false
	}
	if hr.Spec.Suspend && now.Before(suspendedAt.Add(SuspendGracePeriod)) {
		return true
	}
	c := meta.FindStatusCondition(hr.Status.Conditions, fluxv2.ConditionReconciling)
	return c != nil && c.Status == metav1.ConditionTrue && c.Reason == "Progressing" &&
		now.Sub(c.LastTransitionTime.Time) < releaseTimeout(hr)+time.Minute
}

// appliedByFlux reports whether helm-controller applied the cluster server-side. It keeps doing so unless
// spec.upgrade.serverSideApply is set.
func appliedByFlux(cluster *unstructured.Unstructured) bool {
	if cluster == nil {
		return false
	}
	return slices.ContainsFunc(cluster.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == fluxFieldManager && e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
	})
}

// fluxFieldManager is helm-controller's field manager.
const fluxFieldManager = "helm-controller"

// UnsafeReason returns why a release could delete or replace the restored cluster when it is resumed, or "". With server-side apply,
// force only resolves conflicts between field managers. Without it, force replaces objects.
func UnsafeReason(hr *fluxv2.HelmRelease, applied bool) string {
	if why := unsafeInstall(hr); why != "" {
		return why
	}
	upgrade := hr.Spec.Upgrade
	if upgrade == nil {
		return ""
	}
	replaces := func(force bool, serverSideApply string) bool {
		return force && serverSideApply != "enabled" && (serverSideApply == "disabled" || !applied)
	}
	if replaces(upgrade.Force, upgrade.ServerSideApply) {
		return "spec.upgrade.force replaces objects that cannot be patched, and a patch cannot remove a restored cluster's spec.bootstrap: " +
			"remove it, or set spec.upgrade.serverSideApply to enabled"
	}
	if upgrade.Strategy != nil && upgrade.Strategy.Name == fluxv2.StrategyRetryOnFailure {
		return ""
	}
	remediation, rollback := upgrade.Remediation, hr.Spec.Rollback
	switch {
	case remediation == nil || (remediation.Retries == 0 && (remediation.RemediateLastFailure == nil || !*remediation.RemediateLastFailure)):
	case remediation.Strategy == fluxv2.RemediationUninstall:
		return "spec.upgrade.remediation uninstalls after a failed upgrade, which would delete the restored cluster: " +
			"set spec.upgrade.strategy.name to RetryOnFailure, or remove the remediation"
	case rollback != nil && replaces(rollback.Force, rollback.ServerSideApply):
		return "spec.rollback.force replaces objects that cannot be patched after a failed upgrade, which would delete the restored cluster: " +
			"remove it, or set spec.rollback.serverSideApply to enabled"
	}
	return ""
}

// unsafeInstall returns why a release that was never deployed could delete the restored cluster. Flux treats its next action as an
// install, and uninstalls if that fails.
func unsafeInstall(hr *fluxv2.HelmRelease) string {
	in := hr.Spec.Install
	if in == nil || in.Remediation == nil || (in.Strategy != nil && in.Strategy.Name == fluxv2.StrategyRetryOnFailure) || deployedOnce(hr) {
		return ""
	}
	if last := in.Remediation.RemediateLastFailure; in.Remediation.Retries == 0 && (last == nil || !*last) {
		return ""
	}
	return "it has never been installed successfully, and spec.install.remediation uninstalls after a failed install, " +
		"which would delete the restored cluster: set spec.install.strategy.name to RetryOnFailure, or remove the remediation"
}

func deployedOnce(hr *fluxv2.HelmRelease) bool {
	return slices.ContainsFunc(hr.Status.History, func(s fluxv2.Snapshot) bool { return s.Status == "deployed" || s.Status == "superseded" })
}
