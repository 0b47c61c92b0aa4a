package changelogs

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// requestForEtcd maps any watched object to the application that it belongs to.
func requestForEtcd(_ context.Context, object client.Object) []reconcile.Request {
	var key client.ObjectKey
	switch o := object.(type) {
	case *backupsv1alpha1.Plan:
		key = applicationOf(o)
	case *corev1.ConfigMap:
		key = changelogstate.ApplicationOf(o)
	case *backupsv1alpha1.BackupJob:
		if o.Spec.PlanRef != nil { // Only the Backups of a Plan become bases.
			key = client.ObjectKey{Namespace: o.Namespace, Name: o.Spec.ApplicationRef.Name}
		}
	case *metav1.PartialObjectMetadata: // Only Backups are watched by their metadata.
		key = client.ObjectKey{Namespace: o.Namespace, Name: o.Labels[backupsv1alpha1.LabelApplication]}
	default: // An EtcdCluster has the name of its application.
		key = client.ObjectKeyFromObject(o)
	}

	if key.Name == "" {
		return nil
	}
	return []reconcile.Request{{NamespacedName: key}}
}

// etcdsWithPlans returns a request for each etcd that has a Plan in an object's namespace. For a cluster-scoped object,
// it considers all namespaces.
func (r *Reconciler) etcdsWithPlans(ctx context.Context, object client.Object) []reconcile.Request {
	var plans backupsv1alpha1.PlanList
	// The Plans are only read, so they need not be copied from the cache.
	if err := r.List(ctx, &plans, client.InNamespace(object.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil {
		log.FromContext(ctx).Error(err, "list Plans")
	}

	var requests []reconcile.Request
	for i := range plans.Items {
		requests = append(requests, requestForEtcd(ctx, &plans.Items[i])...)
	}
	return requests
}

// filterUpdates lets all creations and deletions through, and the updates that accept returns true for.
func filterUpdates(accept func(event.UpdateEvent) bool) builder.Predicates {
	return builder.WithPredicates(predicate.Funcs{UpdateFunc: accept})
}

// editedOrReplaced ignores the updates of an object that change neither its spec, nor its annotations, nor its UID.
func editedOrReplaced() builder.Predicates {
	replaced := func(e event.UpdateEvent) bool { return e.ObjectOld.GetUID() != e.ObjectNew.GetUID() }
	return builder.WithPredicates(predicate.Or(
		predicate.GenerationChangedPredicate{},
		predicate.AnnotationChangedPredicate{},
		predicate.Funcs{UpdateFunc: replaced},
	))
}

func backupJobHasEnded(_, job *backupsv1alpha1.BackupJob) bool {
	return job.Status.Phase.Terminal()
}

// restoreEnded reports whether a restore has just ended. A success counts too. The restore may have read the log from a
// mirror, so the primary store may still lack segments.
func restoreEnded(before, after *backupsv1alpha1.RestoreJob) bool {
	return !before.Status.Phase.Terminal() && after.Status.Phase.Terminal()
}

// logEndedOrPlansChanged reports whether a state has changed in a way that may leave something to sweep. A head that
// moves does not count.
func logEndedOrPlansChanged(e event.UpdateEvent) bool {
	before := decodeOrEmpty(e.ObjectOld)
	after := decodeOrEmpty(e.ObjectNew)
	logEnded := lastEndedLogID(before) != lastEndedLogID(after)
	plansChanged := len(before.Ledger.Plans) != len(after.Ledger.Plans)
	return logEnded || plansChanged
}

// decodeOrEmpty returns the state in a ConfigMap. An invalid state counts as empty here, and the reconciler reports the
// error.
func decodeOrEmpty(object client.Object) changelogstate.State {
	cm, _ := object.(*corev1.ConfigMap)
	state, _ := changelogstate.Decode(cm)
	return state
}

// lastEndedLogID returns the ID of the log that has ended last, or "".
func lastEndedLogID(state changelogstate.State) string {
	ended := state.Logs.Ended
	if len(ended) == 0 {
		return ""
	}
	return ended[len(ended)-1].ID()
}

// affectsAuditOrSweep reports whether a Backup has changed in a way that may make an audit or a sweep due. It ignores
// the audit's own count of attempts, or else an audit that cannot finish would trigger itself.
func affectsAuditOrSweep(e event.UpdateEvent) bool {
	before, _ := changelogstate.BaseOf(e.ObjectOld)
	after, _ := changelogstate.BaseOf(e.ObjectNew)
	if before.LogID != after.LogID || before.Audit != after.Audit {
		return true
	}

	_, wasCandidate := changelogstate.CandidateOf(e.ObjectOld)
	_, isCandidate := changelogstate.CandidateOf(e.ObjectNew)
	if wasCandidate != isCandidate {
		return true
	}

	const verification = backupsv1alpha1.LabelVerification
	return e.ObjectOld.GetLabels()[verification] != e.ObjectNew.GetLabels()[verification]
}

// affectsRetention reports whether a Backup has changed in a way that affects which bases changeLog.retention needs.
func affectsRetention(e event.UpdateEvent) bool {
	before, wasUsable := changelogstate.UsableBase(e.ObjectOld)
	after, isUsable := changelogstate.UsableBase(e.ObjectNew)
	if wasUsable != isUsable || hasExpiredLog(e.ObjectOld) != hasExpiredLog(e.ObjectNew) {
		return true
	}
	if before.LogID != after.LogID || before.Retained != after.Retained {
		return true
	}

	// A failed audit or a missing segment splits a window in two. That matters for the Backups of shared runs, which
	// are taken for child tenants: such a base is retained only if a window starts with it.
	involvesInterruption := changelogstate.Interrupted(before.Cause) || changelogstate.Interrupted(after.Cause)
	return before.Cause != after.Cause && involvesInterruption
}
