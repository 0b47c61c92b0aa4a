package replace

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// DeleteIntentTTL is how long an intent to delete is valid. The intent is a note in the checkpoint that the cluster is
// about to be deleted. It expires, because the checks that allowed the deletion become outdated.
const DeleteIntentTTL = time.Minute

// BeginDeleteRules save the intent to delete, after the last checks.
var BeginDeleteRules = []steps.Rule{
	{
		Name: "BeginDelete",
		When: steps.Always,
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("BeginDelete", beginDelete, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
		},
	},
}

// DeleteRules delete the previous cluster, or the failed cluster in a rollback, and wait until it is gone. From the
// deletion on, the restore runs to its end even if the RestoreJob is deleted.
var DeleteRules = []steps.Rule{
	{
		Name: "NoCheckpoint",
		When: func(s state.Observed) bool { return s.Checkpoint == nil },
		Then: func(state.Observed) steps.Decision {
			return steps.Decide.Wait(steps.Recheck, backupsv1alpha1.ReasonProgressing,
				"neither the request nor the checkpoint was read")
		},
	},
	{
		Name: "CancelDelete",
		When: DeleteIntentExpired,
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("CancelDelete", cancelDelete, backupsv1alpha1.ReasonDeleting,
				"the EtcdCluster still exists, and something may have changed since: checking everything again")
		},
	},
	{Name: "GiveUp", When: state.Observed.ClusterUnwanted, Then: decideGiveUp},
	{Name: "ExtendDeadline", When: state.Observed.NeedsGrace, Then: steps.DecideExtendDeadline},
	{Name: "FenceAgain", When: lostFenceOrLock, Then: decideFence},
	{Name: "SuspendAgain", When: lostHoldOnRelease, Then: decideSuspend},
	{
		Name: "ShowRollback",
		When: func(s state.Observed) bool { return s.RollingBack() && !s.Job.RollbackShown },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Persist("ShowRollback", nil, backupsv1alpha1.ReasonRollingBack,
				"%s: rolling back to Backup %q, the state before the restore",
				s.Checkpoint.RollbackCause(), s.Safety.Backup))
		},
	},
	{
		Name: "Delete",
		When: clusterToDeleteExists,
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Delete", deleteCluster, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
		},
	},
	{Name: "Foreign", When: otherClusterRuns, Then: decideForeignCluster},
	{
		Name: "RollbackStuck",
		When: func(s state.Observed) bool { return s.RollingBack() && deletionTimedOut(s) },
		Then: func(s state.Observed) steps.Decision {
			why := fmt.Sprintf("the failed cluster is not gone after %s: %s", s.Timeout(), s.DescribeLeftovers())
			return steps.RecordOutcome(RollbackFailedOutcome(s, why))
		},
	},
	{Name: "ExpiredDeleting", When: deletionTimedOut, Then: decideDeletionTimedOut},
	{
		Name: "WaitGone",
		When: state.Observed.HasLeftovers,
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(steps.Recheck, backupsv1alpha1.ReasonWaitingForDeletion,
				"waiting until the previous cluster is gone: %s", s.DescribeLeftovers())
		},
	},
	{
		Name: "ShowDeleted",
		When: func(s state.Observed) bool { return s.Cluster == nil && !s.Job.Deleted },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Persist("ShowDeleted", nil, backupsv1alpha1.ReasonRecreating,
				"nothing is left of the previous cluster %s", s.OldUID()))
		},
	},
}

// DeleteIntentExpired reports whether the restore must run all checks again before it deletes the cluster. That is the
// case if the intent is older than DeleteIntentTTL, the deadline has passed, the cluster was edited, or the application
// is being deleted. It applies only while the captured cluster still runs, so nothing is lost yet. The captured cluster
// is the EtcdCluster whose spec is in the checkpoint.
func DeleteIntentExpired(s state.Observed) bool {
	if s.RollingBack() {
		return false
	}
	capturedClusterRuns := otherClusterRuns(s) && s.Cluster.UID == s.OldUID()
	if !capturedClusterRuns {
		return false
	}

	intentTooOld := !s.Now.Before(s.Checkpoint.IntentAt(checkpoint.StepDelete).Add(DeleteIntentTTL))
	late := intentTooOld || s.Expired()
	changed := steps.CaptureIsStale(s) || s.Namespace.Terminating || s.ReleaseDeleted()
	return late || changed
}

