package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// These are the requeue intervals for the answers of members, which no watch covers.
const (
	recheckEtcd = 500 * time.Millisecond
	// recheckUnready applies while no member is ready.
	recheckUnready = 2 * time.Second
	// recheckKeys applies once the keys are counted, because each count briefly delays the member's writes.
	recheckKeys = 5 * time.Second
)

// HealthRules wait until the recreated cluster is healthy, or the deadline has passed. The last rule always applies. A
// cluster is bootstrapped once it has formed a quorum. It is complete once all members have joined and are ready. It is
// full if it has the alarm NOSPACE and no other.
var HealthRules = []steps.Rule{
	{
		Name: "BootstrapFailed",
		When: func(s state.Observed) bool { return s.Cluster.BootstrapFailed != "" },
		Then: decideBootstrapFailed,
	},
	{
		Name: "Disarm",
		When: hasStaleNoSpaceAlarm,
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Disarm", disarmNoSpace, backupsv1alpha1.ReasonDisarming,
				"clearing the NOSPACE alarm that came with the snapshot: the database fits its quota")
		},
	},
	{
		Name: "Defragment",
		When: func(s state.Observed) bool { return nextToDefragment(s) != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("Defragment", defragmentNextMember, backupsv1alpha1.ReasonDefragmenting,
				"defragmenting member %s: its database file is near its quota", nextToDefragment(s))
		},
	},
	{Name: "Healthy", When: state.Observed.Healthy, Then: decideSucceeded},
	{
		Name: "ExpiredNoQuorum",
		When: func(s state.Observed) bool { return s.Expired() && !quorumFormed(s) },
		Then: decideNoQuorum,
	},
	{
		Name: "ExpiredMismatch",
		When: func(s state.Observed) bool { return s.Expired() && s.DefiniteMismatch() != "" },
		Then: decideDataMismatch,
	},
	{Name: "ExpiredIncomplete", When: state.Observed.Expired, Then: decideIncomplete},
	{Name: "CheckMembers", When: state.Observed.Complete, Then: decideCheckMembers},
	{Name: "WaitServing", When: awaitsFirstAnswer, Then: decideAwaitFirstAnswer},
	{Name: "WaitMembers", When: steps.Always, Then: decideAwaitMembers},
}

// quorumFormed reports whether the recreated cluster has ever had a quorum. Only then does it have a cluster ID.
func quorumFormed(s state.Observed) bool { return s.Cluster.ClusterID != "" }

// awaitsFirstAnswer reports whether the cluster has started, but the job has not seen it serve yet.
func awaitsFirstAnswer(s state.Observed) bool {
	started := quorumFormed(s) && len(s.Members) > 0
	return started && !s.Job.Serving
}

func decideBootstrapFailed(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason:         backupsv1alpha1.ReasonBootstrapFailed,
		Resume:         s.Bootstrapped(),
		KeepCheckpoint: !s.Bootstrapped(),
		Message: fmt.Sprintf("the operator permanently gave up on the first member: %s%s. %s",
			s.Cluster.BootstrapFailed, problemsNote(s), Remedy(s)),
	})
}

func decideSucceeded(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Succeeded: true,
		Reason:    backupsv1alpha1.ReasonSucceeded,
		Resume:    true,
		Message: fmt.Sprintf("%s the restored data at revision %d%s%s%s",
			membersHoldPhrase(s), s.Revision(), keyCountNote(s), hashNote(s), keptClaimNote(s)),
		KeepSecret: keepSecretNote(s),
	})
}

func decideNoQuorum(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason:         backupsv1alpha1.ReasonDeadlineExceeded,
		KeepCheckpoint: true,
		Message:        fmt.Sprintf("no quorum formed within %s%s. %s", s.Timeout(), problemsNote(s), Remedy(s)),
	})
}

func decideDataMismatch(s state.Observed) steps.Decision {
	return steps.RecordOutcome(state.Outcome{
		Reason: backupsv1alpha1.ReasonDataMismatch,
		Resume: s.Bootstrapped(),
		Message: fmt.Sprintf("the restored data are not as expected after %s: %s. "+
			"The cluster was kept: check it, or create a new RestoreJob", s.Timeout(), s.DefiniteMismatch()),
	})
}

func decideIncomplete(s state.Observed) steps.Decision {
	serving := servesClients(s)
	achieved := "has started"
	if serving {
		achieved = "serves"
	}
	return steps.RecordOutcome(state.Outcome{
		Reason:  backupsv1alpha1.ReasonIncomplete,
		Resume:  s.Bootstrapped(),
		Serving: serving,
		Message: fmt.Sprintf("the restored cluster %s, but not all members are healthy after %s: %s%s%s. "+
			"It is kept, and the operator continues to reconcile it",
			achieved, s.Timeout(), s.Progress(), mismatchNote(s), problemsNote(s)),
	})
}

func decideCheckMembers(s state.Observed) steps.Decision {
	interval := recheckEtcd
	if s.KeysAsked {
		interval = recheckKeys
	}
	return steps.Decide.Wait(interval, backupsv1alpha1.ReasonVerifying, "%s", s.Mismatch())
}

func decideAwaitFirstAnswer(s state.Observed) steps.Decision {
	interval := recheckEtcd
	if !s.AnyReady() {
		interval = recheckUnready
	}
	return steps.Decide.Wait(interval, backupsv1alpha1.ReasonWaitingForMembers,
		"%s; waiting for the first answer%s", s.Progress(), awaitedNote(s))
}

