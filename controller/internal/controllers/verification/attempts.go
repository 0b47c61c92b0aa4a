package verification

import (
	"context"
	"fmt"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// cleanupTimeout bounds the removal of the attempt counter, which also runs while the controller shuts down.
const cleanupTimeout = 5 * time.Second

// interruptions returns how many verifications of a Backup were started and did not end.
func interruptions(b *backupsv1alpha1.Backup) int {
	n, _ := strconv.Atoi(b.Annotations[backupsv1alpha1.AnnotationVerificationAttempts])
	return max(n, 0)
}

// recordAttempt counts an attempt before it starts, so that the next leader knows if this one is killed during it.
func (p *reconcileContext) recordAttempt(ctx context.Context) error {
	after := p.backup.DeepCopy()
	metav1.SetMetaDataAnnotation(&after.ObjectMeta, backupsv1alpha1.AnnotationVerificationAttempts, strconv.Itoa(p.interrupted+1))
	return p.saveAttempts(ctx, after)
}

// clearAttempts removes the counter after an attempt has ended, with any result.
func (p *reconcileContext) clearAttempts(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	after := p.backup.DeepCopy()
	delete(after.Annotations, backupsv1alpha1.AnnotationVerificationAttempts)
	err := p.saveAttempts(ctx, after)
	if apierrors.IsConflict(err) {
		// The Backup was edited meanwhile, so the result is discarded. That must not count as an interruption.
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}}}`, backupsv1alpha1.AnnotationVerificationAttempts)
		err = p.Patch(ctx, after, client.RawPatch(types.MergePatchType, patch))
	}
	return client.IgnoreNotFound(err)
}

func (p *reconcileContext) saveAttempts(ctx context.Context, after *backupsv1alpha1.Backup) error {
	if err := p.Patch(ctx, after, client.MergeFromWithOptions(p.backup, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("record the verification attempt of Backup %q: %w", after.Name, err)
	}
	p.backup.ResourceVersion, p.backup.Annotations = after.ResourceVersion, after.Annotations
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
