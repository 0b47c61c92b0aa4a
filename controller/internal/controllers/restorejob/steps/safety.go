package steps

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/finalizers,verbs=update

// MaxSafetyAge is how old a safety snapshot may be when the restore begins to stop clients or to change data.
const MaxSafetyAge = 2 * time.Minute

// EarlySafetyRules request the safety snapshot of a live restore, so that the operator takes it while the Backup is
// verified. SafetyRules continue from there, and also handle a failure or a missing quorum.
var EarlySafetyRules = []Rule{
	{
		Name: "PlanSafetyEarly",
		When: func(s state.Observed) bool { return takesSafetyEarly(s) && safetyUndecided(s) && canTakeSnapshot(s) },
		Then: decidePlanSafety,
	},
	{
		Name: "RequestSafetyEarly",
		When: func(s state.Observed) bool {
			planned := s.Safety.Decided && s.Safety.Problem == ""
			return takesSafetyEarly(s) && planned && safetyUnrequested(s)
		},
		Then: decideRequestSafety,
	},
}

// SafetyRules take a snapshot of the live cluster, if it has a quorum, and store it as a Backup.
var SafetyRules = []Rule{
	{
		Name: "AwaitQuorum",
		When: func(s state.Observed) bool { return safetyUndecided(s) && quorumMayReturn(s) },
		Then: decideAwaitQuorum,
	},
	{
		Name: "SkipSafety",
		When: func(s state.Observed) bool { return safetyUndecided(s) && !canTakeSnapshot(s) },
		Then: decideSkipSafety,
	},
	{Name: "PlanSafety", When: safetyUndecided, Then: decidePlanSafety},
	{
		Name: "SafetyFailed",
		When: func(s state.Observed) bool { return NeedsSafety(s) && s.Safety.Problem != "" },
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonSafetySnapshotFailed,
				"there is no safety snapshot of the live cluster: %s; %s. %s",
				s.Safety.Problem, safetyAdvice, Capitalize(UnchangedNote(s)))
		},
	},
	{Name: "RequestSafety", When: safetyUnrequested, Then: decideRequestSafety},
	{
		Name: "AwaitSafety",
		When: func(s state.Observed) bool { return needsSafetyBackup(s) && !s.Safety.Complete },
		Then: decideAwaitSafety,
	},
	{
		Name: "StoreSafety",
		When: needsSafetyBackup,
		Then: func(s state.Observed) Decision {
			return Do("StoreSafety", WithSafetyAdvice(storeSafety), backupsv1alpha1.ReasonSnapshotRunning,
				"creating Backup %q from the safety snapshot", s.Safety.Backup)
		},
	},
}

// NeedsSafety reports whether a safety snapshot is neither ready nor omitted.
func NeedsSafety(s state.Observed) bool { return !s.Gates.SafetyCopied }

// safetyUndecided reports whether the restore has yet to plan or skip the safety snapshot.
func safetyUndecided(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Decided }

// needsSafetyBackup reports whether a safety snapshot is needed, and has no Ready Backup yet.
func needsSafetyBackup(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Stored }

func safetyUnrequested(s state.Observed) bool { return needsSafetyBackup(s) && !s.Safety.Exists }

// takesSafetyEarly reports whether a live restore has yet to verify its Backup. A Replace takes its safety snapshot
// last, because its staging takes long, and the snapshot would lack the writes of that time.
func takesSafetyEarly(s state.Observed) bool {
	return !usesReplace(s) && !s.Checkpoint.DryRun && !s.Gates.Verified
}

func canTakeSnapshot(s state.Observed) bool { return s.Cluster != nil && s.Quorum.CanServe() }

// QuorumGrace is how long a restore waits for a cluster to regain its quorum. It counts from the loss of the quorum or
// from the start of the job, whichever is later. A brief outage must not skip the safety snapshot, and the restore of a
// dead cluster must not wait long.
const QuorumGrace = 30 * time.Second

// quorumMayReturn reports whether the cluster has no quorum, but is still within QuorumGrace.
func quorumMayReturn(s state.Observed) bool {
	lacksQuorum := s.Cluster != nil && !s.Quorum.CanServe()
	return lacksQuorum && s.Now.Before(quorumDeadline(s))
}

// quorumDeadline returns when the restore stops waiting for a quorum.
func quorumDeadline(s state.Observed) time.Time {
	lostAt := s.Quorum.LostAt
	// A loss in the future comes from a clock that is ahead, and is ignored.
	plausible := !lostAt.After(s.Now.Add(QuorumGrace))
	if plausible && lostAt.After(s.Job.StartedAt) {
		return lostAt.Add(QuorumGrace)
	}
	return s.Job.StartedAt.Add(QuorumGrace)
}

