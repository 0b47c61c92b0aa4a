package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Requeue intervals for the answers of members, which no watch covers.
const (
	recheckEtcd    = 500 * time.Millisecond
	recheckUnready = 2 * time.Second // while no member is ready
)

// RecreateRules create the EtcdCluster from the checkpoint.
var RecreateRules = []steps.Rule{
	{Name: "Recreate",
		When: func(s state.Observed) bool { return s.Cluster == nil },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Recreate", recreateCluster, backupsv1alpha1.ReasonRecreating,
				"recreating the EtcdCluster from the snapshot").With(steps.Detail{Retry: steps.RetryLate})
		}},
	{Name: "ResetFieldOwners",
		When: func(s state.Observed) bool { return !s.Cluster.FieldsOwned },
		Then: decideResetFieldOwners},
}

// HealthRules wait until the recreated cluster is healthy, or the deadline has passed. The last rule always applies.
var HealthRules = []steps.Rule{
	{Name: "BootstrapFailed",
		When: func(s state.Observed) bool { return s.Cluster.BootstrapFailed != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonBootstrapFailed, Resume: s.Bootstrapped(),
				KeepCheckpoint: !s.Bootstrapped(), Message: fmt.Sprintf(
					"the operator permanently gave up on the first member: %s%s. %s",
					s.Cluster.BootstrapFailed, problemsNote(s), Remedy(s))})
		}},
	{Name: "Disarm", When: hasStaleNoSpaceAlarm, Then: func(state.Observed) steps.Decision {
		return steps.Do("Disarm", disarm, backupsv1alpha1.ReasonDisarming,
			"clearing the NOSPACE alarm that came with the snapshot: the database fits its quota")
	}},
	{Name: "Defragment",
		When: func(s state.Observed) bool { return nextToDefragment(s) != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("Defragment", defragment, backupsv1alpha1.ReasonDefragmenting,
				"defragmenting member %s: its database file is near its quota", nextToDefragment(s))
		}},
	{Name: "Healthy", When: state.Observed.Healthy, Then: func(s state.Observed) steps.Decision {
		return steps.RecordOutcome(state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded,
			Message: fmt.Sprintf(
				"%s the %s data at revision %d%s", membersHold(s), text.Form(s.Cluster.Replicas, "restored", "same"), s.Revision(),
				keepSecretNote(s))})
	}},
	{Name: "ExpiredNoQuorum",
		When: func(s state.Observed) bool { return s.Expired() && s.Cluster.ClusterID == "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonDeadlineExceeded, KeepCheckpoint: true,
				Message: fmt.Sprintf(
					"no quorum formed within %s%s. %s", s.Timeout(), problemsNote(s), Remedy(s))})
		}},
	{Name: "ExpiredMismatch",
		When: func(s state.Observed) bool { return s.Expired() && s.DefiniteMismatch() != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonDataMismatch, Resume: s.Bootstrapped(),
				Message: fmt.Sprintf(
					"the restored data are not as expected after %s: %s. The cluster was kept: check it, or create a new RestoreJob",
					s.Timeout(), s.DefiniteMismatch())})
		}},
	{Name: "ExpiredIncomplete", When: state.Observed.Expired, Then: func(s state.Observed) steps.Decision {
		return steps.RecordOutcome(state.Outcome{Reason: backupsv1alpha1.ReasonIncomplete, Resume: s.Bootstrapped(), Message: fmt.Sprintf(
			"the restored cluster serves, but not all members are healthy after %s: %s%s%s. It is kept, "+
				"and the operator continues to reconcile it", s.Timeout(), s.Progress(), mismatchNote(s), problemsNote(s))})
	}},
	{Name: "CheckMembers", When: state.Observed.Complete, Then: func(s state.Observed) steps.Decision {
		missing := cmp.Or(s.Mismatch(), "waiting for the members' answers")
		return steps.Decide.Wait(recheckEtcd, backupsv1alpha1.ReasonVerifying, "%s", missing)
	}},
	{Name: "WaitServing",
		When: func(s state.Observed) bool { return s.Cluster.ClusterID != "" && !s.Job.Serving && len(s.Members) > 0 },
		Then: func(s state.Observed) steps.Decision {
			again := recheckEtcd
			if !s.AnyReady() {
				again = recheckUnready
			}
			return steps.Decide.Wait(again, backupsv1alpha1.ReasonWaitingForMembers, "%s; waiting for the first answer%s",
				s.Progress(), problemsNote(s))
		}},
	{Name: "WaitMembers", When: steps.Always, Then: func(s state.Observed) steps.Decision {
		again := steps.Recheck
		if s.Bootstrapped() && !s.AnyReady() {
			again = recheckUnready
		}
		return steps.Decide.Wait(again, backupsv1alpha1.ReasonWaitingForMembers, "%s%s", s.Progress(), problemsNote(s))
	}},
}

func decideResetFieldOwners(state.Observed) steps.Decision {
	return steps.Do("ResetFieldOwners", resetFieldOwners, backupsv1alpha1.ReasonRecreating,
		"restoring the field managers of the EtcdCluster").With(steps.Detail{Refresh: true, Retry: steps.RetryLate})
}

func recreateCluster(ctx context.Context, rc *steps.Context) error {
	err := rc.Client.Create(ctx, clusterspec.Recreated(rc.Checkpoint), client.FieldOwner(fieldmanager.Restore))
	return classifyCreateError(err, "recreate the EtcdCluster")
}

// classifyCreateError treats NotFound as transient and not as a conflict: a missing namespace or kind needs back-off.
func classifyCreateError(err error, what string) error {
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonRecreateRefused, what)
}

