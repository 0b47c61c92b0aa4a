package steps

import (
	"cmp"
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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/safetysnapshot"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/finalizers,verbs=update

// SafetyRules take a snapshot of the live cluster, if it has a quorum, and store it as a Backup.
var SafetyRules = []Rule{
	{Name: "AwaitQuorum",
		When: func(s state.Observed) bool {
			return safetyUndecided(s) && s.Cluster != nil && !s.Quorum.CanServe() && s.Now.Before(quorumDeadline(s))
		},
		Then: func(s state.Observed) Decision {
			return Decide.Wait(min(Recheck, quorumDeadline(s).Sub(s.Now)), backupsv1alpha1.ReasonWaitingForQuorum,
				"no safety snapshot can be taken: %s; waiting until %s", describeVotes(s), quorumDeadline(s).UTC().Format(time.RFC3339))
		}},
	{Name: "SkipSafety",
		When: func(s state.Observed) bool { return safetyUndecided(s) && (s.Cluster == nil || !s.Quorum.CanServe()) },
		Then: func(s state.Observed) Decision {
			if !replaces(s) {
				return AbortWith(backupsv1alpha1.ReasonNotRunning, "%s", notRunningMessage)
			}
			skip := func(ctx context.Context, rc *Context) error { return rc.Method.SkipSafety(ctx, rc) }
			return Persist("SkipSafety", skip, backupsv1alpha1.ReasonSafetySnapshotSkipped,
				"there is no safety snapshot: %s", SafetySkipReason(s))
		}},
	{Name: "PlanSafety", When: safetyUndecided, Then: func(state.Observed) Decision {
		return Persist("PlanSafety", planSafety, backupsv1alpha1.ReasonSnapshotRunning,
			"taking a safety snapshot of the live cluster")
	}},
	{Name: "SafetyFailed",
		When: func(s state.Observed) bool { return NeedsSafety(s) && s.Safety.Problem != "" },
		Then: func(s state.Observed) Decision {
			return AbortWith(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety snapshot of the live cluster: %s; %s. %s",
				s.Safety.Problem, safetyAdvice, capitalize(UnchangedNote(s)))
		}},
	{Name: "RequestSafety",
		When: func(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Exists && !s.Safety.Stored },
		Then: func(s state.Observed) Decision {
			return Do("RequestSafety", WithSafetyAdvice(requestSafety), backupsv1alpha1.ReasonSnapshotRunning,
				"asking the operator for the safety snapshot %q", s.Safety.Name)
		}},
	{Name: "AwaitSafety",
		When: func(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Complete && !s.Safety.Stored },
		Then: func(s state.Observed) Decision {
			detail := ""
			if s.Safety.Detail != "" {
				detail = " (" + s.Safety.Detail + ")"
			}
			return Decide.Wait(Recheck, backupsv1alpha1.ReasonSnapshotRunning, "safety snapshot %q is waiting for the etcd operator%s",
				s.Safety.Name, detail)
		}},
	{Name: "StoreSafety",
		When: func(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Stored },
		Then: func(s state.Observed) Decision {
			return Do("StoreSafety", WithSafetyAdvice(storeSafety), backupsv1alpha1.ReasonSnapshotRunning,
				"creating Backup %q from the safety snapshot", s.Safety.Backup)
		}},
}

// NeedsSafety reports whether a safety snapshot is neither ready nor omitted.
func NeedsSafety(s state.Observed) bool { return !s.Gates.SafetyCopied }

func safetyUndecided(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Decided }

// QuorumGrace is how long a cluster may take to regain its quorum, from the loss or the start of the job, whichever is later. A brief
// outage must not skip the safety snapshot, and a dead cluster must not wait long.
const QuorumGrace = 30 * time.Second

// quorumDeadline ignores a loss in the future, which comes from a clock that is ahead.
func quorumDeadline(s state.Observed) time.Time {
	from := s.Job.StartedAt
	if at := s.Quorum.LostAt; at.After(from) && !at.After(s.Now.Add(QuorumGrace)) {
		from = at
	}
	return from.Add(QuorumGrace)
}

func describeVotes(s state.Observed) string {
	return fmt.Sprintf("%d of %d voters are ready, %d are needed", s.Quorum.ReadyVoters, s.Quorum.Voters, s.Quorum.Needed)
}

// SafetySkipReason says why no safety snapshot can be taken.
func SafetySkipReason(s state.Observed) string {
	if s.Cluster == nil {
		return "there is no EtcdCluster"
	}
	return "the live cluster has no quorum: " + describeVotes(s)
}

func planSafety(ctx context.Context, rc *Context) error {
	if before := rc.Method.BeforeSafety; before != nil {
		if err := before(ctx, rc); err != nil {
			return err
		}
	}
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{Snapshot: backupstrategy.SnapshotName(rc.Job)})
}

