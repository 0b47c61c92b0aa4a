package restorejob

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/safetysnapshot"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;list;watch;create;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/finalizers,verbs=update

// safetyRules take a snapshot of the live cluster, if it has a quorum, and store it as a Backup.
var safetyRules = []rule{
	{Name: "AwaitQuorum",
		When: func(s state.Observed) bool {
			return safetyUndecided(s) && s.Cluster != nil && !s.Quorum.CanServe() && s.Now.Before(quorumDeadline(s))
		},
		Then: func(s state.Observed) decision {
			return decide.Wait(min(recheck, quorumDeadline(s).Sub(s.Now)), backupsv1alpha1.ReasonWaitingForQuorum,
				"no safety snapshot can be taken: %s; waiting until %s", describeVotes(s), quorumDeadline(s).UTC().Format(time.RFC3339))
		}},
	{Name: "SkipSafety",
		When: func(s state.Observed) bool { return safetyUndecided(s) && (s.Cluster == nil || !s.Quorum.CanServe()) },
		Then: func(s state.Observed) decision {
			if !replaces(s) {
				return abortWith(backupsv1alpha1.ReasonNotRunning, "%s", notRunningMessage)
			}
			return persist("SkipSafety", (*reconcileContext).skipSafety, backupsv1alpha1.ReasonSafetySnapshotSkipped,
				"there is no safety snapshot: %s", safetySkipReason(s))
		}},
	{Name: "PlanSafety", When: safetyUndecided, Then: func(state.Observed) decision {
		return persist("PlanSafety", (*reconcileContext).planSafety, backupsv1alpha1.ReasonSnapshotRunning,
			"taking a safety snapshot of the live cluster")
	}},
	{Name: "SafetyFailed",
		When: func(s state.Observed) bool { return needsSafety(s) && s.Safety.Problem != "" },
		Then: func(s state.Observed) decision {
			return abortWith(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety snapshot of the live cluster: %s; %s. %s",
				s.Safety.Problem, safetyAdvice, capitalize(unchangedNote(s)))
		}},
	{Name: "RequestSafety",
		When: func(s state.Observed) bool { return needsSafety(s) && !s.Safety.Exists && !s.Safety.Stored },
		Then: func(s state.Observed) decision {
			return do("RequestSafety", withSafetyAdvice((*reconcileContext).requestSafety), backupsv1alpha1.ReasonSnapshotRunning,
				"asking the operator for the safety snapshot %q", s.Safety.Name)
		}},
	{Name: "AwaitSafety",
		When: func(s state.Observed) bool { return needsSafety(s) && !s.Safety.Complete && !s.Safety.Stored },
		Then: func(s state.Observed) decision {
			detail := ""
			if s.Safety.Detail != "" {
				detail = " (" + s.Safety.Detail + ")"
			}
			return decide.Wait(recheck, backupsv1alpha1.ReasonSnapshotRunning, "safety snapshot %q is waiting for the etcd operator%s",
				s.Safety.Name, detail)
		}},
	{Name: "StoreSafety",
		When: func(s state.Observed) bool { return needsSafety(s) && !s.Safety.Stored },
		Then: func(s state.Observed) decision {
			return do("StoreSafety", withSafetyAdvice((*reconcileContext).storeSafety), backupsv1alpha1.ReasonSnapshotRunning,
				"creating Backup %q from the safety snapshot", s.Safety.Backup)
		}},
}

// finalSafetyRules plan a second safety snapshot once the control planes of a live restore have stopped; safetyRules then take it. The
// first one shows before any downtime that snapshots work, and is verified. Only the second has every acknowledged write.
var finalSafetyRules = []rule{
	{Name: "PlanFinalSafety",
		When: func(s state.Observed) bool {
			return s.Checkpoint.ScalesDown() && !s.Safety.Off && !s.Live.FinalSafety && !s.Checkpoint.WriteIntended
		},
		Then: func(s state.Observed) decision {
			return persist("PlanFinalSafety", (*reconcileContext).planFinalSafety, backupsv1alpha1.ReasonSnapshotRunning,
				"taking a safety snapshot now that the API servers of %s have stopped", s.Checkpoint.Subject())
		}},
}

func needsSafety(s state.Observed) bool { return !s.Gates.SafetyCopied }

func safetyUndecided(s state.Observed) bool { return needsSafety(s) && !s.Safety.Decided }

