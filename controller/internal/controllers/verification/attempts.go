package verification

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// cleanupTimeout bounds the removal of the attempt counter, which also runs while the controller shuts down.
const cleanupTimeout = 5 * time.Second

// removeCounter is the JSON value that removes the attempt counter in a merge patch.
const removeCounter = "null"

// interruptions returns how many verifications of a Backup were started and did not end.
func interruptions(b *backupsv1alpha1.Backup) int {
	n, _ := strconv.Atoi(b.Annotations[backupsv1alpha1.AnnotationVerificationAttempts])
	return max(n, 0)
}

// attemptVerification verifies the snapshot once. began is the time at which the attempt got its worker.
//
// When the attempt gets its worker, it sets a counter in an annotation of the Backup. Any result removes the counter
// again. So if the next leader finds the counter, it knows that the controller was killed during the attempt.
func (rc *reconcileContext) attemptVerification(
	ctx context.Context, withTestRestore bool,
) (outcome verifier.Outcome, began time.Time, err error) {
	task := verifier.Task{
		Interruptions: rc.interrupted,
		WithDigest:    awaitsRevision(rc.backup),
		Started: func(ctx context.Context, interruptions int) error {
			began = rc.Now()
			return rc.patchAttemptCounter(ctx, strconv.Quote(strconv.Itoa(interruptions)))
		},
	}
	outcome, err = rc.Verifier.VerifyInBackground(ctx, rc.backup.Namespace, rc.source, withTestRestore, task)
	if began.IsZero() {
		// The attempt got no worker, so it has set no counter.
		return outcome, began, err
	}

	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	cleanupErr := rc.patchAttemptCounter(cleanupCtx, removeCounter)
	return outcome, began, cmp.Or(cleanupErr, err)
}

// patchAttemptCounter sets the counter to a JSON value, or removes it. It also refreshes rc.backup, because mirrors,
// change logs and users may edit a Backup during its verification. It returns a conflict only if such an edit may
// change the result.
func (rc *reconcileContext) patchAttemptCounter(ctx context.Context, jsonValue string) error {
	old := rc.backup
	current := &backupsv1alpha1.Backup{Namespace: old.Namespace, Name: old.Name}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`,
		backupsv1alpha1.AnnotationVerificationAttempts, jsonValue)
	// If the Backup is gone, current has no UID, and the check below reports the conflict.
	if err := rc.Patch(ctx, current, client.RawPatch(types.MergePatchType, patch)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("record the verification attempt of Backup %q: %w", old.Name, err)
	}
	if !resultStillApplies(old, current) {
		return fault.Conflictf(backupsv1alpha1.ReasonRetrying,
			"Backup %q was changed or deleted during its verification", old.Name)
	}

	// The conditions must not report the generation, because each write of the status increments it.
	current.Generation = 0
	*rc.backup = *current
	return nil
}

// resultStillApplies reports whether a verification that began on the old Backup is valid for the current Backup.
func resultStillApplies(old, current *backupsv1alpha1.Backup) bool {
	gone := current.UID != old.UID || deleting(current)
	if gone {
		return false
	}
	// A deletion that was stopped makes a new request, because it may have deleted the object after this read.
	const request = backupsv1alpha1.AnnotationNextVerification
	if levelOf(current) == backupsv1alpha1.VerificationDeletionBegun && current.Annotations[request] != old.Annotations[request] {
		return false
	}
	sameVerdict := current.Status.Phase == old.Status.Phase && levelOf(current) == levelOf(old)
	sameSnapshot := equality.Semantic.DeepEqual(current.Spec, old.Spec) &&
		equality.Semantic.DeepEqual(current.Status.Artifact, old.Status.Artifact)
	return sameVerdict && sameSnapshot
}

// abandon stops verifying a Backup, because its verification may be what kills the controller. A user can request a new
// verification. A Backup that has already failed is checked again after longestRecheck.
func (rc *reconcileContext) abandon(context.Context) error {
	// The counter is removed in the same patch that saves the result.
	rc.annotations[backupsv1alpha1.AnnotationVerificationAttempts] = ""
	if rc.alreadyFailed() {
		rc.schedule(rc.Now().Add(longestRecheck))
		return nil
	}

	message := fmt.Sprintf(
		"the controller was killed %d times while it verified this Backup, and has stopped trying. "+
			"The Backup is unchanged. "+
			"If the controller ran out of memory, raise resources.limits.memory of its chart. "+
			"Then annotate the Backup with %s=now",
		rc.interrupted, backupsv1alpha1.AnnotationNextVerification)
	rc.setCondition(rc.condition, metav1.ConditionUnknown, backupsv1alpha1.ReasonVerificationInterrupted, message)
	rc.schedule(never)
	return nil
}