// RetakeName is built like the first snapshot's name, from a different UID each time.
func RetakeName(job metav1.Object, retakes int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", job.GetUID(), retakes))
	return backupstrategy.SnapshotName(&metav1.ObjectMeta{Name: job.GetName(), UID: types.UID(hex.EncodeToString(sum[:]))})
}

// PlanSafetySnapshot records the names of the EtcdSnapshot and the Backup before either is created. The Backup gets the job's name, or the
// snapshot's if that is taken.
func (rc *Context) PlanSafetySnapshot(ctx context.Context, s *checkpoint.SafetySnapshot) error {
	s.ClusterUID, s.Backup = rc.LiveUID(), rc.Job.Name
	taken := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	switch err := rc.Reader.Get(ctx, client.ObjectKeyFromObject(rc.Job), taken); {
	case err == nil, rc.Checkpoint.ScalesDown() && !s.Final: // the job's name is for the snapshot that has every write
		s.Backup = s.Snapshot
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %q: %w", rc.Job.Name, err)
	}
	if err := rc.checkSnapshotNameFree(ctx, s.Snapshot); err != nil {
		return err
	}
	s.Source = rc.Checkpoint.Source
	s.Source.SizeBytes, s.Source.Checksum, s.Source.Copies, s.Source.FromMirror, s.Source.Log = 0, "", nil, "", nil
	s.Source.Key = rc.Checkpoint.Source.Folder().ObjectKey(s.Snapshot)
	if err := rc.checkCanStore(ctx, rc.Job.Namespace, s.Source); err != nil {
		return err
	}
	rc.Checkpoint.Safety = s
	return rc.SaveCheckpoint(ctx)
}

// checkSnapshotNameFree refuses a snapshot of an earlier attempt whose checkpoint was deleted, since it may lack writes.
func (rc *Context) checkSnapshotNameFree(ctx context.Context, name string) error {
	old := apis.Metadata(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
	if err := rc.Reader.Get(ctx, rc.Key(name), old); apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", name, err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"there is no safety snapshot of the live cluster: EtcdSnapshot %q existed before this restore requested one, "+
			"and may be older than the data; create a new RestoreJob", name)
}

// checkCanStore makes the S3 request that the operator's Job makes before it writes, because that Job does not report why it fails. Only a
// denial is an error here.
func (rc *Context) checkCanStore(ctx context.Context, namespace string, target location.Source) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	err := rc.Artifacts.CheckExists(ctx, namespace, target, verifier.StagedSnapshot{Key: target.Key})
	if errors.Is(err, store.ErrMissingKeyDenied) {
		return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
			"no safety snapshot can be stored with these credentials, because %s; or set spec.options.safetySnapshot to false: %w",
			store.MissingKeyDeniedAdvice, err)
	}
	if !errors.Is(err, store.ErrForbidden) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
		"the credentials cannot tell whether %q exists, so no safety snapshot can be stored with them: "+
			"grant s3:ListBucket on the bucket, or set spec.options.safetySnapshot to false: %w", target.Key, err)
}

func requestSafety(ctx context.Context, rc *Context) error {
	facts, err := rc.snapshots().Facts(ctx, rc.Cluster)
	if err != nil {
		return err
	}
	snapshot, err := safetysnapshot.NewSnapshot(rc.Job, rc.Checkpoint, facts)
	if err != nil {
		return err
	}
	return rc.snapshots().Submit(ctx, rc.Job, snapshot)
}