// resetFieldOwners gives each field of the EtcdCluster back to its previous field manager.
func resetFieldOwners(ctx context.Context, rc *steps.Context) error {
	after := rc.Cluster.DeepCopy()
	after.SetManagedFields(clusterspec.DesiredManagedFields(rc.Cluster, rc.Checkpoint))
	return rc.PatchCluster(ctx, after, "restore the field managers of the EtcdCluster")
}

// hasStaleNoSpaceAlarm reports whether NOSPACE is the only alarm although all members are below their quota. The alarm came with the
// snapshot, and etcd never clears it. It keeps the first member unready, so it must be cleared before the cluster can grow.
func hasStaleNoSpaceAlarm(s state.Observed) bool {
	if !s.Bootstrapped() || !s.Full() {
		return false
	}
	for _, m := range s.Members {
		e := m.Etcd
		if e.Queried && e.Error == "" && (e.ClusterID != s.Cluster.ClusterID || e.Revision < s.Checkpoint.Revision ||
			e.DBSize >= s.Cluster.QuotaBytes) {
			return false
		}
	}
	return true
}

// disarm clears the alarm for the whole cluster, through the first member that answers. It is idempotent.
func disarm(ctx context.Context, rc *steps.Context) error {
	config, err := rc.TLS(ctx, rc.Cluster)
	if err != nil {
		return fmt.Errorf("clear the NOSPACE alarm: %w", err)
	}
	var targets []etcd.Target
	for _, m := range rc.State.Members {
		targets = append(targets, members.MemberTarget(m.Host, config))
	}
	return rc.Members().DisarmNoSpace(ctx, false, targets...)
}

// nextToDefragment returns the member to defragment now, or "". A member does not answer meanwhile, so all must be available and done with
// compaction. The leader is last.
func nextToDefragment(s state.Observed) string {
	if s.Expired() || !s.Bootstrapped() || (!s.Complete() && !s.Full()) {
		return ""
	}
	next, leader := "", ""
	for _, m := range s.Members {
		switch e := m.Etcd; {
		case !e.Queried || e.Error != "" || !e.Compacted || e.ClusterID != s.Cluster.ClusterID || e.Revision < s.Checkpoint.Revision:
			return ""
		case m.Defragmented || !s.NearQuota(m):
		case e.IsLeader:
			leader = m.Name
		case next == "":
			next = m.Name
		}
	}
	return cmp.Or(next, leader)
}

// defragment defragments one member and records that, so that a file that stays large is not defragmented again. After a timeout the
// member continues on its own.
func defragment(ctx context.Context, rc *steps.Context) error {
	name := nextToDefragment(rc.State)
	member := rc.State.Members[slices.IndexFunc(rc.State.Members, func(m observed.Member) bool { return m.Name == name })]
	config, err := rc.TLS(ctx, rc.Cluster)
	if err == nil {
		err = rc.Members().WithBackend(ctx, members.MemberTarget(member.Host, config),
			func(ctx context.Context, u etcd.Backend) error { return u.Defragment(ctx) })
	}
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("defragment member %s: %w", name, err)
	}
	rc.Checkpoint.Defragmented = append(slices.Clone(rc.Checkpoint.Defragmented), name)
	return rc.SaveCheckpoint(ctx)
}

func membersHold(s state.Observed) string {
	if s.Cluster.Replicas == 1 {
		return fmt.Sprintf("the only member of cluster %s holds", s.Cluster.ClusterID)
	}
	return fmt.Sprintf("all %d members of cluster %s hold", s.Cluster.Replicas, s.Cluster.ClusterID)
}

func problemsNote(s state.Observed) string {
	if s.MemberProblems == "" {
		return ""
	}
	return " (" + s.MemberProblems + ")"
}

// mismatchNote says why a complete cluster is not healthy.
func mismatchNote(s state.Observed) string {
	if !s.Complete() {
		return ""
	}
	return ", but " + s.Mismatch()
}

// keepSecretNote names the Secret that the first member still needs.
func keepSecretNote(s state.Observed) string {
	for _, m := range s.Members {
		if m.Credentials != "" {
			return fmt.Sprintf(". Keep Secret %q until the Pod of member %s is replaced: it read the snapshot with it, "+
				"and cannot start again on its node without it", m.Credentials, m.Name)
		}
	}
	return ""
}

// Remedy says what to do if no cluster came up.
func Remedy(s state.Observed) string {
	return "Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept" + safetyNote(s) + steps.SuspendedNote(s)
}

func safetyNote(s state.Observed) string {
	if !s.Safety.Staged {
		return ""
	}
	return fmt.Sprintf("; the state before the restore is in Backup %q", s.Safety.Backup)
}

// FinalizeClusterRules undo the temporary changes to the recreated EtcdCluster.
var FinalizeClusterRules = []steps.Rule{
	{Name: "ResetProgressDeadline",
		When: func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && s.Cluster.DeadlineRaised },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("ResetProgressDeadline", resetProgressDeadline, backupsv1alpha1.ReasonResuming,
				"resetting spec.progressDeadlineSeconds").With(steps.Detail{Refresh: true})
		}},
	{Name: "ResetFieldOwnersAgain",
		When: func(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting && !s.Cluster.FieldsOwned },
		Then: decideResetFieldOwners},
}

func resetProgressDeadline(ctx context.Context, rc *steps.Context) error {
	after := rc.Cluster.DeepCopy()
	if captured, set := clusterspec.CapturedDeadline(rc.Checkpoint); set {
		if err := unstructured.SetNestedField(after.Object, captured, "spec", "progressDeadlineSeconds"); err != nil {
			return err
		}
	} else {
		unstructured.RemoveNestedField(after.Object, "spec", "progressDeadlineSeconds")
	}
	return rc.PatchCluster(ctx, after, "reset the EtcdCluster's spec.progressDeadlineSeconds")
}
