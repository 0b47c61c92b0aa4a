package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// DeleteIntentTTL is how long an intent to delete is valid. The checks that it rests on ran just before it was saved.
const DeleteIntentTTL = time.Minute

// BeginDeleteRules save the intent to delete, after the last checks.
var BeginDeleteRules = []steps.Rule{
	{Name: "BeginDelete", When: steps.Always, Then: func(state.Observed) steps.Decision {
		return steps.Persist("BeginDelete", beginDelete, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
	}},
}

// DeleteRules delete the previous cluster, or the failed one in a rollback, and wait until it is gone. From the deletion on, the restore
// runs to its end even if the RestoreJob is deleted.
var DeleteRules = []steps.Rule{
	{Name: "NoCheckpoint",
		When: func(s state.Observed) bool { return s.Checkpoint == nil },
		Then: func(state.Observed) steps.Decision {
			return steps.Decide.Wait(steps.Recheck, backupsv1alpha1.ReasonProgressing, "neither the request nor the checkpoint was read")
		}},
	{Name: "CancelDelete", When: DeleteIntentExpired, Then: func(state.Observed) steps.Decision {
		return steps.Persist("CancelDelete", cancelDelete, backupsv1alpha1.ReasonDeleting,
			"the EtcdCluster still exists, and something may have changed since: checking everything again")
	}},
	{Name: "GiveUp",
		When: func(s state.Observed) bool { return s.Namespace.Terminating || s.ReleaseDeleted() },
		Then: func(s state.Observed) steps.Decision {
			what := "the namespace"
			if !s.Namespace.Terminating {
				what = "the HelmRelease"
			}
			return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonAborted, Resume: true, Message: fmt.Sprintf(
				"%s was deleted: the previous cluster is deleted and is not recreated; the Backup still exists", what)})
		}},
	{Name: "ExtendDeadline", When: state.Observed.NeedsGrace, Then: steps.DecideExtendDeadline},
	{Name: "FenceAgain",
		When: func(s state.Observed) bool { return !s.Lock.Fenced || (!s.Lock.Mine && s.Lock.Ahead == "") },
		Then: decideFence},
	{Name: "SuspendAgain",
		When: func(s state.Observed) bool {
			return s.Release != nil && s.Release.ForeignRelease == "" && !releaseHeld(s)
		},
		Then: decideSuspend},
	{Name: "ShowRollback",
		When: func(s state.Observed) bool { return s.RollingBack() && !s.Job.RollbackShown },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Persist("ShowRollback", nil, backupsv1alpha1.ReasonRollingBack,
				"%s: rolling back to Backup %q, the state before the restore", s.Checkpoint.Cause, s.Safety.Backup))
		}},
	{Name: "Delete",
		When: func(s state.Observed) bool {
			return s.OtherClusterExists() && (s.Cluster.UID == s.Checkpoint.OldUID || s.Cluster.Failed) && !s.Cluster.Deleting
		},
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Delete", deleteCluster, backupsv1alpha1.ReasonDeleting, "deleting the EtcdCluster")
		}},
	{Name: "Foreign",
		When: func(s state.Observed) bool { return s.OtherClusterExists() && !s.Cluster.Deleting },
		Then: func(s state.Observed) steps.Decision {
			o := state.Outcome{Reason: backupsv1alpha1.ReasonForeignCluster, Resume: s.Bootstrapped(), KeepCheckpoint: true}
			o.Message = "another client created an EtcdCluster after the previous one was deleted, " +
				"and it does not hold the restored data: delete it and create a new RestoreJob"
			if !o.Resume {
				o.Message += steps.SuspendedNote(s)
			}
			return steps.RecordOutcome(o)
		}},
	{Name: "RollbackStuck",
		When: func(s state.Observed) bool { return s.RollingBack() && s.HasLeftovers() && s.Expired() },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(RollbackFailedOutcome(s,
				fmt.Sprintf("the failed cluster is not gone after %s: %s", s.Timeout(), s.DescribeLeftovers())))
		}},
	{Name: "ExpiredDeleting",
		When: func(s state.Observed) bool { return s.HasLeftovers() && s.Expired() },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonDeadlineExceeded, KeepCheckpoint: true,
				Message: fmt.Sprintf(
					"the previous cluster is not gone after %s: %s. Remove what holds it and create a new RestoreJob for the same Backup%s",
					s.Timeout(), s.DescribeLeftovers(), steps.SuspendedNote(s))})
		}},
	{Name: "WaitGone", When: state.Observed.HasLeftovers, Then: func(s state.Observed) steps.Decision {
		return steps.Decide.Wait(steps.Recheck, backupsv1alpha1.ReasonWaitingForDeletion, "waiting until the previous cluster is gone: %s",
			s.DescribeLeftovers())
	}},
	{Name: "ShowDeleted",
		When: func(s state.Observed) bool { return s.Cluster == nil && !s.Job.Deleted },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Persist("ShowDeleted", nil, backupsv1alpha1.ReasonRecreating,
				"nothing is left of the previous cluster %s",
				s.Checkpoint.OldUID))
		}},
}