func storeSafety(ctx context.Context, rc *Context) error {
	request, err := safetysnapshot.NewBackupRequest(rc.Job, rc.Checkpoint, rc.Safety.Snapshot)
	if err != nil {
		return err
	}
	request.TakenAt = rc.snapshots().TakenAt(ctx, request)
	return rc.snapshots().CreateBackup(ctx, request)
}

const safetyAdvice = "remove the cause, or set spec.options.safetySnapshot to false, and create a new RestoreJob"

// WithSafetyAdvice gives the terminal errors of an action the reason SafetySnapshotFailed and a remedy.
func WithSafetyAdvice(run Action) Action {
	return func(ctx context.Context, rc *Context) error {
		err := run(ctx, rc)
		if fault.ClassOf(err) != fault.Terminal {
			return err
		}
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety snapshot of the live cluster (%s): %w; %s",
			fault.ReasonOf(err, ""), err, safetyAdvice)
	}
}

// VerifySafetyRules download and verify the safety snapshot.
var VerifySafetyRules = BackgroundRules("AwaitSafetyVerification", "VerifySafety",
	func(s state.Observed) bool { return NeedsSafety(s) && !s.Safety.Verified },
	WithSafetyAdvice(verifySafety), backupsv1alpha1.ReasonProving,
	func(s state.Observed) string {
		return fmt.Sprintf("fetching and verifying the safety snapshot, Backup %q", s.Safety.Backup)
	})

// verifySafety skips the login check, since the snapshot is of the cluster that the login works with. It also checks that the snapshot
// fits the new volumes, because a rollback would be impossible otherwise.
func verifySafety(ctx context.Context, rc *Context) error {
	namespace, source, version := rc.Job.Namespace, rc.Checkpoint.Safety.Source, rc.EtcdVersion()
	source.SizeBytes, source.Checksum = rc.Safety.Backup.Status.Artifact.SizeBytes, rc.Safety.Backup.Status.Artifact.Checksum
	target, err := FitTarget(rc.Checkpoint, nil)
	if err != nil {
		return err
	}
	replace := replaces(rc.State)
	return rc.RunUntilDeadline(ctx, stepVerifySafety, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		p, err := rc.Artifacts.Verify(ctx, namespace, source, verifier.Login{})
		if err == nil && replace {
			err = artifact.FitVolume(artifact.PreparedBytes(p.DatabaseBytes, p.InUseBytes), target)
		}
		p.Minor = cmp.Or(p.Minor, database.MinorOf(version))
		return func(cp *checkpoint.Checkpoint) {
			cp.Safety.Source, cp.Safety.Verified = source, &p
			PlanSafetyStaging(cp)
		}, err
	})
}

// EtcdVersion returns the version of the captured cluster.
func (rc *Context) EtcdVersion() string {
	spec, _ := rc.Checkpoint.Cluster["spec"].(map[string]any)
	version, _ := spec["version"].(string)
	return version
}

// RollbackDistance is how far the revision of the staged safety snapshot is above that of the staged snapshot. The restored cluster cannot
// serve that many revisions before it is given up.
const RollbackDistance = 1_000_000_000

// PlanSafetyStaging plans the staged safety snapshot once both revisions are known, and again if they have come too close.
func PlanSafetyStaging(cp *checkpoint.Checkpoint) {
	s := cp.Safety
	if !s.Wanted() || s.Verified == nil || !cp.Staged.Stored() {
		return
	}
	if s.Staged != nil && s.Verified.Revision+s.Staged.Bump >= cp.Staged.Revision+RollbackDistance/2 {
		return
	}
	key := artifact.PreparedKey(s.Source.Key, string(cp.Job.UID))
	if s.Staged != nil {
		key = s.Staged.Key // overwrite the outdated object
	}
	s.Staged = &verifier.StagedSnapshot{
		Key:  key,
		Bump: max(cp.Staged.Revision, s.Verified.Revision) + RollbackDistance - s.Verified.Revision,
	}
}