func decideAwaitQuorum(s state.Observed) Decision {
	deadline := quorumDeadline(s)
	return Decide.Wait(min(Recheck, deadline.Sub(s.Now)), backupsv1alpha1.ReasonWaitingForQuorum,
		"no safety snapshot can be taken: %s; waiting until %s", describeVotes(s), text.Time(deadline))
}

// decideSkipSafety handles a cluster that is missing or has no quorum. A live restore aborts, since it could not write
// into such a cluster either.
func decideSkipSafety(s state.Observed) Decision {
	if !usesReplace(s) {
		return AbortWith(backupsv1alpha1.ReasonNotRunning, "%s", notRunningMessage)
	}
	return Persist("SkipSafety", skipSafety, backupsv1alpha1.ReasonSafetySnapshotSkipped,
		"there is no safety snapshot: %s", SafetySkipReason(s))
}

func decidePlanSafety(state.Observed) Decision {
	return Persist("PlanSafety", planSafety, backupsv1alpha1.ReasonSnapshotRunning,
		"taking a safety snapshot of the live cluster")
}

func decideRequestSafety(s state.Observed) Decision {
	if s.Checkpoint.Safety.TakenByController() {
		return Do("RequestSafety", WithSafetyAdvice(takeSafety), backupsv1alpha1.ReasonSnapshotRunning,
			"taking the safety snapshot %q", s.Safety.Name)
	}
	return Do("RequestSafety", WithSafetyAdvice(requestSafety), backupsv1alpha1.ReasonSnapshotRunning,
		"asking the operator for the safety snapshot %q", s.Safety.Name)
}

func decideAwaitSafety(s state.Observed) Decision {
	if s.Checkpoint.Safety.OfControlPlane() {
		return Decide.Wait(RecheckBackground, backupsv1alpha1.ReasonSnapshotRunning,
			"storing and verifying the safety snapshot %q of %s", s.Safety.Name, s.Checkpoint.ControlPlane)
	}
	if s.Checkpoint.Safety.TakenByController() {
		return Decide.Wait(RecheckBackground, backupsv1alpha1.ReasonSnapshotRunning,
			"storing the safety snapshot %q", s.Safety.Name)
	}
	detail := ""
	if s.Safety.Detail != "" {
		detail = " (" + s.Safety.Detail + ")"
	}
	return Decide.Wait(Recheck, backupsv1alpha1.ReasonSnapshotRunning,
		"safety snapshot %q is waiting for the etcd operator%s", s.Safety.Name, detail)
}

func describeVotes(s state.Observed) string {
	return fmt.Sprintf("%d of %d voters are ready, %d are needed",
		s.Quorum.ReadyVoters, s.Quorum.Voters, s.Quorum.Needed)
}

// SafetySkipReason says why no safety snapshot can be taken.
func SafetySkipReason(s state.Observed) string {
	if s.Cluster == nil {
		return "there is no EtcdCluster"
	}
	return "the live cluster has no quorum: " + describeVotes(s)
}

func skipSafety(ctx context.Context, rc *Context) error { return rc.Method.SkipSafety(ctx, rc) }

func planSafety(ctx context.Context, rc *Context) error {
	if rc.Method.BeforeSafety != nil {
		if err := rc.Method.BeforeSafety(ctx, rc); err != nil {
			return err
		}
	}
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{})
}

