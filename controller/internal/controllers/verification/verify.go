package verification

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// workerRetry is the shortest pause before a test restore is repeated if it lost its worker, or got none.
const workerRetry = 10 * time.Minute

func (rc *reconcileContext) verify(ctx context.Context) error {
	const withTestRestore = false
	return rc.runVerification(ctx, withTestRestore)
}

func (rc *reconcileContext) testRestore(ctx context.Context) error {
	const withTestRestore = true
	return rc.runVerification(ctx, withTestRestore)
}

// runVerification reads the snapshot, optionally runs a test restore, and schedules the next verification.
func (rc *reconcileContext) runVerification(ctx context.Context, withTestRestore bool) error {
	if err := rc.recheckMissingObject(ctx); err != nil {
		return err
	}

	outcome, began, err := rc.attemptVerification(ctx, withTestRestore)
	if snapshotinfo.IsDamage(cmp.Or(err, outcome.TestRestoreErr)) {
		// Damage counts only if a second read confirms it, because a download can be corrupted in transit.
		outcome, began, err = rc.attemptVerification(ctx, withTestRestore)
	}
	if err != nil {
		return err
	}
	if err := checkRevision(rc.backup, outcome.Facts); err != nil {
		return err
	}
	rc.markVerified(outcome, began)

	// The snapshot is intact, so an error from here on concerns only the condition Restorable.
	rc.condition = backupsv1alpha1.ConditionRestorable
	lackedWorker := fault.ReasonOf(outcome.TestRestoreErr, "") == backupsv1alpha1.ReasonWorkerUnavailable
	if withTestRestore {
		rc.setTestRestorePending(rc.requested && lackedWorker)
		rc.testRestoredAt = began
		if snapshotinfo.IsDamage(outcome.TestRestoreErr) {
			return outcome.TestRestoreErr
		}
		rc.recordTestRestore(outcome, began)
	}

	next := rc.nextVerification(began, withTestRestore)
	retryAt := rc.Now().Add(rc.workerBackoff())
	retryComesFirst := next.IsZero() || retryAt.Before(next)
	if lackedWorker && retryComesFirst {
		next = retryAt
	}
	rc.schedule(next)
	return nil
}

// checkRevision fails a snapshot that has less than etcd had when the snapshot was requested. That happens if the
// operator's Job is retried after the volume was emptied. The Backup then has the lineage of data that it lacks.
//
// A Backup that has passed a verification is not checked again. Its snapshot cannot have changed, and retention may
// have deleted other Backups in its favor.
func checkRevision(backup *backupsv1alpha1.Backup, facts database.Facts) error {
	_, passedBefore := backup.Annotations[backupsv1alpha1.AnnotationDataBytes]
	// The result is 0 if the Backup records no revision.
	recorded, _ := strconv.ParseInt(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	if passedBefore || revisionOf(facts) >= recorded {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonDataMismatch,
		"the snapshot is at revision %d, but etcd was at revision %d before it was taken. "+
			"The member had lost data, or was lagging. Use another Backup", revisionOf(facts), recorded)
}

// revisionOf returns the revision of a snapshot. If the last changes were deletions, a compaction can remove them from
// the history. The compacted revision is then higher than that of any entry.
func revisionOf(facts database.Facts) int64 { return max(facts.Revision, facts.CompactedRevision) }

// setTestRestorePending saves whether a request still needs its test restore. The request needs an annotation of its
// own, because the time of the retry replaces it in the annotation next-proof.
func (rc *reconcileContext) setTestRestorePending(pending bool) {
	value := ""
	if pending {
		value = "true"
	}
	rc.annotations[backupsv1alpha1.AnnotationTestRestorePending] = value
}

// workerBackoff returns the pause before a test restore without a worker is repeated. Each attempt downloads the
// snapshot, so the pause is as long as the problem has lasted, which doubles it each time.
func (rc *reconcileContext) workerBackoff() time.Duration {
	previous := meta.FindStatusCondition(rc.backup.Status.Conditions, backupsv1alpha1.ConditionRestorable)
	if previous == nil || previous.Reason != backupsv1alpha1.ReasonWorkerUnavailable {
		return workerRetry
	}
	return max(workerRetry, rc.Now().Sub(previous.LastTransitionTime.Time))
}

// recheckMissingObject looks for the object if an earlier check did not find it, so that no worker is started for
// nothing. If the object was already missing at the first check, the manifest and the sealed keys are written now.
func (rc *reconcileContext) recheckMissingObject(ctx context.Context) error {
	conditions := rc.backup.Status.Conditions
	if !meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionStored) {
		return nil
	}

	keysSealed := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionKeysSealed)
	manifestWasHandled := keysSealed != nil && keysSealed.Reason != backupsv1alpha1.ReasonSealingFailed
	if manifestWasHandled {
		return rc.lookForObject(ctx, rc.Objects, rc.backup.Namespace, rc.source)
	}
	return rc.checkObjectAndManifest(ctx)
}

