package why

import (
	"context"
	"slices"
	"strings"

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// operation has what BackupJobs, RestoreJobs and EtcdOpsRequests have in common.
type operation struct {
	object client.Object
	// etcd is the name of the operation's etcd. It is empty if that is not known.
	etcd string
	// repeatArgs are the plugin's arguments that create the same operation. They are nil if the plugin cannot.
	repeatArgs []string
	// remedyTables are searched for the operation's reason, in this order.
	remedyTables []remedies.Table
}

// setRepeat adds the command that repeats a failed operation.
func (w *walker) setRepeat(f *Finding, repeatArgs []string) {
	advice := "A finished operation never runs again. Once the cause is gone, start another"
	isUndeleteFlag := func(arg string) bool { return strings.HasPrefix(arg, "--undelete=") }
	if slices.ContainsFunc(repeatArgs, isUndeleteFlag) {
		advice += `. This is still an undelete: "restore --undelete" is its long form, which has all options`
	}
	f.setRetry(advice+":", w.Hints.Plugin(repeatArgs...))
}

// describeOperation adds what is common to all operations: the state, the advice for its reason, and how to follow or
// repeat the operation. The controller and the holder of the lock can be the causes of an unfinished operation.
func (w *walker) describeOperation(ctx context.Context, f *Finding, op operation) kinds.State {
	state := kinds.StateOf(op.object)
	f.setOperationState(state)
	if state.Succeeded {
		return state
	}

	remedy, known := remedies.Lookup(state.Reason, op.remedyTables...)
	repeatArgs := op.repeatArgs
	if remedy.DropFlag != "" {
		repeatArgs = withoutArg(repeatArgs, remedy.DropFlag)
	}
	if remedy.OwnEtcdText != "" {
		remedy = remedy.For(w.specOwnerOf(ctx, op.etcd))
	}
	if known {
		w.applyAdvice(f, remedy, op.etcd, repeatArgs)
	}

	if state.Ended {
		if repeatArgs != nil && !remedy.NoRetry {
			w.setRepeat(f, repeatArgs)
		}
		return state
	}

	neverReconciled := state.Reason == ""
	w.checkController(ctx, f, op.object, neverReconciled)
	if state.Reason == backupsv1alpha1.ReasonWaitingForLock {
		f.addCauses(w.explainLockHolder(ctx, op))
	}
	f.retry = []hint.Step{follow.HowToFollow(op.object, w.Hints)}
	return state
}

// withoutArg removes an argument from a command, in place.
func withoutArg(args []string, unwanted string) []string {
	return slices.DeleteFunc(args, func(arg string) bool { return arg == unwanted })
}

// snapshotReasons are the reasons of an operation whose cause may be in its EtcdSnapshot.
var snapshotReasons = []string{
	backupsv1alpha1.ReasonSnapshotPending,
	backupsv1alpha1.ReasonSnapshotRunning,
	backupsv1alpha1.ReasonSnapshotFailed,
	backupsv1alpha1.ReasonSafetySnapshotFailed,
}

// clusterReasons are the reasons of an operation whose cause may be in the EtcdCluster.
var clusterReasons = []string{
	backupsv1alpha1.ReasonWaitingForQuorum,
	backupsv1alpha1.ReasonQuorumLost,
	backupsv1alpha1.ReasonClusterNotFound,
	backupsv1alpha1.ReasonCorruptAlarm,
	backupsv1alpha1.ReasonNotRunning,
	backupsv1alpha1.ReasonSafetySnapshotFailed,
	backupsv1alpha1.ReasonWaitingForMembers,
	backupsv1alpha1.ReasonVerifying,
	backupsv1alpha1.ReasonWaitingForDeletion,
	backupsv1alpha1.ReasonRollingBack,
	backupsv1alpha1.ReasonIncomplete,
	backupsv1alpha1.ReasonBootstrapFailed,
	backupsv1alpha1.ReasonMemberPodStuck,
	backupsv1alpha1.ReasonDeadlineExceeded,
	opsv1alpha1.ReasonWaitingForMember,
	opsv1alpha1.ReasonOthersNotHealthy,
	opsv1alpha1.ReasonMemberNotBack,
	opsv1alpha1.ReasonNotInTime,
	opsv1alpha1.ReasonNobodyAnswers,
	opsv1alpha1.ReasonPodsEnded,
}

// addJobCauses adds the snapshot and the cluster as causes of a job, if the job's reason points to them.
func (w *walker) addJobCauses(ctx context.Context, f *Finding, job client.Object, etcd string) {
	if slices.Contains(snapshotReasons, f.Reason) {
		f.addCauses(w.explainSnapshotOf(ctx, job))
	}
	if f.Reason == backupsv1alpha1.ReasonSnapshotFailed || f.Reason == backupsv1alpha1.ReasonSafetySnapshotFailed {
		f.addLastStep("If the message has an error of the store, correct the bucket, credentials, endpoint or CA. "+
			"To check their configuration:", w.Hints.Plugin("check"))
	}
	if slices.Contains(clusterReasons, f.Reason) && etcd != "" {
		f.addCauses(w.explainClusterByName(ctx, etcd))
	}
}

func (w *walker) describeBackupJob(ctx context.Context, f *Finding, job *backupsv1alpha1.BackupJob) {
	application := job.Spec.ApplicationRef
	targetFlag := command.TargetOf(application).Flag()
	repeatArgs := []string{"backup", "--wait", targetFlag, "--class=" + job.Spec.BackupClassName}

	resolved := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionResolved)
	if resolved.Reason == backupsv1alpha1.ReasonDelegated {
		w.describeDelegatedJob(f, job, repeatArgs)
		return
	}
	if !backupstrategy.IsEtcdApplication(application) {
		describeUnservedKind(f, application.Kind, job.Status.Message)
		return
	}

	state := w.describeOperation(ctx, f, operation{
		object:       job,
		etcd:         application.Name,
		repeatArgs:   repeatArgs,
		remedyTables: []remedies.Table{remedies.Job, remedies.Store},
	})
	if !state.Succeeded {
		w.addJobCauses(ctx, f, job, application.Name)
		return
	}

	// The Backup of a job that has succeeded may still fail its verification.
	if job.Status.BackupRef != nil {
		backup := w.explainRef(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Status.BackupRef.Name})
		if backup.needsAttention() {
			f.addCauses(backup)
		}
	}
}

