package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// operation describes what BackupJobs, RestoreJobs and EtcdOpsRequests have in common.
type operation struct {
	client.Object
	etcd string
	// again are the plugin's arguments that create the same operation, if there are any.
	again []string
	// advice has the tables in which its reason is looked up, in that order.
	advice []map[string]advice
}

const startAnother = "A finished operation never runs again. Once the cause is gone, start another:"

// operation fills in the state, the advice for its reason, the lock holder and the controller.
func (w *walker) operation(ctx context.Context, f *Finding, op operation) kinds.State {
	s := kinds.StateOf(op.Object)
	f.State, f.Reason, f.Message, f.Problem = cmp.Or(s.Phase, stateNew), s.Reason, s.Message, s.Ended && !s.Succeeded
	a, known := lookup(s.Reason, op.advice...)
	op.again = slices.DeleteFunc(op.again, func(arg string) bool { return arg == a.without && arg != "" })
	if known && !s.Succeeded {
		w.apply(f, a, op.etcd, op.again)
	}
	switch {
	case s.Succeeded:
	case s.Ended && op.again != nil && !a.noRetry:
		f.retry = []hint.Step{{Text: startAnother, Command: w.Hints.Plugin(op.again...)}}
	case !s.Ended:
		f.because(w.controller(ctx, f, op.Object, s.Reason == ""))
		if s.Reason == backupsv1alpha1.ReasonWaitingForLock {
			f.because(w.lockHolder(ctx, op))
		}
		f.retry = []hint.Step{follow.HowToFollow(op.Object, w.Hints)}
	}
	return s
}

// Reasons whose cause is in the snapshot, or in the cluster.
var (
	snapshotReasons = []string{
		backupsv1alpha1.ReasonSnapshotPending, backupsv1alpha1.ReasonSnapshotRunning, backupsv1alpha1.ReasonSnapshotFailed,
		backupsv1alpha1.ReasonSafetySnapshotFailed,
	}
	clusterReasons = []string{
		backupsv1alpha1.ReasonWaitingForQuorum, backupsv1alpha1.ReasonQuorumLost, backupsv1alpha1.ReasonClusterNotFound,
		backupsv1alpha1.ReasonCorruptAlarm, backupsv1alpha1.ReasonNotRunning, backupsv1alpha1.ReasonSafetySnapshotFailed,
		backupsv1alpha1.ReasonWaitingForMembers, backupsv1alpha1.ReasonVerifying, backupsv1alpha1.ReasonWaitingForDeletion,
		backupsv1alpha1.ReasonRollingBack, backupsv1alpha1.ReasonIncomplete, backupsv1alpha1.ReasonBootstrapFailed,
		backupsv1alpha1.ReasonMemberPodStuck, backupsv1alpha1.ReasonDeadlineExceeded,
		opsv1alpha1.ReasonWaitingForMember, opsv1alpha1.ReasonOthersNotHealthy, opsv1alpha1.ReasonMemberNotBack, opsv1alpha1.ReasonNotInTime,
		opsv1alpha1.ReasonNobodyAnswers, opsv1alpha1.ReasonPodsEnded,
	}
)

// jobCauses adds the snapshot and the cluster, if the job's state points to them.
func (w *walker) jobCauses(ctx context.Context, f *Finding, job client.Object, etcd string) {
	if slices.Contains(snapshotReasons, f.Reason) {
		f.because(w.snapshotOf(ctx, job))
	}
	if f.Reason == backupsv1alpha1.ReasonSnapshotFailed || f.Reason == backupsv1alpha1.ReasonSafetySnapshotFailed {
		f.lastSteps = append(f.lastSteps, hint.Step{
			Text:    "If the message has an error of the store, correct the bucket, credentials, endpoint or CA. To check their configuration:",
			Command: w.Hints.Plugin("check"),
		})
	}
	if slices.Contains(clusterReasons, f.Reason) && etcd != "" {
		f.because(w.clusterNamed(ctx, etcd))
	}
}

func (w *walker) backupJob(ctx context.Context, f *Finding, job *backupsv1alpha1.BackupJob) {
	app := job.Spec.ApplicationRef
	again := []string{"backup", "--wait", command.TargetOf(app).Flag(), "--class=" + job.Spec.BackupClassName}
	if kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionResolved).Reason == backupsv1alpha1.ReasonDelegated {
		w.delegated(f, job, again)
		return
	}
	if !backupstrategy.IsEtcdApplication(app) {
		notAnEtcd(f, app.Kind, job.Status.Message)
		return
	}
	s := w.operation(ctx, f, operation{job, app.Name, again, []map[string]advice{jobAdvice, storeAdvice}})
	switch {
	case s.Succeeded && job.Status.BackupRef != nil:
		if backup := w.follow(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Status.BackupRef.Name}); backup.needsAttention() {
			f.because(backup)
		}
	case !s.Succeeded:
		w.jobCauses(ctx, f, job, app.Name)
	}
}

