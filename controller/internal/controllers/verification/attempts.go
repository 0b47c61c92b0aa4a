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

// interruptions returns how many verifications of a Backup were started and did not end.
func interruptions(b *backupsv1alpha1.Backup) int {
	n, _ := strconv.Atoi(b.Annotations[backupsv1alpha1.AnnotationVerificationAttempts])
	return max(n, 0)
}

// read verifies the snapshot once, and returns when that began. It counts the attempt as soon as it has a worker, so that the next leader
// knows if this one is killed during it. The counter is removed after any result.
func (p *reconcileContext) read(ctx context.Context, withTestRestore bool) (outcome verifier.Outcome, began time.Time, err error) {
	outcome, err = p.Verifier.VerifyInBackground(ctx, p.backup.Namespace, p.source, withTestRestore, verifier.Task{
		Interruptions: p.interrupted,
		Started: func(ctx context.Context, interruptions int) error {
			began = p.Now()
			return p.saveAttempts(ctx, strconv.Quote(strconv.Itoa(interruptions)))
		},
	})
	if began.IsZero() {
		return outcome, began, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return outcome, began, cmp.Or(p.saveAttempts(ctx, "null"), err)
}

// saveAttempts sets the counter to a JSON value, and continues with the Backup as it is now. Mirrors, change logs and users edit it while
// a verification waits or runs. Only an edit that may change the result is a conflict.
func (p *reconcileContext) saveAttempts(ctx context.Context, value string) error {
	old := p.backup
	current := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: old.Namespace, Name: old.Name}}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, backupsv1alpha1.AnnotationVerificationAttempts, value)
	if err := p.Patch(ctx, current, client.RawPatch(types.MergePatchType, patch)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("record the verification attempt of Backup %q: %w", old.Name, err)
	}
	if current.UID != old.UID || deleting(current) || current.Status.Phase != old.Status.Phase ||
		current.Labels[backupsv1alpha1.LabelProof] != old.Labels[backupsv1alpha1.LabelProof] ||
		!equality.Semantic.DeepEqual(current.Spec, old.Spec) || !equality.Semantic.DeepEqual(current.Status.Artifact, old.Status.Artifact) {
		return fault.Conflictf(backupsv1alpha1.ReasonRetrying, "Backup %q was changed or deleted during its verification", old.Name)
	}
	current.Generation = 0 // see observe
	*p.backup = *current
	return nil
}

// abandon stops verifying a Backup that may be what kills the controller. A user can request a new verification.
func (p *reconcileContext) abandon(context.Context) error {
	p.annotations[backupsv1alpha1.AnnotationVerificationAttempts] = "" // reset together with the result
	if p.failed() {
		p.schedule(p.Now().Add(longestRecheck))
		return nil
	}
	p.setCondition(p.condition, metav1.ConditionUnknown, backupsv1alpha1.ReasonVerificationInterrupted, fmt.Sprintf(
		"the controller was killed %d times while it verified this Backup, and has stopped trying. The Backup is unchanged. "+
			"If the controller ran out of memory, raise resources.limits.memory of its chart. Then annotate the Backup with %s=now",
		p.interrupted, backupsv1alpha1.AnnotationNextProof))
	p.schedule(time.Time{})
	return nil
}