// quorumGrace is how long a cluster may take to regain its quorum, from the loss or the start of the job, whichever is later. A brief
// outage must not skip the safety snapshot, and a dead cluster must not wait long.
const quorumGrace = 30 * time.Second

// quorumDeadline ignores a loss in the future, which comes from a clock that is ahead.
func quorumDeadline(s state.Observed) time.Time {
	from := s.Job.StartedAt
	if at := s.Quorum.LostAt; at.After(from) && !at.After(s.Now.Add(quorumGrace)) {
		from = at
	}
	return from.Add(quorumGrace)
}

func describeVotes(s state.Observed) string {
	return fmt.Sprintf("%d of %d voters are ready, %d are needed", s.Quorum.ReadyVoters, s.Quorum.Voters, s.Quorum.Needed)
}

func safetySkipReason(s state.Observed) string {
	if s.Cluster == nil {
		return "there is no EtcdCluster"
	}
	return "the live cluster has no quorum: " + describeVotes(s)
}

// skipSafety records that there is no safety snapshot. It refuses if the members are unready but still have all data.
func (rc *reconcileContext) skipSafety(ctx context.Context) error {
	if full, err := rc.databaseFull(ctx); err != nil {
		return err
	} else if full {
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, "+
			"because the database is full (alarm NOSPACE) and no member is ready. The members have all data. "+
			"Raise spec.options.quotaBackendBytes of the EtcdCluster (chart value quotaBackendBytes), which also clears the alarm; "+
			"or, to discard what the Backup does not have, "+
			"set spec.options.safetySnapshot to false. Then create a new RestoreJob")
	}
	if err := rc.awaitIntactMembers(ctx); err != nil {
		return err
	}
	rc.Checkpoint.Safety = &checkpoint.SafetySnapshot{ClusterUID: rc.liveUID(), Skipped: safetySkipReason(rc.State)}
	return rc.saveCheckpoint(ctx)
}

// databaseFull reports whether a quorum answers, each member with only the alarm NOSPACE. Such members are not ready, but have all data.
func (rc *reconcileContext) databaseFull(ctx context.Context) (bool, error) {
	answers, quorum, err := rc.liveAnswers(ctx)
	onlyNoSpace := func(a observed.MemberStatus) bool {
		return len(a.Alarms) > 0 && !slices.ContainsFunc(a.Alarms,
			func(alarm string) bool { return !strings.Contains(alarm, state.NoSpace) })
	}
	return quorum && !slices.ContainsFunc(answers, func(a observed.MemberStatus) bool { return !onlyNoSpace(a) }), err
}

// restartGrace is how long a restore waits for members whose Pods have ended, or were just recreated.
const restartGrace = 2 * time.Minute

// awaitIntactMembers keeps a restore from deleting a cluster without a safety snapshot while the cluster lacks nothing but new Pods,
// as after a graceful node shutdown. The volumes of such members still have all data.
func (rc *reconcileContext) awaitIntactMembers(ctx context.Context) error {
	if rc.Cluster == nil {
		return nil
	}
	ended, starting, err := rc.restartablePods(ctx)
	if err != nil {
		return err
	}
	q := rc.State.Quorum
	switch {
	case len(ended)+starting == 0 || q.ReadyVoters+len(ended)+starting < q.Needed:
		return nil
	case rc.State.Now.Sub(rc.State.Job.StartedAt) < restartGrace:
		return fault.Waitingf(backupsv1alpha1.ReasonWaitingForQuorum, "waiting for members whose Pods have ended or are starting")
	case len(ended) == 0:
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, because member Pods have ended. "+
		"Their volumes are intact: run \"kubectl -n %s delete pod %s\" to bring the cluster back with all its data. "+
		"To restore without a safety snapshot, set spec.options.safetySnapshot to false in a new RestoreJob",
		rc.Job.Namespace, strings.Join(ended, " "))
}

// restartablePods returns the names of member Pods that have ended, and the number that were recreated recently and have not crashed.
// Members that keep their data in memory do not count.
func (rc *reconcileContext) restartablePods(ctx context.Context) (ended []string, starting int, err error) {
	list := &corev1.PodList{}
	if err := rc.listOfCluster(ctx, list); err != nil {
		return nil, 0, fmt.Errorf("list member Pods: %w", err)
	}
	medium, _, _ := unstructured.NestedString(rc.Cluster.Object, "spec", "storage", "medium")
	for i := range list.Items {
		pod := &list.Items[i]
		switch owner := metav1.GetControllerOf(pod); {
		case owner == nil || owner.Kind != "EtcdMember" || medium != "":
		case pods.Ended(pod):
			ended = append(ended, pod.Name)
		case rc.recentlyRecreated(pod):
			starting++
		}
	}
	return ended, starting, nil
}