func notAnEtcd(f *Finding, kind, message string) {
	f.State, f.Message = "not for an etcd", message
	if kind == backupsv1alpha1.KubernetesApplicationKind {
		f.advise("The controller serves a Kubernetes application only if its BackupClass routes that kind to an Etcd strategy.", "")
		return
	}
	f.advise("The controller ignores applications of kind "+kind+". For an etcd, use kind Etcd and apiGroup apps.cozystack.io.", "")
}

func (w *walker) restoreJob(ctx context.Context, f *Finding, job *backupsv1alpha1.RestoreJob) {
	if job.IsDelegated() {
		w.delegated(f, job, restoreArgs(job))
		return
	}
	op := operation{Object: job, advice: []map[string]advice{restoreAdvice, recoveryAdvice, jobAdvice, storeAdvice}}
	if backup := (&backupsv1alpha1.Backup{}); w.get(ctx, job.Spec.BackupRef.Name, backup) == nil {
		if !backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
			notAnEtcd(f, backup.Spec.ApplicationRef.Kind, job.Status.Message)
			return
		}
		op.etcd, op.again = backup.Spec.ApplicationRef.Name, restoreArgs(job)
	}
	s := w.operation(ctx, f, op)
	w.disrupting = w.disrupting || s.Committed && !s.Ended
	if target := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionRecoveryTarget).Message; target != "" {
		f.detail("Recovery target: " + target)
	}
	if s.Ended && !s.Succeeded {
		f.Details = append(f.Details, leftBehind(job.Status.Conditions)...)
	}
	switch restart := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionConsumersRestarted); {
	case s.Succeeded && restart.Reason == backupsv1alpha1.ReasonConsumersNotRestarted:
		f.detail(restart.Message)
		f.advise("Delete the remaining Pods of the tenant API servers one at a time. They still cache what the restore undid.", "")
	case s.Reason == backupsv1alpha1.ReasonBackupNotReady:
		f.because(w.follow(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Spec.BackupRef.Name}))
	case s.Reason == backupsv1alpha1.ReasonSuspending:
		f.because(w.helmRelease(ctx, op.etcd))
	case !s.Succeeded:
		w.jobCauses(ctx, f, job, op.etcd)
	}
}

// restoreArgs returns the plugin's arguments that create the same job, or nil. A migration's Backup lacks all later writes, so its
// RestoreJob is repeated through the request.
func restoreArgs(job *backupsv1alpha1.RestoreJob) []string {
	flags, ok := restoreflags.Of(job).Flags()
	if !ok || slices.Contains(flags, "--unwritten") {
		return nil
	}
	if restoreflags.Of(job)[restoreflags.Undelete] != nil && kinds.StateOf(job).Reason == backupsv1alpha1.ReasonPauseNeeded {
		flags = append(flags, "--pause-control-plane") // it is not the default of an undelete
	}
	return append([]string{"restore", job.Spec.BackupRef.Name}, flags...)
}

// leftBehind describes what a failed restore has left: the safety snapshot, the suspension and the fence.
func leftBehind(conditions []metav1.Condition) (lines []string) {
	for _, c := range conditions {
		if c.Reason == backupsv1alpha1.ReasonLeftBehind || c.Reason == backupsv1alpha1.ReasonSafetySnapshotStored {
			lines = append(lines, c.Message)
		}
	}
	return lines
}