// DeleteIntentExpired reports whether the captured cluster still exists and the intent no longer holds: no controller was running, the
// cluster was edited, or the deadline has passed. Nothing is lost yet, so all checks run again.
func DeleteIntentExpired(s state.Observed) bool {
	if s.RollingBack() || !s.OtherClusterExists() || s.Cluster.Deleting || s.Cluster.UID != s.Checkpoint.OldUID {
		return false
	}
	late := s.Expired() || !s.Now.Before(s.Checkpoint.DeleteAt.Add(DeleteIntentTTL))
	return late || steps.CaptureIsStale(s) || s.Namespace.Terminating || s.ReleaseDeleted()
}

func beginDelete(ctx context.Context, rc *steps.Context) error {
	if err := dryRunRecreate(ctx, rc); err != nil {
		return err
	}
	if again, err := replanIfOutdated(ctx, rc); again || err != nil {
		return err
	}
	if err := confirmStaged(ctx, rc); err != nil {
		return err
	}
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}
	rc.Checkpoint.SetIntent(checkpoint.StepDelete, rc.Now())
	return rc.SaveCheckpoint(ctx)
}

// deleteCluster deletes exactly the version that was captured, since a later edit would be lost. It uses background propagation: in the
// foreground the object would outlive its members, and the operator might recreate them.
func deleteCluster(ctx context.Context, rc *steps.Context) error {
	if err := requireFence(ctx, rc); err != nil {
		return err
	}
	if err := requireUnwritten(ctx, rc); err != nil {
		return err
	}
	uid := rc.Cluster.GetUID()
	// Read it again: the checks take time, and the operator of an unhealthy cluster updates its status constantly.
	if err := steps.ObserveCluster(ctx, rc); err != nil {
		return err
	}
	if rc.Cluster.GetUID() != uid || (!rc.State.RollingBack() && !rc.State.Cluster.Captured) {
		return fault.Conflictf(backupsv1alpha1.ReasonDeleting, "the EtcdCluster was changed meanwhile")
	}
	version := rc.Cluster.GetResourceVersion()
	err := rc.Client.Delete(ctx, rc.Cluster, client.Preconditions{UID: &uid, ResourceVersion: &version},
		client.PropagationPolicy(metav1.DeletePropagationBackground), actionlog.Quiet)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err == nil {
		logDeletion(ctx, rc)
	}
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonDeleting, "delete the EtcdCluster")
}

