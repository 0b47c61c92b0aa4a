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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// onActionError fails the Backup if it is damaged, and otherwise leaves its phase unchanged. In both cases it is checked again.
func onActionError(s Observed, p *reconcileContext, d Decision, err error) (Decision, bool) {
	next := p.decideAfterError(s, err)
	next.Rule = d.Rule
	return next, true
}

func (p *reconcileContext) decideAfterError(s Observed, err error) Decision {
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonRetrying)
	if verifier.IsDamage(err) && !errors.As(err, new(*manifestError)) {
		p.level = backupsv1alpha1.ProofFailed
		p.failConditions(reason, err)
		p.schedule(s.Now.Add(p.recheckAfter(s.Now, reason)))
		return decide.Fail(reason, "%v", err).WithAction(action{Name: "Retake", Do: (*reconcileContext).retake})
	}
	if fault.ClassOf(err) == fault.Conflict || errors.Is(err, context.Canceled) {
		return retryAfter(cacheLag)
	}
	metrics.BackupVerifications.WithLabelValues(metrics.Blocked).Inc()
	if s.Level == backupsv1alpha1.ProofFailed { // keep the reason of the failure
		return retryAfter(s.retryInterval())
	}
	retry := s.retryInterval()
	if status.Find(p.backup.Status.Conditions, p.condition).Status != metav1.ConditionUnknown {
		retry = min(retry, secondAttempt) // before the assessment counts the failure
	}
	p.setCondition(p.condition, metav1.ConditionUnknown, reason, err.Error())
	return staysReady().Requeue(retry)
}

// lastRecheckInGrace is shortly before retention may delete a failed Backup, which is a day after the failure. A store that has lost its
// objects for some hours has then not cost a weekly or monthly Backup.
const lastRecheckInGrace = 23 * time.Hour

// recheckAfter returns the pause before a failed Backup is checked again. It grows with the time since the failure. Looking for a
// missing object costs one request, while any other check downloads the snapshot, so those pauses are longer.
func (p *reconcileContext) recheckAfter(now time.Time, reason string) time.Duration {
	var failedFor time.Duration
	if ready := meta.FindStatusCondition(p.backup.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil && p.failed() {
		failedFor = min(now.Sub(ready.LastTransitionTime.Time), longestRecheck)
	}
	if reason == backupsv1alpha1.ReasonObjectNotFound {
		pause := min(failedFor, 24*time.Hour)
		if failedFor < lastRecheckInGrace {
			pause = min(pause, lastRecheckInGrace-failedFor)
		}
		return max(pause, minRetry)
	}
	return min(max(4*failedFor, 5*time.Minute), longestRecheck)
}

// failConditions sets the current condition to False, and also the existing conditions that depend on it.
func (p *reconcileContext) failConditions(reason string, err error) {
	ended := reason == backupsv1alpha1.ReasonObjectNotFound
	for _, condition := range []string{
		backupsv1alpha1.ConditionStored, backupsv1alpha1.ConditionVerified, backupsv1alpha1.ConditionRestorable,
	} {
		ended = ended || condition == p.condition
		if ended && (condition == p.condition || meta.FindStatusCondition(p.backup.Status.Conditions, condition) != nil) {
			p.setCondition(condition, metav1.ConditionFalse, reason, err.Error())
		}
	}
}

// statusMessage returns the message of the Ready condition.
func statusMessage(_ Observed, p *reconcileContext, d Decision) string {
	if a := p.backup.Status.Artifact; d.Verb == statemachine.Succeed && a != nil {
		return backupstrategy.StoredAs(*a)
	}
	return d.Message
}

// updateStatus writes the conditions, the label, the annotations and the phase.
func updateStatus(b *backupsv1alpha1.Backup, _ Observed, p *reconcileContext, d Decision, c status.Conditions) {
	for _, f := range p.updates {
		c.Set(f.Type, f.Status, f.Reason, "%s", f.Message)
	}
	if p.level != "" {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelProof, p.level)
	}
	if b.Annotations[backupsv1alpha1.AnnotationNextProof] != p.nextProof { // a request that arrived during the verification
		delete(p.annotations, backupsv1alpha1.AnnotationNextProof)
	}
	for name, value := range p.annotations {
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

// recordFailure emits the event and counts the metric when a Backup first fails.
func (r *Reconciler) recordFailure(_, after *backupsv1alpha1.Backup, p *reconcileContext, d Decision, changed bool) {
	if changed && d.Verb == statemachine.Fail && !p.failed() {
		metrics.BackupVerifications.WithLabelValues(metrics.Failed).Inc()
		r.Events.Eventf(after, nil, corev1.EventTypeWarning, d.Reason, "Verify", "%s",
			statemachine.EventNote("Verification failed and will be repeated: "+d.Message))
	}
}