func (rc *reconcileContext) recentlyRecreated(pod *corev1.Pod) bool {
	crashed := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 })
	return pod.Spec.NodeName != "" && !crashed && pod.CreationTimestamp.After(rc.State.Job.StartedAt)
}

// planSafety runs the dry run first, so that a restore that cannot complete leaves no Backup behind.
func (rc *reconcileContext) planSafety(ctx context.Context) error {
	if replaces(rc.State) {
		if err := rc.dryRunRecreate(ctx); err != nil {
			return err
		}
	}
	return rc.planSafetySnapshot(ctx, &checkpoint.SafetySnapshot{Snapshot: backupstrategy.SnapshotName(rc.Job)})
}

func (rc *reconcileContext) planFinalSafety(ctx context.Context) error {
	rc.setStoppedAt()
	retakes := rc.Checkpoint.Safety.Retakes + 1
	return rc.planSafetySnapshot(ctx, &checkpoint.SafetySnapshot{Final: true, Retakes: retakes, Snapshot: retakeName(rc.Job, retakes)})
}

// renewSafety plans another safety snapshot. The previous Backup stays; its staged copy is replaced.
func (rc *reconcileContext) renewSafety(ctx context.Context) error {
	before := rc.Checkpoint.Safety
	return rc.planSafetySnapshot(ctx, &checkpoint.SafetySnapshot{
		Retakes: before.Retakes + 1, Snapshot: retakeName(rc.Job, before.Retakes+1),
		Staged: &verifier.StagedSnapshot{Key: before.Staged.Key},
	})
}

// retakeName is built like the first snapshot's name, from a different UID each time.
func retakeName(job metav1.Object, retakes int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", job.GetUID(), retakes))
	return backupstrategy.SnapshotName(&metav1.ObjectMeta{Name: job.GetName(), UID: types.UID(hex.EncodeToString(sum[:]))})
}

// planSafetySnapshot records the names of the EtcdSnapshot and the Backup before either is created. The Backup gets the job's name, or the
// snapshot's if that is taken.
func (rc *reconcileContext) planSafetySnapshot(ctx context.Context, s *checkpoint.SafetySnapshot) error {
	s.ClusterUID, s.Backup = rc.liveUID(), rc.Job.Name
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
	return rc.saveCheckpoint(ctx)
}

// checkSnapshotNameFree refuses a snapshot of an earlier attempt whose checkpoint was deleted, since it may lack writes.
func (rc *reconcileContext) checkSnapshotNameFree(ctx context.Context, name string) error {
	old := apis.Metadata(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
	if err := rc.Reader.Get(ctx, rc.key(name), old); apierrors.IsNotFound(err) {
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
func (rc *reconcileContext) checkCanStore(ctx context.Context, namespace string, target location.Source) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	err := rc.Artifacts.CheckExists(ctx, namespace, target, verifier.StagedSnapshot{Key: target.Key})
	if !errors.Is(err, store.ErrForbidden) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
		"the credentials cannot tell whether %q exists, so no safety snapshot can be stored with them: "+
			"grant s3:ListBucket on the bucket, or set spec.options.safetySnapshot to false: %w", target.Key, err)
}

func (rc *reconcileContext) requestSafety(ctx context.Context) error {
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

func (rc *reconcileContext) storeSafety(ctx context.Context) error {
	request, err := safetysnapshot.NewBackupRequest(rc.Job, rc.Checkpoint, rc.Safety.Snapshot)
	if err != nil {
		return err
	}
	request.TakenAt = rc.snapshots().TakenAt(ctx, request)
	return rc.snapshots().CreateBackup(ctx, request)
}

const safetyAdvice = "remove the cause, or set spec.options.safetySnapshot to false, and create a new RestoreJob"

// withSafetyAdvice gives the terminal errors of an action the reason SafetySnapshotFailed and a remedy.
func withSafetyAdvice(run actionFunc) actionFunc {
	return func(rc *reconcileContext, ctx context.Context) error {
		err := run(rc, ctx)
		if fault.ClassOf(err) != fault.Terminal {
			return err
		}
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety snapshot of the live cluster (%s): %w; %s",
			fault.ReasonOf(err, ""), err, safetyAdvice)
	}
}
