// Package flux keeps somebody else's HelmRelease from acting while a cluster is replaced, and lets go of it again.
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Release is a HelmRelease, whole and as far as its type is known here.
type Release struct {
	Object *unstructured.Unstructured
	Typed  *fluxv2.HelmRelease
}

// TypedRelease reads a HelmRelease as far as its type is known here.
func TypedRelease(u *unstructured.Unstructured) (*fluxv2.HelmRelease, error) {
	hr := &fluxv2.HelmRelease{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, hr); err != nil {
		return nil, fmt.Errorf("read HelmRelease %q: %w", u.GetName(), err)
	}
	return hr, nil
}

// ReleaseFacts tells what a restore has to know of a release. Cluster is the live EtcdCluster, or nil.
func ReleaseFacts(r *Release, cluster *unstructured.Unstructured, job types.UID) *observed.Release {
	f := &observed.Release{
		Name: r.Typed.Name, Deleting: !r.Typed.DeletionTimestamp.IsZero(), Suspended: r.Typed.Spec.Suspend,
		Finalizer:     controllerutil.ContainsFinalizer(r.Typed, backupsv1alpha1.RestoreFinalizer),
		Marked:        r.Typed.Annotations[backupsv1alpha1.AnnotationSuspendedBy] == string(job),
		Unsafe:        UnsafeRelease(r.Typed, appliedByFlux(cluster)),
		UninstallTime: max(defaultReleaseTimeout, releaseTimeout(r.Typed)),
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

// defaultReleaseTimeout is Flux's for a Helm action, where spec.timeout is absent.
const defaultReleaseTimeout = 5 * time.Minute

// NoticeTime is what helm-controller gets to see a suspension. Where it does not run, a restore must not wait for it.
const NoticeTime = 10 * time.Second

// BusyRelease tells that helm-controller may be in the middle of an action, which a suspension does not stop. It works on one generation of a release after the other,
// and observes a suspended one, too: from then on nothing is under way, whatever its conditions say. Until then they count, but for one that is older than
// any action may be, which was left behind. What an action that nobody knows of would create, the fence holds.
func BusyRelease(hr *fluxv2.HelmRelease, suspendedAt, now time.Time) bool {
	if hr.Spec.Suspend && hr.Status.ObservedGeneration >= hr.Generation {
		return false
	}
	if hr.Spec.Suspend && now.Before(suspendedAt.Add(NoticeTime)) {
		return true
	}
	c := meta.FindStatusCondition(hr.Status.Conditions, fluxv2.ConditionReconciling)
	return c != nil && c.Status == metav1.ConditionTrue && c.Reason == "Progressing" && now.Sub(c.LastTransitionTime.Time) < releaseTimeout(hr)+time.Minute
}

// appliedByFlux tells that helm-controller applied the cluster server-side. Where spec.upgrade.serverSideApply is not set, it goes on as it began.
func appliedByFlux(cluster *unstructured.Unstructured) bool {
	if cluster == nil {
		return false
	}
	return slices.ContainsFunc(cluster.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == fluxFieldManager && e.Operation == metav1.ManagedFieldsOperationApply && e.Subresource == ""
	})
}

// fluxFieldManager is the name under which helm-controller applies.
const fluxFieldManager = "helm-controller"

// UnsafeRelease tells why a release could delete or replace the restored cluster as soon as it is resumed. With server-side apply, force only settles
// conflicts between field managers; without it, objects are replaced.
func UnsafeRelease(hr *fluxv2.HelmRelease, applied bool) string {
	if why := unsafeInstall(hr); why != "" {
		return why
	}
	up := hr.Spec.Upgrade
	if up == nil {
		return ""
	}
	replaces := func(force bool, serverSideApply string) bool {
		return force && serverSideApply != "enabled" && (serverSideApply == "disabled" || !applied)
	}
	if replaces(up.Force, up.ServerSideApply) {
		return "spec.upgrade.force replaces what it cannot patch, and spec.bootstrap of a restored cluster cannot be patched away: " +
			"remove it, or set spec.upgrade.serverSideApply to enabled"
	}
	if up.Strategy != nil && up.Strategy.Name == fluxv2.StrategyRetryOnFailure {
		return ""
	}
	m, back := up.Remediation, hr.Spec.Rollback
	switch {
	case m == nil || (m.Retries == 0 && (m.RemediateLastFailure == nil || !*m.RemediateLastFailure)):
	case m.Strategy == fluxv2.RemediationUninstall:
		return "spec.upgrade.remediation uninstalls after a failed upgrade, and would take the restored cluster along: " +
			"set spec.upgrade.strategy.name to RetryOnFailure, or remove the remediation"
	case back != nil && replaces(back.Force, back.ServerSideApply):
		return "spec.rollback.force replaces what it cannot patch after a failed upgrade, and would take the restored cluster along: " +
			"remove it, or set spec.rollback.serverSideApply to enabled"
	}
	return ""
}

// unsafeInstall tells why a release that was never deployed could take the restored cluster along: Flux still counts its next action as the first one, and
// uninstalls after that fails.
func unsafeInstall(hr *fluxv2.HelmRelease) string {
	in := hr.Spec.Install
	if in == nil || in.Remediation == nil || (in.Strategy != nil && in.Strategy.Name == fluxv2.StrategyRetryOnFailure) || deployedOnce(hr) {
		return ""
	}
	if last := in.Remediation.RemediateLastFailure; in.Remediation.Retries == 0 && (last == nil || !*last) {
		return ""
	}
	return "its first installation has not succeeded, and spec.install.remediation uninstalls after one that fails, and would take the restored cluster along: " +
		"set spec.install.strategy.name to RetryOnFailure, or remove the remediation"
}

func deployedOnce(hr *fluxv2.HelmRelease) bool {
	return slices.ContainsFunc(hr.Status.History, func(s fluxv2.Snapshot) bool { return s.Status == "deployed" || s.Status == "superseded" })
}
