package verification

import (
	"context"
	"hash/fnv"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Observed is the state of one Backup that the rules decide on.
type Observed struct {
	Now          time.Time
	CreatedAt    time.Time
	EtcdStrategy bool   // the Etcd strategy created it
	Deleting     bool   // it is being deleted or marked for deletion
	Ready        bool   // its phase is Ready
	Level        string // the value of LabelProof
	AwaitsCopy   bool   // a mirror selects it, and has no copy yet
	// AwaitsRevision means that it may become the base of a change log, and its snapshot has not been read yet.
	AwaitsRevision bool
	// LocationProblem explains why the strategy does not lead to the object. It is nil if the object was located.
	LocationProblem *observed.Problem

	// Probed means that a periodic probe has found something that the Backup does not say yet.
	Probed bool

	// Dequeued means that this reconcile may download the snapshot. Only then are the following fields complete.
	Dequeued  bool
	Requested bool // a user requested the verification, or the Backup has failed
	// VerifyEnabled and TestRestoreEnabled come from the class. Sampled means that the Backup is in the share that is verified.
	VerifyEnabled, TestRestoreEnabled, Sampled bool
	// VerifyEvery is the interval between verifications. 0 means only once.
	VerifyEvery time.Duration
	// Newest means that no later Backup of the application is good. TestRestoreDue means that none had a recent test restore.
	Newest, TestRestoreDue bool
	// Interrupted counts the attempts in a row during which the controller was killed.
	Interrupted int
}

// retryInterval is short for a new Backup and long for an old one.
func (s Observed) retryInterval() time.Duration {
	return min(max(s.Now.Sub(s.CreatedAt)/4, minRetry), maxRetry)
}

func (s Observed) pending() bool { return s.Level == backupsv1alpha1.ProofPending }

// usable reports whether the Backup is complete enough to be verified. A failed one qualifies, because it may have been repaired.
func (s Observed) usable() bool { return s.Ready || s.Level == backupsv1alpha1.ProofFailed }

func (s Observed) needsTestRestore() bool {
	return s.TestRestoreEnabled && (s.Requested || s.Newest && s.TestRestoreDue)
}

func (s Observed) needsVerification() bool {
	unverified := s.Level == backupsv1alpha1.ProofStored
	return s.Requested || s.AwaitsRevision || s.AwaitsCopy && unverified || s.VerifyEnabled && s.Sampled && (unverified || s.VerifyEvery > 0)
}

// observeNew observes a Backup for its first check.
func (r *Reconciler) observeNew(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	return r.observe(ctx, b, b.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofPending)
}

func (r *Reconciler) observe(ctx context.Context, b *backupsv1alpha1.Backup, wanted bool) (Observed, *reconcileContext, error) {
	// The status is not a subresource, so each write increments the generation. Reporting it would cause another write.
	b.Generation = 0
	p := &reconcileContext{Reconciler: r, backup: b, condition: backupsv1alpha1.ConditionStored, annotations: map[string]string{}}
	p.nextProof = b.Annotations[backupsv1alpha1.AnnotationNextProof]
	s := Observed{
		Now: r.Now(), CreatedAt: b.CreationTimestamp.Time, EtcdStrategy: backupstrategy.HoldsSnapshot(b),
		Deleting: deleting(b), Ready: b.Status.Phase == backupsv1alpha1.BackupReady,
		Level: b.Labels[backupsv1alpha1.LabelProof], AwaitsCopy: awaitsCopy(b), AwaitsRevision: awaitsRevision(b),
	}
	if !s.EtcdStrategy || s.Deleting || !s.usable() || !wanted {
		return s, p, nil
	}
	p.policy, _ = proving.PolicyOf(proving.ParametersOf(b)) // the strategy's condition reports invalid parameters
	s.VerifyEnabled = p.policy.Wants(backupsv1alpha1.ProofVerified)
	s.TestRestoreEnabled = p.policy.Wants(backupsv1alpha1.ProofRestorable) && p.policy.DrillEvery > 0
	s.VerifyEvery = p.policy.VerifyEvery
	var err error
	s.LocationProblem, err = p.findSource(ctx)
	return s, p, err
}

// observeDequeued also observes what a download needs.
func (r *Reconciler) observeDequeued(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	s, p, err := r.observe(ctx, b, true)
	if err != nil {
		return s, p, err
	}
	all, err := r.entries(ctx, b.Namespace)
	if err != nil {
		return s, p, err
	}
	p.condition = backupsv1alpha1.ConditionVerified
	p.newest, p.testRestoreDue = compareWithSiblings(all, b.UID)
	p.interrupted = interruptions(b)
	s.Interrupted = p.interrupted
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(b.UID))
	text, wanted := b.Annotations[backupsv1alpha1.AnnotationNextProof]
	at, invalid := spelling.Clock{}.Time(text)
	s.Dequeued = (wanted || p.failed()) && !at.After(s.Now) // false if the cache is stale
	s.Requested, s.Sampled = invalid != nil || s.Level == backupsv1alpha1.ProofFailed, int(sum.Sum32()%100) < p.policy.Sample
	s.Newest, s.TestRestoreDue = p.newest, !p.testRestoreDue.After(s.Now)
	return s, p, nil //nolint:nilerr // an annotation that is not a time, such as "now", requests a verification
}

func deleting(b *backupsv1alpha1.Backup) bool {
	return !b.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(b)
}

func awaitsCopy(b *backupsv1alpha1.Backup) bool {
	return offsite.Waiting(b.Labels[mirrorv1alpha1.LabelMirror])
}

func awaitsRevision(b *backupsv1alpha1.Backup) bool {
	c, ok := logstate.CandidateOf(b)
	return ok && c.Revision == 0
}

// findSource locates the object through the strategy. A terminal error is returned as a Problem.
func (p *reconcileContext) findSource(ctx context.Context) (*observed.Problem, error) {
	source, err := p.Sources.Source(ctx, p.backup)
	if fault.ClassOf(err) == fault.Terminal {
		p.locationProblem = &observed.Problem{Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable), Message: err.Error()}
		return p.locationProblem, nil
	}
	p.source = source
	return nil, err
}
