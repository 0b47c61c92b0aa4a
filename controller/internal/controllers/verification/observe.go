package verification

import (
	"context"
	"hash/fnv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Observed is the state of one Backup that the rules decide on.
type Observed struct {
	Now          time.Time
	CreatedAt    time.Time
	EtcdStrategy bool   // the Etcd strategy created the Backup
	Deleting     bool   // the Backup is being deleted or marked for deletion
	Ready        bool   // the Backup's phase is Ready
	Level        string // how far the Backup is verified; the value of LabelVerification
	AwaitsCopy   bool   // a mirror selects the Backup, and has no copy of it yet
	// AwaitsRevision means that the Backup may become the base of a change log, and its snapshot has not been read yet.
	AwaitsRevision bool
	// LocationProblem explains why the strategy does not lead to the object. It is nil if the object was located.
	LocationProblem *observed.Problem

	// Probed means that a periodic probe has found something that the Backup's status does not show yet, or that a user
	// has requested a probe.
	Probed bool

	// Dequeued means that this reconcile may download the snapshot. Only then are the following fields complete.
	Dequeued bool
	// Requested means that a user requested the verification, or that the Backup has failed and is checked again.
	Requested bool
	// TestRestorePending means that an earlier request still lacks its test restore, because no worker was available.
	TestRestorePending bool
	// VerifyEnabled and TestRestoreEnabled come from the parameters of the BackupClass.
	VerifyEnabled, TestRestoreEnabled bool
	// Sampled means that the Backup is in the percentage of Backups that its class selects for verification.
	Sampled bool
	// VerifyEvery is the interval between verifications. 0 means that the Backup is verified only once.
	VerifyEvery time.Duration
	// Newest means that the application has no later good Backup. A good Backup has passed its first check, and has not
	// failed since.
	Newest bool
	// TestRestoreDue means that no other Backup of the application had a recent test restore.
	TestRestoreDue bool
	// Interrupted counts the attempts in a row during which the controller was killed.
	Interrupted int
}

// retryInterval returns the pause after a check that was blocked. It is a quarter of the Backup's age, within bounds.
func (s Observed) retryInterval() time.Duration {
	age := s.Now.Sub(s.CreatedAt)
	return min(max(age/4, minRetry), maxRetry)
}

func (s Observed) pending() bool { return s.Level == backupsv1alpha1.VerificationPending }

func (s Observed) failed() bool { return s.Level == backupsv1alpha1.VerificationFailed }

// usable reports whether the Backup is complete enough to be verified. A Backup that failed verification qualifies,
// because its object may have been repaired since.
func (s Observed) usable() bool { return s.Ready || s.failed() }

func (s Observed) needsTestRestore() bool {
	if !s.TestRestoreEnabled {
		return false
	}
	periodicallyDue := s.Newest && s.TestRestoreDue
	return s.Requested || s.TestRestorePending || periodicallyDue
}

func (s Observed) needsVerification() bool {
	if s.Requested || s.AwaitsRevision {
		return true
	}

	// A Backup is copied to a mirror only after its verification.
	unverified := s.Level == backupsv1alpha1.VerificationStored
	if s.AwaitsCopy && unverified {
		return true
	}

	selectedByClass := s.VerifyEnabled && s.Sampled
	if !selectedByClass {
		return false
	}
	verifiedRepeatedly := s.VerifyEvery > 0
	return unverified || verifiedRepeatedly
}

// alwaysLocate is a value for the needsSource of observe. The object is then located at any verification level.
const alwaysLocate = true

// observeNew observes a Backup for its first check, or for a probe that a user has requested.
func (r *Reconciler) observeNew(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	if !awaitsProbe(b) {
		return r.observe(ctx, b, awaitsFirstCheck(b))
	}
	s, rc, err := r.observeProbed(ctx, b)
	rc.probeRequested = true
	rc.annotations[backupsv1alpha1.AnnotationProbe] = ""
	return s, rc, err
}

// observe collects the facts that all three controllers need. With needsSource, it also reads the policy and locates
// the object, unless the Backup cannot be verified at all.
func (r *Reconciler) observe(
	ctx context.Context, b *backupsv1alpha1.Backup, needsSource bool,
) (Observed, *reconcileContext, error) {
	// A Backup's status is not a subresource, so each write increments the generation. If the conditions reported the
	// generation, each write would cause another write.
	b.Generation = 0

	rc := &reconcileContext{
		Reconciler:               r,
		backup:                   b,
		condition:                backupsv1alpha1.ConditionStored,
		observedNextVerification: b.Annotations[backupsv1alpha1.AnnotationNextVerification],
		annotations:              map[string]string{},
	}
	s := Observed{
		Now:            r.Now(),
		CreatedAt:      b.CreationTimestamp.Time,
		EtcdStrategy:   backupstrategy.KindOf(b).HoldsSnapshot(),
		Deleting:       deleting(b),
		Ready:          b.Status.Phase == backupsv1alpha1.BackupReady,
		Level:          levelOf(b),
		AwaitsCopy:     awaitsCopy(b),
		AwaitsRevision: awaitsRevision(b),
	}
	verifiable := s.EtcdStrategy && !s.Deleting && s.usable()
	if !verifiable || !needsSource {
		return s, rc, nil
	}

	// The error is ignored, because a condition of the strategy reports invalid parameters.
	rc.policy, _ = verificationpolicy.PolicyOf(verificationpolicy.ParametersOf(b))
	s.VerifyEnabled = rc.policy.Wants(backupsv1alpha1.VerificationVerified)
	s.TestRestoreEnabled = rc.policy.TestRestores()
	s.VerifyEvery = rc.policy.VerifyEvery

	err := rc.findSource(ctx)
	s.LocationProblem = rc.locationProblem
	return s, rc, err
}

// observeDequeued observes a Backup that is next in its namespace's queue. It adds the facts that decide whether the
// snapshot is downloaded.
func (r *Reconciler) observeDequeued(
	ctx context.Context, b *backupsv1alpha1.Backup,
) (Observed, *reconcileContext, error) {
	s, rc, err := r.observe(ctx, b, alwaysLocate)
	if err != nil {
		return s, rc, err
	}
	all, err := r.listSummaries(ctx, b.Namespace)
	if err != nil {
		return s, rc, err
	}

	rc.condition = backupsv1alpha1.ConditionVerified
	rc.newest, rc.testRestoreDue = compareWithSiblings(all, b.UID)
	rc.interrupted = interruptions(b)

	s.Newest = rc.newest
	s.TestRestoreDue = !rc.testRestoreDue.After(s.Now)
	s.Interrupted = rc.interrupted
	s.Sampled = inSample(b, rc.policy.Sample)

	// The queue works from the cache, which may be stale. So the Backup itself has to show that it is due.
	verification := backupsv1alpha1.VerificationOf(b)
	s.Dequeued = verification.Scheduled() && !verification.DueAt().After(s.Now)
	s.Requested = verification.DueAt().IsZero() || s.failed()
	s.TestRestorePending = b.Annotations[backupsv1alpha1.AnnotationTestRestorePending] != ""
	rc.requested = s.Requested || s.TestRestorePending
	return s, rc, nil
}

// inSample reports whether a Backup is in a sample of the given percentage. The answer for a Backup never changes.
func inSample(b *backupsv1alpha1.Backup, percent int) bool {
	return int(stableHash(string(b.UID))%100) < percent
}

// stableHash returns a non-negative number that is the same for a text in every process.
func stableHash(text string) int64 {
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(text))
	return int64(sum.Sum32())
}

