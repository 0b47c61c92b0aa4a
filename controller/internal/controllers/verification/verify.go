package verification

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/datasize"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// workerRetry follows a test restore that lost its worker.
const workerRetry = 10 * time.Minute

func (p *reconcileContext) verify(ctx context.Context) error { return p.runVerification(ctx, false) }

func (p *reconcileContext) testRestore(ctx context.Context) error {
	return p.runVerification(ctx, true)
}

// runVerification reads the snapshot and optionally runs a test restore. Damage counts only if a second read confirms it, because a
// download can be corrupted in transit.
func (p *reconcileContext) runVerification(ctx context.Context, withTestRestore bool) error {
	if err := p.catchUp(ctx); err != nil {
		return err
	}
	outcome, began, err := p.read(ctx, withTestRestore)
	if verifier.IsDamage(cmp.Or(err, outcome.TestRestoreErr)) {
		outcome, began, err = p.read(ctx, withTestRestore)
	}
	if err != nil {
		return err
	}
	facts, result, testErr := outcome.Facts, outcome.TestRestore, outcome.TestRestoreErr
	p.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, backupsv1alpha1.ReasonSnapshotStored, storedMessage)
	p.setCondition(backupsv1alpha1.ConditionVerified, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, fmt.Sprintf(
		"verified at %s: the sha256, etcd's own hash and all pages are intact; etcd %s, revision %d, %s",
		formatTime(began), facts.Minor(), facts.Revision, text.Count(facts.Keys.Keys, "key")))
	metrics.BackupVerifications.WithLabelValues(backupsv1alpha1.ProofVerified).Inc()
	p.level, p.annotations[backupsv1alpha1.AnnotationDataBytes] = backupsv1alpha1.ProofVerified, datasize.Annotation(facts)
	if awaitsRevision(p.backup) { // a compaction can remove the deletions at the end of the history
		p.annotations[backupsv1alpha1.AnnotationChangeLog] = logstate.Base{Revision: max(facts.Revision, facts.CompactedRevision)}.Annotation()
	}
	p.condition = backupsv1alpha1.ConditionRestorable
	switch {
	case !withTestRestore:
	case verifier.IsDamage(testErr):
		return testErr
	case testErr != nil:
		p.setCondition(p.condition, metav1.ConditionUnknown, fault.ReasonOf(testErr, backupsv1alpha1.ReasonRetrying), testErr.Error())
		metrics.BackupVerifications.WithLabelValues(metrics.Blocked).Inc()
	default:
		p.setCondition(p.condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, fmt.Sprintf(
			"etcd %s started from the snapshot at %s and has %s at revision %d, hash %d",
			result.Version, formatTime(began), text.Count(result.Keys, "key"), result.Revision, result.Hash))
		metrics.BackupVerifications.WithLabelValues(backupsv1alpha1.ProofRestorable).Inc()
		p.level = backupsv1alpha1.ProofRestorable
	}
	next := p.nextVerification(began, withTestRestore)
	if retry := p.Now().Add(workerRetry); fault.ReasonOf(testErr, "") == backupsv1alpha1.ReasonWorkerUnavailable && retry.Before(next) {
		next = retry
	}
	p.schedule(next)
	return nil
}

// catchUp looks for an object that was missing, so that no worker is started for nothing. If it was missing at the first check, it also
// writes the manifest and sealed keys.
func (p *reconcileContext) catchUp(ctx context.Context) error {
	conditions := p.backup.Status.Conditions
	keys := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionKeysSealed)
	described := keys != nil && keys.Reason != backupsv1alpha1.ReasonSealingFailed
	if !meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionStored) {
		return nil
	}
	if described {
		return p.head(ctx, p.backup.Namespace, p.source)
	}
	return p.checkObject(ctx)
}

func formatTime(at time.Time) string { return at.UTC().Format(time.RFC3339) }

// nextVerification returns when the Backup is verified again or, for the newest one, gets its next test restore. Zero means never.
func (p *reconcileContext) nextVerification(now time.Time, testRestored bool) time.Time {
	var next time.Time
	if p.policy.VerifyEvery > 0 {
		next = now.Add(p.policy.VerifyEvery)
	}
	if p.policy.Wants(backupsv1alpha1.ProofRestorable) && p.policy.DrillEvery > 0 && p.newest {
		again := now.Add(p.policy.DrillEvery)
		if !testRestored && p.testRestoreDue.After(now) {
			again = p.testRestoreDue
		}
		if next.IsZero() || again.Before(next) {
			next = again
		}
	}
	return next
}