func decideAwaitMembers(s state.Observed) steps.Decision {
	interval := steps.Recheck
	if s.Bootstrapped() && !s.AnyReady() {
		interval = recheckUnready
	}
	return steps.Decide.Wait(interval, backupsv1alpha1.ReasonWaitingForMembers, "%s%s", s.Progress(), awaitedNote(s))
}

// awaitedNote names the object that the restore waits for, even if nothing is known to be wrong with it.
func awaitedNote(s state.Observed) string {
	if s.MemberProblems != "" {
		return problemsNote(s)
	}
	for _, member := range s.Members {
		if !member.Ready {
			return " (EtcdMember " + member.Name + " is not ready)"
		}
	}
	return ""
}

// hasRestoredData reports whether an answer is from the recreated cluster, and has at least its start revision.
func hasRestoredData(s state.Observed, answer observed.MemberStatus) bool {
	return answer.ClusterID == s.Cluster.ClusterID && answer.Revision >= s.Checkpoint.BootstrapRevision()
}

// hasStaleNoSpaceAlarm reports whether NOSPACE is the only alarm although all members are below their quota. The alarm
// came with the snapshot, and etcd never clears it. The alarm keeps the first member unready, so no other member joins
// until the restore clears it.
func hasStaleNoSpaceAlarm(s state.Observed) bool {
	if !s.Bootstrapped() || !s.Full() {
		return false
	}
	for _, member := range s.Members {
		if !answered(member.Etcd) {
			continue
		}
		belowQuota := member.Etcd.DBSize < s.Cluster.QuotaBytes
		if !hasRestoredData(s, member.Etcd) || !belowQuota {
			return false
		}
	}
	return true
}

// disarmNoSpace clears the alarm for the whole cluster, through the first member that answers. It is idempotent.
func disarmNoSpace(ctx context.Context, rc *steps.Context) error {
	config, err := rc.TLS(ctx, rc.Cluster)
	if err != nil {
		return fmt.Errorf("clear the NOSPACE alarm: %w", err)
	}
	var targets []etcd.Target
	for _, member := range rc.State.Members {
		targets = append(targets, members.MemberTarget(member.Host, config))
	}
	const probeWithWrite = false
	return rc.Members().DisarmNoSpace(ctx, probeWithWrite, targets...)
}

// nextToDefragment returns the name of the member to defragment now, or "". The leader comes last.
func nextToDefragment(s state.Observed) string {
	if !mayDefragment(s) {
		return ""
	}
	leader := ""
	for _, member := range s.Members {
		if member.Defragmented || !s.NearQuota(member) {
			continue
		}
		if !member.Etcd.IsLeader {
			return member.Name
		}
		leader = member.Name
	}
	return leader
}

// mayDefragment reports whether the cluster can spare a member. A member does not answer during its defragmentation, so
// all members must be available, and done with their compaction.
func mayDefragment(s state.Observed) bool {
	if s.Expired() || !s.Bootstrapped() {
		return false
	}
	// A cluster whose database is full never becomes complete, so the restore does not wait for that.
	if !s.Complete() && !s.Full() {
		return false
	}
	for _, member := range s.Members {
		available := answered(member.Etcd) && hasRestoredData(s, member.Etcd)
		if !available || !member.Etcd.Compacted {
			return false
		}
	}
	return true
}

// defragmentNextMember defragments one member. It saves the member's name, so that each member is defragmented only
// once, even if its file stays large.
func defragmentNextMember(ctx context.Context, rc *steps.Context) error {
	name := nextToDefragment(rc.State)
	index := slices.IndexFunc(rc.State.Members, func(member observed.Member) bool { return member.Name == name })

	err := defragment(ctx, rc, rc.State.Members[index].Host)
	// A timeout is not a failure, because the member continues on its own.
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("defragment member %s: %w", name, err)
	}

	rc.Checkpoint.Defragmented = append(slices.Clone(rc.Checkpoint.Defragmented), name)
	return rc.SaveCheckpoint(ctx)
}

func defragment(ctx context.Context, rc *steps.Context, host string) error {
	config, err := rc.TLS(ctx, rc.Cluster)
	if err != nil {
		return err
	}
	target := members.MemberTarget(host, config)
	return rc.Members().WithBackend(ctx, target, func(ctx context.Context, backend etcd.Backend) error {
		return backend.Defragment(ctx)
	})
}

// membersHoldPhrase returns the start of a sentence about the members' data, in the singular or the plural.
func membersHoldPhrase(s state.Observed) string {
	if s.Cluster.Replicas == 1 {
		return fmt.Sprintf("the only member of cluster %s holds", s.Cluster.ClusterID)
	}
	return fmt.Sprintf("all %d members of cluster %s hold", s.Cluster.Replicas, s.Cluster.ClusterID)
}

// problemsNote returns the problems of the members' Pods in parentheses, or "".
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
	for _, member := range s.Members {
		if member.Credentials != "" {
			return fmt.Sprintf("Keep Secret %q until the Pod of member %s is replaced: "+
				"that Pod read the snapshot, and needs the Secret to start again on its node",
				member.Credentials, member.Name)
		}
	}
	return ""
}

// Remedy says what to do if no cluster came up.
func Remedy(s state.Observed) string {
	first := "Delete the EtcdCluster"
	if s.Cluster == nil {
		first = "Fix the cause"
	}
	return first + " and create a new RestoreJob; the captured spec is kept" + safetyNote(s) + steps.SuspendedNote(s)
}

// safetyNote names the Backup of the safety snapshot, if there is one.
func safetyNote(s state.Observed) string {
	if !s.Safety.Verified {
		return ""
	}
	return fmt.Sprintf("; the state before the restore is in Backup %q", s.Safety.Backup)
}