// levelOf returns how far a Backup has been verified, as its label says. It is "" if the Backup has no such label.
func levelOf(backup metav1.Object) string {
	return backupsv1alpha1.VerificationOf(backup).Level
}

// deleting reports whether a Backup is being deleted or marked for deletion.
func deleting(backup metav1.Object) bool {
	return !backup.GetDeletionTimestamp().IsZero() || backupsv1alpha1.ToRemove(backup)
}

// isReadySnapshot reports whether a Backup comes from the Etcd strategy and is in phase Ready.
func isReadySnapshot(b *backupsv1alpha1.Backup) bool {
	return backupstrategy.KindOf(b).HoldsSnapshot() && b.Status.Phase == backupsv1alpha1.BackupReady
}

// fromBackupJob reports whether a Backup has the label that names the namespace of its BackupJob.
func fromBackupJob(backup metav1.Object) bool {
	return backup.GetLabels()[backupsv1alpha1.LabelBackupJobNamespace] != ""
}

// predatesVerification reports whether a Backup was created by a release that did not verify Backups.
func predatesVerification(backup metav1.Object) bool {
	return levelOf(backup) == "" && fromBackupJob(backup)
}

// awaitsCopy reports whether a mirror selects a Backup, and has no copy of it yet.
func awaitsCopy(b *backupsv1alpha1.Backup) bool {
	return mirroring.Waiting(b.Labels[mirrorv1alpha1.LabelMirror])
}

// awaitsRevision reports whether a Backup may become the base from which a change log is replayed, but lacks the
// revision of its snapshot. Only a verification reads that revision.
func awaitsRevision(b *backupsv1alpha1.Backup) bool {
	base, isCandidate := changelogstate.CandidateOf(b)
	return isCandidate && base.Revision == 0
}

// findSource locates the object through the strategy, and sets rc.source. A terminal error is not returned, but stored
// in rc.locationProblem, so that the rules can report it.
func (rc *reconcileContext) findSource(ctx context.Context) error {
	source, err := rc.Sources.Source(ctx, rc.backup)
	if fault.ClassOf(err) == fault.Terminal {
		rc.locationProblem = &observed.Problem{
			Reason:  fault.ReasonOf(err, backupsv1alpha1.ReasonBackupUnreadable),
			Message: err.Error(),
		}
		return nil
	}
	rc.source = source
	return err
}
