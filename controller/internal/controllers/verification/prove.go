package verification

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func (p *reconcileContext) verify(ctx context.Context) error { return p.prove(ctx, false) }

func (p *reconcileContext) drill(ctx context.Context) error { return p.prove(ctx, true) }

// prove reads the whole object, and starts it where that is wanted. Damage is believed only when it is met twice: bytes may change on their way, and a good Backup must not be given up for that.
func (p *reconcileContext) prove(ctx context.Context, start bool) error {
	began := p.Now()
	if err := p.catchUp(ctx); err != nil {
		return err
	}
	if err := p.recordAttempt(ctx); err != nil {
		return err
	}
	facts, result, refused, err := p.read(ctx, start)
	if damaged(err) || damaged(refused) {
		facts, result, refused, err = p.read(ctx, start)
	}
	if err := cmp.Or(p.clearAttempts(ctx), err); err != nil {
		return err
	}
	p.note(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, backupsv1alpha1.ReasonSnapshotStored, "the object is there with the recorded size")
	p.note(backupsv1alpha1.ConditionVerified, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, fmt.Sprintf(
		"read whole at %s: sha256, etcd's own hash and every page are right; etcd %s, revision %d, %s",
		stamp(began), facts.Minor(), facts.Revision, text.Count(facts.Keys.Keys, "key")))
	metrics.BackupProofs.WithLabelValues(backupsv1alpha1.ProofVerified).Inc()
	p.proof = backupsv1alpha1.ProofVerified
	p.stage = backupsv1alpha1.ConditionRestorable
	switch {
	case !start:
	case damaged(refused):
		return refused
	case refused != nil:
		p.note(p.stage, metav1.ConditionUnknown, fault.ReasonOf(refused, backupsv1alpha1.ReasonRetrying), refused.Error())
		metrics.BackupProofs.WithLabelValues(metrics.Hindered).Inc()
	default:
		p.note(p.stage, metav1.ConditionTrue, backupsv1alpha1.ReasonSucceeded, fmt.Sprintf(
			"etcd %s was started from it at %s, and has %s at revision %d, hash %d",
			result.Version, stamp(began), text.Count(result.Keys, "key"), result.Revision, result.Hash))
		metrics.BackupProofs.WithLabelValues(backupsv1alpha1.ProofRestorable).Inc()
		p.proof = backupsv1alpha1.ProofRestorable
	}
	p.plan(p.after(began, start))
	return nil
}

// catchUp repeats the first step for a Backup whose object was missing then, so that it gets its manifest and sealed keys.
func (p *reconcileContext) catchUp(ctx context.Context) error {
	conditions := p.backup.Status.Conditions
	keys := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionKeysSealed)
	described := keys != nil && keys.Reason != backupsv1alpha1.ReasonSealingFailed
	if described || !meta.IsStatusConditionFalse(conditions, backupsv1alpha1.ConditionStored) {
		return nil
	}
	return p.confirm(ctx)
}

func stamp(at time.Time) string { return at.UTC().Format(time.RFC3339) }

// read tells apart what the object is and what an etcd made of it.
func (p *reconcileContext) read(ctx context.Context, start bool) (facts artifact.Facts, result verifier.Result, refused, err error) { //nolint:revive // two errors, of which the last is of the whole
	var boot verifier.Boot
	if start {
		boot = func(ctx context.Context, w *artifact.Workspace, file artifact.File, facts artifact.Facts) error {
			test := p.Drill
			test.Memory >>= p.interrupted // the previous attempt may have run the container out of memory
			result, refused = test.Run(ctx, w, file, facts)
			return ctx.Err() // a restore wants the room: then nothing is known
		}
	}
	facts, err = p.Proofs.Verify(ctx, p.backup.Namespace, p.source, boot)
	return facts, result, refused, err
}

// after is when the Backup has its next turn: when it is to be verified again, or when the newest of its application is to be started again. Zero is never.
func (p *reconcileContext) after(now time.Time, started bool) time.Time {
	var next time.Time
	if p.policy.VerifyEvery > 0 {
		next = now.Add(p.policy.VerifyEvery)
	}
	if p.policy.Wants(backupsv1alpha1.ProofRestorable) && p.policy.DrillEvery > 0 && p.newest {
		again := now.Add(p.policy.DrillEvery)
		if !started && p.drilled.After(now) {
			again = p.drilled
		}
		if next.IsZero() || again.Before(next) {
			next = again
		}
	}
	return next
}