func (w *walker) request(ctx context.Context, f *Finding, r *opsv1alpha1.EtcdOpsRequest) {
	etcd := r.Spec.ClusterRef.Name
	s := w.operation(ctx, f, operation{r, etcd, requestArgs(r), []map[string]advice{requestAdvice}})
	w.disrupting = w.disrupting || s.Started && !s.Ended
	if r.Status.WaitingSince != nil && w.Now.Sub(r.Status.WaitingSince.Time) > slow && !s.Ended {
		f.Problem = true
	}
	switch edited := r.Labels[opsv1alpha1.LabelEdited] != ""; {
	case r.Status.Phase == opsv1alpha1.Proposed && r.AwaitsWord():
		w.proposal(f, r)
	case r.Status.Phase == opsv1alpha1.Skipped:
		f.Problem, f.retry = false, nil
		f.because(w.requestOn(ctx, etcd, func(o *opsv1alpha1.EtcdOpsRequest) bool { // the one that has superseded it
			return o.Spec.Type == r.Spec.Type && o.Status.Phase != opsv1alpha1.Skipped && !o.CreationTimestamp.Before(&r.CreationTimestamp)
		}))
	case edited && r.Status.Phase == opsv1alpha1.Failed:
		f.retry = []hint.Step{{
			Text: "Correct the values, or delete the request to retry them:", Command: w.Hints.Kubectl("delete", kinds.RefOf(r).Arg()),
		}}
	case edited && r.Status.Phase == opsv1alpha1.Denied:
		f.retry = []hint.Step{{Text: "The controller creates the request again, at the latest ten minutes after the denial."}}
	case f.Problem && s.Ended && f.retry == nil && requestArgs(r) == nil:
		f.retry = []hint.Step{{Text: "A finished operation never runs again. Create another EtcdOpsRequest."}}
	}
	if s.Succeeded {
		return
	}
	switch carrier := w.follow(ctx, kinds.Ref{Kind: kinds.Request, Name: r.Status.CarriedBy}); {
	case carrier != nil && carrier.State != string(opsv1alpha1.Successful):
		f.because(carrier)
	case r.Status.RestoreJob != "":
		f.because(w.follow(ctx, kinds.Ref{Kind: kinds.RestoreJob, Name: r.Status.RestoreJob}))
	case slices.Contains(clusterReasons, s.Reason):
		f.because(w.clusterNamed(ctx, etcd))
	}
}

func (w *walker) proposal(f *Finding, r *opsv1alpha1.EtcdOpsRequest) {
	f.retry, f.Problem = nil, true
	f.Message = kinds.Proposal(r)
	if kinds.Approvable(r) {
		f.advise("The request waits for approval:", w.Hints.Plugin("ops", "approve", r.Name))
	}
}

// requestArgs returns the plugin's arguments that create the same request, or nil.
func requestArgs(r *opsv1alpha1.EtcdOpsRequest) []string {
	args := map[opsv1alpha1.Type][]string{
		opsv1alpha1.Restart:       {"ops", "restart"},
		opsv1alpha1.Defragment:    {"ops", "defrag"},
		opsv1alpha1.Compact:       {"ops", "compact"},
		opsv1alpha1.ReplaceMember: {"ops", "replace-member", r.Spec.Member},
	}[r.Spec.Type]
	if args == nil || r.Labels[opsv1alpha1.LabelEdited] != "" {
		return nil
	}
	args = append(args, "--etcd="+r.Spec.ClusterRef.Name)
	if r.Spec.Revision != 0 {
		args = append(args, fmt.Sprint("--revision=", r.Spec.Revision))
	}
	if r.Spec.AllowDowntime {
		args = append(args, "--allow-downtime")
	}
	if r.Spec.Timeout != nil && r.Spec.Timeout.Duration != 10*time.Minute { // the default of the CRD
		args = append(args, "--member-timeout="+r.Spec.Timeout.Duration.String())
	}
	if r.Spec.Apply == opsv1alpha1.ApplyAlways {
		args = append(args, "--apply="+strings.ToLower(string(r.Spec.Apply)))
	}
	return args
}

// requestOn explains one of an etcd's requests that match: the first in the order of a rollout. It returns nil if none matches.
func (w *walker) requestOn(ctx context.Context, etcd string, match func(*opsv1alpha1.EtcdOpsRequest) bool) *Finding {
	found, _ := list(ctx, w, kinds.Request.NewList(), func(r *opsv1alpha1.EtcdOpsRequest) bool {
		return r.Spec.ClusterRef.Name == etcd && match(r)
	})
	if len(found) == 0 {
		return nil
	}
	return w.explain(ctx, slices.MinFunc(found, func(a, b *opsv1alpha1.EtcdOpsRequest) int {
		// Converted, the rank -1 of the types that roll out no edit comes last.
		return cmp.Or(cmp.Compare(uint(specdiff.Rank(a.Spec.Type)), uint(specdiff.Rank(b.Spec.Type))),
			a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	}))
}

// rollsOut reports whether the controller has created a request, and it has not ended.
func rollsOut(r *opsv1alpha1.EtcdOpsRequest) bool {
	return r.Labels[opsv1alpha1.LabelEdited] != "" && !r.Status.Phase.Terminal()
}