// safetySnapshotName returns the name of a job's safety snapshot after a number of retakes. A retake has a name of the
// same form as the first snapshot, which is derived from a different UID.
func safetySnapshotName(job metav1.Object, retakes int) string {
	if retakes == 0 {
		return backupstrategy.SnapshotName(job)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", job.GetUID(), retakes))
	uid := types.UID(hex.EncodeToString(sum[:]))
	return backupstrategy.SnapshotName(&metav1.ObjectMeta{Name: job.GetName(), UID: uid})
}

// PlanSafetySnapshot records the names of the EtcdSnapshot and the Backup before either is created. It first checks
// that the snapshot's name is free, and that the store does not deny the upload. The Backup of an earlier safety
// snapshot stays.
func (rc *Context) PlanSafetySnapshot(ctx context.Context, safety *checkpoint.SafetySnapshot) error {
	if previous := rc.Checkpoint.Safety; previous.Wanted() {
		safety.Retakes = previous.Retakes + 1
	}
	safety.Snapshot = safetySnapshotName(rc.Job, safety.Retakes)

	backupName, err := rc.safetyBackupName(ctx, safety)
	if err != nil {
		return err
	}
	if err := rc.checkSnapshotNameFree(ctx, safety.Snapshot); err != nil {
		return err
	}
	destination, err := rc.chooseSafetyDestination(ctx)
	if err != nil {
		return err
	}
	if destination.folder.Private {
		// The restored Backup may be from before the store was encrypted, or from an earlier namespace.
		if destination.folder, err = rc.Sources.FolderForWriting(ctx, rc.Job.Namespace, destination.folder); err != nil {
			return err
		}
	}
	source := location.Source{S3Object: destination.folder.Object(destination.folder.ObjectKey(safety.Snapshot))}
	if err := rc.checkCanStore(ctx, rc.Job.Namespace, source); err != nil {
		return err
	}

	if err := rc.checkPrivateKeyFree(ctx, source); err != nil {
		return err
	}
	if source, err = rc.narrowSafety(ctx, source, safety.Snapshot); err != nil {
		return err
	}

	safety.ClusterUID = rc.LiveUID()
	safety.Backup = backupName
	safety.Source = source
	safety.Strategy = destination.strategy
	safety.Parameters = destination.parameters
	rc.Checkpoint.Safety = safety
	return rc.SaveCheckpoint(ctx)
}

// safetyBackupName returns the name for the Backup of a safety snapshot. That is the job's name if it is available, and
// otherwise the name of the EtcdSnapshot.
func (rc *Context) safetyBackupName(ctx context.Context, safety *checkpoint.SafetySnapshot) (string, error) {
	existing := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(rc.Job), existing)
	if apierrors.IsNotFound(err) {
		return rc.Job.Name, nil
	}
	if err != nil {
		return "", fmt.Errorf("read Backup %q: %w", rc.Job.Name, err)
	}
	return safety.Snapshot, nil
}

// checkSnapshotNameFree refuses an EtcdSnapshot that exists already. It comes from an earlier attempt whose checkpoint
// was deleted, so it may lack later writes.
func (rc *Context) checkSnapshotNameFree(ctx context.Context, name string) error {
	existing := apis.Metadata(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
	err := rc.Uncached.Get(ctx, rc.Key(name), existing)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", name, err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"there is no safety snapshot of the live cluster: EtcdSnapshot %q existed before this restore requested one, "+
			"and may be older than the data; create a new RestoreJob", name)
}

// checkCanStore asks S3 whether the target exists. The operator's snapshot Job makes the same request before it writes,
// but does not report why it fails. checkCanStore returns an error only if the request is denied, and ignores all other
// results.
func (rc *Context) checkCanStore(ctx context.Context, namespace string, target location.Source) error {
	err := rc.lookFor(ctx, namespace, target)
	if errors.Is(err, store.ErrMissingKeyDenied) {
		return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
			"no safety snapshot can be stored with these credentials, because %s; "+
				"or set spec.options.safetySnapshot to false: %w", store.MissingKeyDeniedAdvice, err)
	}
	if errors.Is(err, store.ErrForbidden) {
		return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
			"the store denies a request for %q, so no safety snapshot can be stored: check that the key in the Secret "+
				"is valid, and grant s3:ListBucket on the bucket. If the key may only read, "+
				"set spec.options.safetySnapshot to false: %w", target.Key, err)
	}
	return nil
}

// requestSafety creates the EtcdSnapshot, which makes the operator upload the safety snapshot.
func requestSafety(ctx context.Context, rc *Context) error {
	facts, err := rc.snapshotManager().Facts(ctx, rc.Cluster)
	if err != nil {
		return err
	}
	snapshot, err := checkpoint.NewSafetyEtcdSnapshot(rc.Job, rc.Checkpoint, facts)
	if err != nil {
		return err
	}
	return rc.snapshotManager().Submit(ctx, rc.Job, snapshot)
}

// storeSafety creates the Backup of a complete safety snapshot.
func storeSafety(ctx context.Context, rc *Context) error {
	if rc.Checkpoint.Safety.TakenByController() {
		return storeTakenSafety(ctx, rc)
	}
	request, err := checkpoint.NewSafetyBackupRequest(rc.Job, rc.Checkpoint, rc.Safety.Snapshot)
	if err != nil {
		return err
	}
	request.TakenAt = rc.snapshotManager().TakenAt(ctx, request)
	return rc.snapshotManager().CreateBackup(ctx, request)
}

const safetyAdvice = "remove the cause, or set spec.options.safetySnapshot to false, and create a new RestoreJob"

// WithSafetyAdvice gives the terminal errors of an action the reason SafetySnapshotFailed and a remedy.
func WithSafetyAdvice(run Action) Action {
	return func(ctx context.Context, rc *Context) error {
		err := run(ctx, rc)
		if fault.ClassOf(err) != fault.Terminal {
			return err
		}
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
			"there is no safety snapshot of the live cluster (%s): %w; %s", fault.ReasonOf(err, ""), err, safetyAdvice)
	}
}