// lostFenceOrLock reports whether the restore must set the fence or take the lock again.
func lostFenceOrLock(s state.Observed) bool {
	lockIsFree := !s.Lock.Mine && s.Lock.Ahead == ""
	return !s.Lock.Fenced || lockIsFree
}

// lostHoldOnRelease reports whether the application's HelmRelease must be suspended again, because it was resumed or
// has lost our finalizer. A deleted release installs nothing.
func lostHoldOnRelease(s state.Observed) bool {
	ownsRelease := s.Release != nil && s.Release.ForeignRelease == ""
	return ownsRelease && !s.Release.Deleting && !releaseHeld(s)
}

// otherClusterRuns reports whether a cluster exists that is not being deleted, and is not the cluster that this restore
// is building.
func otherClusterRuns(s state.Observed) bool { return s.OtherClusterExists() && !s.Cluster.Deleting }

// clusterToDeleteExists reports whether the deletion of the captured cluster, or of the failed cluster in a rollback,
// has yet to begin.
func clusterToDeleteExists(s state.Observed) bool {
	if !otherClusterRuns(s) {
		return false
	}
	return s.Cluster.UID == s.OldUID() || s.Cluster.Failed
}

func deletionTimedOut(s state.Observed) bool { return s.HasLeftovers() && s.Expired() }

func decideGiveUp(s state.Observed) steps.Decision {
	deleted := "the HelmRelease"
	if s.Namespace.Terminating {
		deleted = "the namespace"
	}
	return steps.RecordOutcome(state.Outcome{
		Reason: backupsv1alpha1.ReasonAborted,
		Resume: true,
		Message: fmt.Sprintf(
			"%s was deleted: the previous cluster is deleted and is not recreated; the Backup still exists", deleted),
	})
}

func decideForeignCluster(s state.Observed) steps.Decision {
	outcome := state.Outcome{
		Reason:         backupsv1alpha1.ReasonForeignCluster,
		Resume:         s.Bootstrapped(),
		KeepCheckpoint: true,
		Message: "another client created an EtcdCluster after the previous one was deleted, " +
			"and it does not hold the restored data: delete it and create a new RestoreJob",
	}
	if !outcome.Resume {
		outcome.Message += steps.SuspendedNote(s)
	}
	return steps.RecordOutcome(outcome)
}

func decideDeletionTimedOut(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason:         backupsv1alpha1.ReasonDeadlineExceeded,
		KeepCheckpoint: true,
		Message: fmt.Sprintf("the previous cluster is not gone after %s: %s. "+
			"Remove what holds it and create a new RestoreJob for the same Backup%s",
			s.Timeout(), s.DescribeLeftovers(), steps.SuspendedNote(s)),
	})
}

