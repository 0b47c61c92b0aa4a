package verification

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// overcome tells damage from what only stands in the way. Damage fails the Backup, anything else leaves it as it was. Both are checked again.
func overcome(s Observed, p *reconcileContext, d Decision, err error) (Decision, bool) {
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonRetrying)
	if damaged(err) && !errors.As(err, new(*undescribed)) {
		p.proof = backupsv1alpha1.ProofFailed
		p.refute(reason, err)
		p.plan(s.Now.Add(p.recheckAfter(s.Now, reason)))
		return Decision{Rule: d.Rule, Verb: statemachine.Fail, Reason: reason, Message: err.Error(), Action: deed{Name: "TakeAgain", Do: (*reconcileContext).takeAgain}}, true
	}
	if p.turns.gaveWay(err) {
		return Decision{Rule: d.Rule, Verb: statemachine.Wait, SkipStatus: true, RequeueAfter: busyPause}, true
	}
	metrics.BackupProofs.WithLabelValues(metrics.Hindered).Inc()
	if s.Proof == backupsv1alpha1.ProofFailed { // nothing new is known of it
		return Decision{Rule: d.Rule, Verb: statemachine.Wait, SkipStatus: true, RequeueAfter: s.again()}, true
	}
	p.note(p.stage, metav1.ConditionUnknown, reason, err.Error())
	return Decision{Rule: d.Rule, Verb: statemachine.Succeed, Reason: backupsv1alpha1.ReasonSnapshotStored, RequeueAfter: s.again()}, true
}

// recheckAfter returns the pause before a failed Backup is checked again. It grows with the time since the failure. Looking for a
// missing object costs one request, while any other check downloads the snapshot, so those pauses are longer.
func (p *reconcileContext) recheckAfter(now time.Time, reason string) time.Duration {
	var failedFor time.Duration
	if ready := meta.FindStatusCondition(p.backup.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil && p.failed() {
		failedFor = min(now.Sub(ready.LastTransitionTime.Time), longestRecheck)
	}
	if reason == backupsv1alpha1.ReasonObjectNotFound {
		return min(max(failedFor, shortest), 24*time.Hour)
	}
	return min(max(4*failedFor, 5*time.Minute), longestRecheck)
}

// refute says of each condition that damage ends, that it does not hold. What rests on another does not outlast it.
func (p *reconcileContext) refute(reason string, err error) {
	ended := reason == backupsv1alpha1.ReasonObjectNotFound
	for _, condition := range []string{backupsv1alpha1.ConditionStored, backupsv1alpha1.ConditionVerified, backupsv1alpha1.ConditionRestorable} {
		ended = ended || condition == p.stage
		if ended && (condition == p.stage || meta.FindStatusCondition(p.backup.Status.Conditions, condition) != nil) {
			p.note(condition, metav1.ConditionFalse, reason, err.Error())
		}
	}
}

// statusMessage is what the Ready condition says.
func statusMessage(_ Observed, p *reconcileContext, d Decision) string {
	if a := p.backup.Status.Artifact; d.Verb == statemachine.Succeed && a != nil {
		return backupstrategy.StoredAs(*a)
	}
	return d.Message
}

// show writes the conditions, the label and the time of the next proof, and the phase.
func show(b *backupsv1alpha1.Backup, _ Observed, p *reconcileContext, d Decision, c status.Conditions) {
	for _, f := range p.found {
		c.Set(f.condition, f.status, f.reason, "%s", f.message)
	}
	if p.proof != "" {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelProof, p.proof)
	}
	if p.abandoned {
		delete(b.Annotations, backupsv1alpha1.AnnotationVerificationAttempts)
	}
	switch {
	case !p.planned:
	case p.next.IsZero():
		delete(b.Annotations, backupsv1alpha1.AnnotationNextProof)
	default:
		metav1.SetMetaDataAnnotation(&b.ObjectMeta, backupsv1alpha1.AnnotationNextProof, stamp(p.next))
	}
	b.Status.Phase = backupsv1alpha1.BackupReady
	if d.Verb == statemachine.Fail {
		b.Status.Phase = backupsv1alpha1.BackupFailed
	}
}

// tell makes the event of a Backup that is damaged.
func (r *Reconciler) tell(_, after *backupsv1alpha1.Backup, p *reconcileContext, d Decision, news bool) {
	if news && d.Verb == statemachine.Fail && !p.failed() {
		metrics.BackupProofs.WithLabelValues(metrics.Failed).Inc()
		r.Events.Eventf(after, nil, corev1.EventTypeWarning, d.Reason, "Verify", "%s", statemachine.Note("Verification failed and will be repeated: "+d.Message))
	}
}