// logDeletion logs the deletion and emits an event, for users who find their etcd gone and do not know of the RestoreJob.
func logDeletion(ctx context.Context, rc *steps.Context) {
	why := fmt.Sprintf("to restore Backup %q", rc.Job.Spec.BackupRef.Name)
	if rc.State.RollingBack() {
		why = fmt.Sprintf("to roll back to Backup %q, the state before the restore", rc.State.Safety.Backup)
	}
	by := "an unknown client"
	created := func(m metav1.ManagedFieldsEntry) bool { // other managers only add finalizers
		return m.FieldsV1 != nil && strings.Contains(m.FieldsV1.GetRawString(), `"f:backupRef"`)
	}
	if i := slices.IndexFunc(rc.Job.GetManagedFields(), created); i >= 0 {
		by = rc.Job.GetManagedFields()[i].Manager
	}
	actionlog.Log(ctx, actionlog.Delete, actionlog.Object("EtcdCluster", rc.Cluster), "deleted the EtcdCluster "+why,
		"cluster", rc.Cluster.GetName(), "uid", rc.Cluster.GetUID(), "restorejob", rc.Job.Name, "made by", by)
	var about runtime.Object = rc.Cluster
	if rc.Release != nil {
		about = rc.Release.Object
	}
	rc.Events.Eventf(about, rc.Job, corev1.EventTypeNormal, backupsv1alpha1.ReasonDeleting, "Restore", "%s",
		status.Brief(fmt.Sprintf("EtcdCluster %q was deleted %s, and will be recreated with that data. Deleted by RestoreJob %q, "+
			"created by %s", rc.Cluster.GetName(), why, rc.Job.Name, by)))
}

// compareTimeout bounds the check of one member, which may have to list all keys.
const compareTimeout = 3 * time.Minute

// requireUnwritten refuses the deletion if the option unwritten is set and etcd was modified after the backup. Later writes are lost.
func requireUnwritten(ctx context.Context, rc *steps.Context) error {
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
	problem := errors.New("there is no member")
	for _, host := range hosts {
		var at int64
		if at, problem = writtenSince(ctx, rc, members.MemberTarget(host, config)); problem != nil {
			continue // try the next member
		}
		if at > 0 {
			return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
				"etcd was modified after the backup (revision %d). Nothing was deleted. Stop all writers and take a new backup", at)
		}
		return nil
	}
	if errors.Is(problem, etcd.ErrCompacted) {
		return fault.Terminalf(backupsv1alpha1.ReasonWrittenSince,
			"etcd has compacted the history that shows whether it was modified after the backup. Nothing was deleted. Take a new backup")
	}
	return fmt.Errorf("check whether etcd was modified after the backup: %w", problem)
}

func writtenSince(ctx context.Context, rc *steps.Context, member etcd.Target) (int64, error) {
	changes, err := rc.Dialer.DialHistory(member)
	if err != nil {
		return 0, err
	}
	defer func() { _ = changes.Close() }()
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	verified := rc.Checkpoint.Verified
	return changes.WrittenSince(ctx, etcd.Baseline{Revision: verified.Revision, UnleasedKeys: verified.UnleasedKeys})
}

// ObserveLeftovers lists the remaining objects of the previous cluster, between its deletion and the recreation.
func ObserveLeftovers(ctx context.Context, rc *steps.Context) error {
	s := rc.State
	deleteIsNext := s.OtherClusterExists() && !s.Cluster.Deleting && !state.Decided(s)
	if s.Checkpoint == nil || !s.Checkpoint.DeleteIntended || s.Ours() || deleteIsNext || state.Terminal(s) {
		return nil
	}
	left, err := cozystack.Leftovers(ctx, rc.Reader, client.ObjectKey{Namespace: rc.Job.Namespace, Name: rc.Application()})
	for _, o := range left {
		text := o.Kind + " " + o.Name + state.HeldBy(o.Finalizers)
		if o.Kind == "Pod" && rc.State.Now.Sub(rc.State.Checkpoint.DeleteAt) > stuckPodGrace {
			text += " (if its node is down, make sure that it is off and delete the Pod with --force)"
		}
		rc.State.Leftovers = append(rc.State.Leftovers, text)
	}
	return err
}

func cancelDelete(ctx context.Context, rc *steps.Context) error {
	delete(rc.Checkpoint.Steps, checkpoint.StepDelete)
	return rc.SaveCheckpoint(ctx)
}