// beginDelete runs the last checks, and saves the intent to delete the cluster. Before it saves, it copies the S3
// credentials. The cleanup needs them to delete the staged snapshots, and the tenant's Secret may be gone by then.
func beginDelete(ctx context.Context, rc *steps.Context) error {
	if err := dryRunRecreate(ctx, rc); err != nil {
		return err
	}
	replanned, err := replanIfOutdated(ctx, rc)
	if err != nil {
		return err
	}
	if replanned {
		// Earlier rules now take or stage a snapshot again.
		return nil
	}
	if err := confirmSnapshots(ctx, rc); err != nil {
		return err
	}
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}

	rc.Checkpoint.SetIntent(checkpoint.StepDelete, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// cancelDelete withdraws the intent to delete, which returns the restore to its checks.
func cancelDelete(ctx context.Context, rc *steps.Context) error {
	delete(rc.Checkpoint.Steps, checkpoint.StepDelete)
	return rc.SaveCheckpoint(ctx)
}

// deleteCluster deletes exactly the version of the EtcdCluster that was captured, since a later edit would be lost. It
// first checks that the fence still works. It also checks the options unwritten and requireEmpty. After the deletion,
// it stops the members.
func deleteCluster(ctx context.Context, rc *steps.Context) error {
	memberPods, err := memberPodsToStop(ctx, rc)
	if err != nil {
		return err
	}
	if err := requireFence(ctx, rc); err != nil {
		return err
	}
	if err := requireUnmodified(ctx, rc); err != nil {
		return err
	}
	if err := requireEmpty(ctx, rc); err != nil {
		return err
	}

	// The cluster is read again to get a current resource version. The checks take time, and the operator constantly
	// updates the status of an unhealthy cluster.
	uid := rc.Cluster.GetUID()
	if err := steps.ObserveCluster(ctx, rc); err != nil {
		return err
	}
	if changedSinceCapture(rc, uid) {
		return fault.Conflictf(backupsv1alpha1.ReasonDeleting, "the EtcdCluster was changed meanwhile")
	}

	version := rc.Cluster.GetResourceVersion()
	exactlyThisVersion := client.Preconditions{UID: &uid, ResourceVersion: &version}
	// With foreground propagation the EtcdCluster would outlive its members, and the operator might recreate them.
	inBackground := client.PropagationPolicy(metav1.DeletePropagationBackground)
	err = rc.Client.Delete(ctx, rc.Cluster, exactlyThisVersion, inBackground, actionlog.Quiet)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonDeleting, "delete the EtcdCluster")
	}
	logDeletion(ctx, rc)
	// This is part of the same action, so that it comes before the garbage collector. It is never repeated.
	pods.StopQuickly(ctx, rc.Client, memberPods, stopMembersTimeout)
	// The worker that has verified the safety snapshot would hold its slot and its space while the new members start.
	rc.Background.Stop(rc.Job.UID)
	return nil
}

// changedSinceCapture reports whether the cluster with the given UID was replaced, or no longer matches its copy in the
// checkpoint. Edits do not count in a rollback, because the failed cluster was never captured.
func changedSinceCapture(rc *steps.Context, uid types.UID) bool {
	if rc.Cluster.GetUID() != uid {
		return true
	}
	edited := !rc.State.Cluster.Captured
	return edited && !rc.State.RollingBack()
}

// logDeletion logs the deletion and emits an event. The event is for users who find their etcd gone and do not know
// about the RestoreJob.
func logDeletion(ctx context.Context, rc *steps.Context) {
	purpose := fmt.Sprintf("to restore Backup %q", rc.Job.Spec.BackupRef.Name)
	if rc.State.RollingBack() {
		purpose = fmt.Sprintf("to roll back to Backup %q, the state before the restore", rc.State.Safety.Backup)
	}
	creator := creatorOf(rc.Job)
	actionlog.Log(ctx, actionlog.Delete, actionlog.Object("EtcdCluster", rc.Cluster),
		"deleted the EtcdCluster "+purpose,
		"cluster", rc.Cluster.GetName(),
		"uid", rc.Cluster.GetUID(),
		"restorejob", rc.Job.Name,
		"made by", creator)

	var eventTarget runtime.Object = rc.Cluster
	if rc.Release != nil {
		eventTarget = rc.Release.Object
	}
	note := fmt.Sprintf("EtcdCluster %q was deleted %s, and will be recreated with that data. "+
		"Deleted by RestoreJob %q, created by %s", rc.Cluster.GetName(), purpose, rc.Job.Name, creator)
	rc.Events.Eventf(eventTarget, rc.Job, corev1.EventTypeNormal, backupsv1alpha1.ReasonDeleting, "Restore",
		"%s", status.Brief(note))
}

// creatorOf returns the field manager that created a RestoreJob. That is the manager of spec.backupRef, since other
// managers only add finalizers.
func creatorOf(job *backupsv1alpha1.RestoreJob) string {
	for _, entry := range job.GetManagedFields() {
		if entry.FieldsV1 != nil && strings.Contains(entry.FieldsV1.GetRawString(), `"f:backupRef"`) {
			return entry.Manager
		}
	}
	return "an unknown client"
}