// describeUnservedKind describes a job or a Plan for a kind of application that the controller does not serve.
func describeUnservedKind(f *Finding, kind, message string) {
	f.State = "not for an etcd"
	f.Message = message
	if kind == backupsv1alpha1.KubernetesApplicationKind {
		f.advise("The controller serves a Kubernetes application only if its BackupClass routes that kind "+
			"to an Etcd strategy.", "")
		return
	}
	f.advise("The controller ignores applications of kind "+kind+
		". For an etcd, use kind Etcd and apiGroup apps.cozystack.io.", "")
}

func (w *walker) describeRestoreJob(ctx context.Context, f *Finding, job *backupsv1alpha1.RestoreJob) {
	// A delegated job is of a Kubernetes application. The controller passes it on to a job of the application's etcd.
	if job.IsDelegated() {
		const unknownEtcd = ""
		w.describeDelegatedJob(f, job, restoreArgs(job))
		w.describeDowntime(ctx, f, job, unknownEtcd)
		return
	}

	op := operation{
		object:       job,
		remedyTables: []remedies.Table{remedies.Restore, remedies.Recovery, remedies.Job, remedies.Store},
	}
	// Without its Backup, the job's etcd is unknown and the job cannot be repeated. The rest is still explained.
	backup := &backupsv1alpha1.Backup{}
	if err := w.get(ctx, job.Spec.BackupRef.Name, backup); err == nil {
		if !backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
			describeUnservedKind(f, backup.Spec.ApplicationRef.Kind, job.Status.Message)
			return
		}
		op.etcd = backup.Spec.ApplicationRef.Name
		op.repeatArgs = restoreArgs(job)
	}

	state := w.describeOperation(ctx, f, op)
	// A committed restore can no longer be aborted by deleting its job.
	if state.Committed && !state.Ended {
		w.disruptionExpected = true
	}

	conditions := job.Status.Conditions
	if target := kinds.Condition(conditions, backupsv1alpha1.ConditionRecoveryTarget).Message; target != "" {
		f.addDetail("Recovery target: " + target)
	}
	if hasFailed(state) {
		f.Details = append(f.Details, leftBehind(conditions)...)
	}

	apiServerRestart := kinds.Condition(conditions, backupsv1alpha1.ConditionConsumersRestarted)
	switch {
	case state.Succeeded && apiServerRestart.Reason == backupsv1alpha1.ReasonConsumersNotRestarted:
		f.addDetail(apiServerRestart.Message)
		f.advise("Fix the cause, and delete the remaining Pods of the tenant API servers one at a time. "+
			"Until then, they may ignore restored objects.", "")
	case state.Reason == backupsv1alpha1.ReasonBackupNotReady:
		f.addCauses(w.explainRef(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Spec.BackupRef.Name}))
	case state.Reason == backupsv1alpha1.ReasonSuspending:
		f.addCauses(w.explainHelmRelease(ctx, op.etcd))
	case !state.Succeeded:
		w.addJobCauses(ctx, f, job, op.etcd)
	}
	if hasFailed(state) {
		w.describeObstacles(ctx, f, job, op.etcd)
	}
	w.describeDowntime(ctx, f, job, op.etcd)
}

// restoreArgs returns the plugin's arguments that create the same RestoreJob, or nil if the job should not be repeated
// that way.
func restoreArgs(job *backupsv1alpha1.RestoreJob) []string {
	options := restoreflags.Of(job)
	flags, allOptionsHaveFlags := options.Flags()
	if !allOptionsHaveFlags {
		return nil
	}
	// The Backup of a migration lacks all later writes. So a user must repeat the request, and not its RestoreJob.
	isMigration := slices.Contains(flags, "--unwritten")
	if isMigration {
		return nil
	}

	// An undelete does not pause the control plane by default. So if it was refused for that reason, the repeated
	// command must ask for the pause.
	isUndelete := options[restoreflags.Undelete] != nil
	if isUndelete && kinds.StateOf(job).Reason == backupsv1alpha1.ReasonPauseNeeded {
		flags = append(flags, "--pause-control-plane")
	}
	return append([]string{"restore", job.Spec.BackupRef.Name}, flags...)
}

// leftBehind describes what a failed restore has left: the safety snapshot of the previous data, the suspension of the
// HelmRelease, the fence that lets only a restore create the cluster, and API servers that need a restart.
func leftBehind(conditions []metav1.Condition) []string {
	var lines []string
	for _, c := range conditions {
		switch c.Reason {
		case backupsv1alpha1.ReasonLeftBehind,
			backupsv1alpha1.ReasonSafetySnapshotStored,
			backupsv1alpha1.ReasonConsumersNotRestarted:
			lines = append(lines, c.Message)
		}
	}
	return lines
}
