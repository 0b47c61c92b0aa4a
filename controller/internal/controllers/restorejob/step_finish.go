package restorejob

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// finalizeClusterRules undo the temporary changes to the recreated EtcdCluster, and add the restore to its history.
var finalizeClusterRules = []rule{
	{Name: "ResetProgressDeadline",
		When: func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && s.Cluster.DeadlineRaised },
		Then: func(state.Observed) decision {
			return do("ResetProgressDeadline", (*reconcileContext).resetProgressDeadline, backupsv1alpha1.ReasonResuming,
				"resetting spec.progressDeadlineSeconds").With(detail{Refresh: true})
		}},
	{Name: "ResetFieldOwnersAgain",
		When: func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && !s.Cluster.FieldsOwned },
		Then: decideResetFieldOwners},
	{Name: "RecordHistory", When: needsHistory, Then: func(state.Observed) decision {
		return do("RecordHistory", (*reconcileContext).recordHistory, backupsv1alpha1.ReasonResuming,
			"adding the restore to the EtcdCluster's history").With(detail{Refresh: true})
	}},
}

// keepCheckpointRules keep a checkpoint that has the only copy of the cluster's spec.
var keepCheckpointRules = []rule{
	{Name: "KeepCheckpoint",
		When: func(s state.Observed) bool { return !s.Checkpoint.Outcome.KeepCheckpoint && specOnlyInCheckpoint(s) },
		Then: func(state.Observed) decision {
			return persist("KeepCheckpoint", (*reconcileContext).keepCheckpoint, backupsv1alpha1.ReasonManualActionRequired,
				"there is no cluster: the captured spec is kept for a new RestoreJob")
		}},
}

// resultRules write the outcome to the status.
var resultRules = []rule{
	{Name: "ControlPlaneNotReady",
		When: func(s state.Observed) bool { return s.Checkpoint.Outcome.Succeeded && len(unreadyControlPlanes(s)) > 0 },
		Then: decideControlPlaneNotReady},
	{Name: "Succeeded",
		When: func(s state.Observed) bool { return s.Checkpoint.Outcome.Succeeded },
		Then: func(s state.Observed) decision {
			message := s.Checkpoint.Outcome.Message + aftermathNote(s)
			if target := s.Checkpoint.Target; target != "" {
				message += ". Recovery target: " + target
			}
			message += s.Checkpoint.WarningsNote()
			if note := s.Checkpoint.FromMirror; note != "" {
				message += ". Warning: " + note
			}
			return decide.Succeed(s.Checkpoint.Outcome.Reason, "%s", message)
		}},
	{Name: "Failed", When: always, Then: func(s state.Observed) decision {
		return decide.Fail(s.Checkpoint.Outcome.Reason, "%s%s", s.Checkpoint.Outcome.Message, aftermathNote(s))
	}},
}

// recordOutcome saves how the restore ends. The rules of the phase "outcome recorded" then carry it out.
func recordOutcome(o state.Outcome) decision {
	save := func(rc *reconcileContext, ctx context.Context) error { return rc.saveOutcome(ctx, o) }
	return persist("RecordOutcome", save, o.Reason, "%s", o.Message).With(detail{Outcome: o, Retry: retryForever})
}

// saveOutcome also stops the job's background work.
func (rc *reconcileContext) saveOutcome(ctx context.Context, o state.Outcome) error {
	rc.Background.Stop(rc.Job.UID)
	o.At = metav1.NewTime(rc.Now())
	rc.Checkpoint.Outcome = &o
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) resetProgressDeadline(ctx context.Context) error {
	after := rc.Cluster.DeepCopy()
	if captured, set := clusterspec.CapturedDeadline(rc.Checkpoint); set {
		if err := unstructured.SetNestedField(after.Object, captured, "spec", "progressDeadlineSeconds"); err != nil {
			return err
		}
	} else {
		unstructured.RemoveNestedField(after.Object, "spec", "progressDeadlineSeconds")
	}
	return rc.patchCluster(ctx, after, "reset the EtcdCluster's spec.progressDeadlineSeconds")
}

// needsHistory reports whether a restore has succeeded and is not in its cluster's history yet.
func needsHistory(s state.Observed) bool {
	return state.Decided(s) && s.Checkpoint.Outcome.Succeeded && !s.Checkpoint.DryRun &&
		(s.Ours() || (s.Checkpoint.Live() && s.Cluster != nil)) && !s.Cluster.Deleting && !s.Cluster.RestoreListed
}

func (rc *reconcileContext) recordHistory(ctx context.Context) error {
	after := rc.Cluster.DeepCopy()
	if err := clusterspec.AddToHistory(after, rc.Checkpoint); err != nil {
		return err
	}
	return rc.patchCluster(ctx, after, "add the restore to the EtcdCluster's history")
}

// specOnlyInCheckpoint reports whether the captured cluster is gone although its application is not being deleted.
func specOnlyInCheckpoint(s state.Observed) bool {
	return s.Checkpoint.FromLive && !s.Checkpoint.DryRun && !s.Bootstrapped() && !s.Namespace.Terminating && !s.ReleaseDeleted()
}

// aftermathNote ends the final message with what the restore has not put back.
func aftermathNote(s state.Observed) string {
	note := ""
	if s.Checkpoint.Outcome.Resume && s.Release != nil && s.Release.Suspended && !mayResume(s) {
		note = suspendedNote(s) + ": create a new RestoreJob"
	}
	if s.Checkpoint.UninstallNote != "" {
		note += ". " + s.Checkpoint.UninstallNote
	}
	return controlPlanesNote(s) + note + fenceNote(s)
}

func (rc *reconcileContext) keepCheckpoint(ctx context.Context) error {
	rc.Checkpoint.Outcome.KeepCheckpoint = true
	return rc.saveCheckpoint(ctx)
}