// requireEmpty refuses the deletion if the restore has the option requireEmpty, unless the leader reports that no key
// was ever written. A leader has every committed write, so the other members may still be joining.
func requireEmpty(ctx context.Context, rc *steps.Context) error {
	if !rc.Checkpoint.RequireEmpty || rc.State.RollingBack() {
		return nil
	}
	answers, _, err := liveAnswers(ctx, rc)
	if err != nil {
		return err
	}

	const initialRevision = 1
	if revision := highestRevision(answers); revision > initialRevision {
		return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
			"spec.options.requireEmpty is set, but etcd has been written to (revision %d). Nothing was deleted. "+
				"To replace its data, restore without that option, or recover with --overwrite", revision)
	}
	for _, answer := range answers {
		if answer.IsLeader {
			return nil
		}
	}
	return errors.New("waiting for a leader to confirm that etcd is empty")
}

// compareTimeout bounds the check of one member, which may have to list all keys.
const compareTimeout = 3 * time.Minute

// requireUnmodified refuses the deletion if the restore has the option unwritten and etcd was modified after the
// backup. Writes that arrive after this check are still lost. A rollback is not checked, because it deletes the failed
// cluster and not the cluster that was backed up.
func requireUnmodified(ctx context.Context, rc *steps.Context) error {
	if !rc.Checkpoint.RequireUnmodified || rc.State.RollingBack() {
		return nil
	}
	hosts, err := rc.Members().MemberHosts(ctx, rc.Cluster)
	if err != nil {
		return err
	}
	config, err := rc.TLS(ctx, rc.Cluster)
	if err != nil {
		return err
	}

	// The first member that answers decides.
	lastErr := errors.New("there is no member")
	for _, host := range hosts {
		revision, err := writeAfterBackup(ctx, rc, members.MemberTarget(host, config))
		if err != nil {
			lastErr = err
			continue
		}
		if revision > 0 {
			return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
				"etcd was modified after the backup (revision %d). "+
					"Nothing was deleted. Stop all writers and take a new backup", revision)
		}
		return nil
	}

	if errors.Is(lastErr, etcd.ErrCompacted) {
		return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
			"etcd has compacted the history that shows whether it was modified after the backup. "+
				"Nothing was deleted. Take a new backup")
	}
	return fmt.Errorf("check whether etcd was modified after the backup: %w", lastErr)
}

// writeAfterBackup asks a member for a revision at which etcd was modified after the backup. It returns 0 if there is
// none.
func writeAfterBackup(ctx context.Context, rc *steps.Context, member etcd.Target) (int64, error) {
	history, err := rc.Dialer.DialHistory(member)
	if err != nil {
		return 0, err
	}
	defer func() { _ = history.Close() }()

	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	verified := rc.Checkpoint.Verified
	return history.WrittenSince(ctx, etcd.Baseline{Revision: verified.Revision, UnleasedKeys: verified.UnleasedKeys})
}

// ObserveLeftovers lists the remaining objects of the previous cluster, between its deletion and the recreation.
func ObserveLeftovers(ctx context.Context, rc *steps.Context) error {
	if !mayHaveLeftovers(rc.State) {
		return nil
	}
	cluster := client.ObjectKey{Namespace: rc.Job.Namespace, Name: rc.Application()}
	leftovers, err := cozystack.Leftovers(ctx, rc.Uncached, cluster)
	if err != nil {
		return err
	}

	overdue := rc.State.Now.Sub(rc.State.Checkpoint.IntentAt(checkpoint.StepDelete)) > stuckPodGrace
	for _, object := range leftovers {
		description := object.Kind + " " + object.Name
		if object.DeletionTimestamp != nil {
			description += state.HeldBy(object.Finalizers)
		}
		if object.Kind == "Pod" && overdue {
			description += " (if its node is down, make sure that it is off and delete the Pod with --force)"
		}
		rc.State.Leftovers = append(rc.State.Leftovers, description)
	}
	return nil
}

// mayHaveLeftovers reports whether the restore is between the deletion of a cluster and the recreation.
func mayHaveLeftovers(s state.Observed) bool {
	if s.Checkpoint == nil || !s.Checkpoint.HasIntent(checkpoint.StepDelete) {
		return false
	}
	if s.Ours() || state.Terminal(s) {
		return false
	}
	// Decided means that the outcome is recorded. Nothing is deleted after that.
	deletionIsNext := otherClusterRuns(s) && !state.Decided(s)
	return !deletionIsNext
}
