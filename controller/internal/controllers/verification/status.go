package verification

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// onActionError fails the Backup if the error shows damage, and may then request a new backup. After any other error,
// the phase stays unchanged. In both cases the Backup is checked again.
func onActionError(s Observed, rc *reconcileContext, d Decision, err error) (Decision, bool) {
	next := rc.decideAfterError(s, err)
	next.Rule = d.Rule
	return next, true
}

func (rc *reconcileContext) decideAfterError(s Observed, err error) Decision {
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonRetrying)

	onlyManifest := errors.As(err, new(*manifestError))
	if snapshotinfo.IsDamage(err) && !onlyManifest {
		rc.level = backupsv1alpha1.VerificationFailed
		rc.failConditions(reason, err)
		rc.schedule(s.Now.Add(rc.recheckAfter(s.Now, reason)))
		return decide.Fail(reason, "%v", err).WithAction(action{Name: "Retake", Do: (*reconcileContext).retake})
	}

	if fault.ClassOf(err) == fault.Conflict || errors.Is(err, context.Canceled) {
		return retryAfter(cacheLag)
	}

	// Something other than the snapshot has blocked the check, such as the object store or a worker.
	metrics.BackupVerifications.WithLabelValues(metrics.Blocked).Inc()
	retry := s.retryInterval()
	if s.failed() {
		// The status keeps the reason for which the Backup failed.
		return retryAfter(retry)
	}
	blockedBefore := status.Find(rc.backup.Status.Conditions, rc.condition).Status == metav1.ConditionUnknown
	if !blockedBefore {
		// The first retry comes soon, before the assessment counts the failure as a problem.
		retry = min(retry, firstRetryPause)
	}
	rc.setCondition(rc.condition, metav1.ConditionUnknown, reason, err.Error())
	return staysReady().Requeue(retry)
}

const (
	// lastRecheckInGrace is the time from a failure to the last check before retention may delete the failed Backup,
	// which is after a day. If a store loses its objects only for some hours, this check saves a weekly or monthly
	// Backup.
	lastRecheckInGrace = 23 * time.Hour
	// longestMissingRecheck is the longest interval between two checks of a Backup whose object is missing.
	longestMissingRecheck = 24 * time.Hour
	// After any other damage, the pause is damageRecheckFactor times the time since the failure, and at least
	// shortestDamageRecheck.
	damageRecheckFactor   = 4
	shortestDamageRecheck = 5 * time.Minute
)

// recheckAfter returns the pause before a failed Backup is checked again. The pause grows with the time since the
// failure. It is shorter for a missing object, because looking for an object costs one request, while any other check
// downloads the snapshot.
func (rc *reconcileContext) recheckAfter(now time.Time, reason string) time.Duration {
	failedFor := rc.timeSinceFailure(now)
	if reason != backupsv1alpha1.ReasonObjectNotFound {
		pause := max(damageRecheckFactor*failedFor, shortestDamageRecheck)
		return min(pause, longestRecheck)
	}

	pause := min(failedFor, longestMissingRecheck)
	if failedFor < lastRecheckInGrace {
		pause = min(pause, lastRecheckInGrace-failedFor)
	}
	return max(pause, minRetry)
}

// timeSinceFailure returns how long the Backup has been failed, up to longestRecheck. It is 0 for a new failure.
func (rc *reconcileContext) timeSinceFailure(now time.Time) time.Duration {
	ready := meta.FindStatusCondition(rc.backup.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || !rc.alreadyFailed() {
		return 0
	}
	return min(now.Sub(ready.LastTransitionTime.Time), longestRecheck)
}

// failConditions sets the condition that is being checked to False. Each level builds on the level before it, so the
// conditions of the higher levels become False too, if the Backup has them. A missing object affects all levels.
func (rc *reconcileContext) failConditions(reason string, err error) {
	lowestFirst := []string{
		backupsv1alpha1.ConditionStored,
		backupsv1alpha1.ConditionVerified,
		backupsv1alpha1.ConditionRestorable,
	}

	affected := reason == backupsv1alpha1.ReasonObjectNotFound
	for _, condition := range lowestFirst {
		if condition == rc.condition {
			affected = true
			rc.setCondition(condition, metav1.ConditionFalse, reason, err.Error())
			continue
		}
		exists := meta.FindStatusCondition(rc.backup.Status.Conditions, condition) != nil
		if affected && exists {
			rc.setCondition(condition, metav1.ConditionFalse, reason, err.Error())
		}
	}
}

// statusMessage returns the message of the Ready condition.
func statusMessage(_ Observed, rc *reconcileContext, d Decision) string {
	artifact := rc.backup.Status.Artifact
	if d.Verb == statemachine.Succeed && artifact != nil {
		return backupstrategy.StoredAs(*artifact)
	}
	return d.Message
}

// updateStatus writes the conditions, the label, the annotations and the phase.
func updateStatus(
	b *backupsv1alpha1.Backup, _ Observed, rc *reconcileContext, d Decision, conditions status.Conditions,
) {
	for _, update := range rc.conditionUpdates {
		// A result of a test restore has its own time, even if the one before it had the same result.
		isResult := update.Type == backupsv1alpha1.ConditionRestorable && update.Status != metav1.ConditionUnknown
		if isResult && !rc.testRestoredAt.IsZero() {
			conditions.SetAt(rc.testRestoredAt, update.Type, update.Status, update.Reason, update.Message)
		} else {
			conditions.Set(update.Type, update.Status, update.Reason, "%s", update.Message)
		}
	}
	if rc.level != "" {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelVerification, rc.level)
	}

	// A user's request that arrived during the verification must not be overwritten.
	requestedMeanwhile := b.Annotations[backupsv1alpha1.AnnotationNextVerification] != rc.observedNextVerification
	if requestedMeanwhile {
		delete(rc.annotations, backupsv1alpha1.AnnotationNextVerification)
	}
	for name, value := range rc.annotations {
		if value == "" {
			delete(b.Annotations, name)
		} else {
			metav1.SetMetaDataAnnotation(&b.ObjectMeta, name, value)
		}
	}

	b.Status.Phase = backupsv1alpha1.BackupReady
	if d.Verb == statemachine.Fail {
		b.Status.Phase = backupsv1alpha1.BackupFailed
	}
}

// reportFirstFailure emits an event and counts the failure when a Backup fails. A failed recheck is not reported again.
func (r *Reconciler) reportFirstFailure(
	_, after *backupsv1alpha1.Backup, rc *reconcileContext, d Decision, changed bool,
) {
	failureWasSaved := changed && d.Verb == statemachine.Fail
	if !failureWasSaved || rc.alreadyFailed() {
		return
	}
	metrics.BackupVerifications.WithLabelValues(metrics.Failed).Inc()
	r.Events.Eventf(after, nil, corev1.EventTypeWarning, d.Reason, "Verify", "%s",
		statemachine.EventNote("Verification failed and will be repeated: "+d.Message))
}