// markVerified records that the snapshot is intact, and what the verification has learned about it.
func (rc *reconcileContext) markVerified(outcome verifier.Outcome, began time.Time) {
	facts := outcome.Facts
	message := fmt.Sprintf(
		"verified at %s: the sha256, etcd's own hash and all pages are intact; etcd %s, revision %d, %s",
		text.Time(began), facts.Minor(), facts.Revision, text.Count(facts.Keys.Keys, "key"))
	rc.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue,
		backupsv1alpha1.ReasonSnapshotStored, storedMessage)
	rc.setCondition(backupsv1alpha1.ConditionVerified, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, message)
	metrics.BackupVerifications.WithLabelValues(backupsv1alpha1.VerificationVerified).Inc()

	rc.level = backupsv1alpha1.VerificationVerified
	rc.annotations[backupsv1alpha1.AnnotationDataBytes] = snapshotinfo.DataSizesAnnotation(facts)
	if awaitsRevision(rc.backup) {
		base := changelogstate.Base{Revision: revisionOf(facts), Digest: outcome.Digest}
		rc.annotations[backupsv1alpha1.AnnotationChangeLog] = base.Annotation()
	}
}

// recordTestRestore records a test restore that has passed, or that could not be run.
func (rc *reconcileContext) recordTestRestore(outcome verifier.Outcome, began time.Time) {
	if err := outcome.TestRestoreErr; err != nil {
		reason := fault.ReasonOf(err, backupsv1alpha1.ReasonRetrying)
		rc.setCondition(backupsv1alpha1.ConditionRestorable, metav1.ConditionUnknown, reason, err.Error())
		metrics.BackupVerifications.WithLabelValues(metrics.Blocked).Inc()
		return
	}

	result := outcome.TestRestore
	message := fmt.Sprintf("etcd %s started from the snapshot at %s and has %s at revision %d, hash %d",
		result.Version, text.Time(began), text.Count(result.Keys, "key"), result.Revision, result.Hash)
	rc.setCondition(backupsv1alpha1.ConditionRestorable, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, message)
	metrics.BackupVerifications.WithLabelValues(backupsv1alpha1.VerificationRestorable).Inc()
	rc.level = backupsv1alpha1.VerificationRestorable
}

// nextVerification returns when the Backup is verified again. For the newest Backup, that may be earlier because a test
// restore is due. The zero time means never.
func (rc *reconcileContext) nextVerification(now time.Time, testRestored bool) time.Time {
	var next time.Time
	if rc.policy.VerifyEvery > 0 {
		next = now.Add(rc.policy.VerifyEvery)
	}
	getsTestRestores := rc.policy.TestRestores() && rc.newest
	if !getsTestRestores {
		return next
	}

	// TestRestoreEvery is the interval between test restores. A sibling is another Backup of the same application.
	nextTestRestore := now.Add(rc.policy.TestRestoreEvery)
	coveredBySibling := !testRestored && rc.testRestoreDue.After(now)
	if coveredBySibling {
		nextTestRestore = rc.testRestoreDue
	}
	if next.IsZero() || nextTestRestore.Before(next) {
		return nextTestRestore
	}
	return next
}
