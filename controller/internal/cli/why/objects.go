package why

import (
	"cmp"
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// describeBackup describes a Backup: its phase, the advice for its conditions, and its verification.
func (w *walker) describeBackup(f *Finding, backup *backupsv1alpha1.Backup) {
	f.setStateFromReady(backup.Status.Conditions)
	f.State = cmp.Or(string(backup.Status.Phase), stateNoStatus)
	f.Problem = backup.Status.Phase != backupsv1alpha1.BackupReady
	if !f.Problem {
		f.Reason = ""
	}

	etcd := backup.Spec.ApplicationRef.Name
	for _, condition := range backup.Status.Conditions {
		// This condition is about the CA and service-account keys that a backup stores in encrypted form. An import
		// stores no such keys, so there is nothing to advise about them.
		if condition.Type == backupsv1alpha1.ConditionKeysSealed && backupsv1alpha1.IsImported(backup) {
			continue
		}
		w.adviseOnCondition(f, condition, etcd, remedies.Backup, remedies.Store)
	}
	w.describeVerification(f, backup)

	switch {
	case backupsv1alpha1.ToRemove(backup):
		f.addDetail("It is marked for deletion, so no restore can use it.")
		f.advise("To keep it and restore it, pin it:",
			w.annotateBackup(backup.Name, backupsv1alpha1.AnnotationRemove+"=false"))
	case backup.Status.Phase == "":
		f.advise("The Backup has no status, so its snapshot is unknown. "+
			"Delete it, and import it again with 'kubectl cozy-etcd import'.", "")
	}
}

// describeVerification adds the verification steps that a Backup has not passed, and how to repeat them.
func (w *walker) describeVerification(f *Finding, backup *backupsv1alpha1.Backup) {
	conditionTypes := []string{
		backupsv1alpha1.ConditionStored,
		backupsv1alpha1.ConditionVerified,
		backupsv1alpha1.ConditionRestorable,
	}
	for _, conditionType := range conditionTypes {
		condition := kinds.Condition(backup.Status.Conditions, conditionType)
		if condition.Type == "" || condition.Status == metav1.ConditionTrue {
			continue
		}

		_, shownWithAdvice := remedies.Lookup(condition.Reason, remedies.Backup, remedies.Store)
		if !shownWithAdvice && condition.Message != f.Message {
			f.addConditionDetail(condition)
		}
		f.Problem = true
		if condition.Reason == backupsv1alpha1.ReasonDestinationMismatch {
			f.advise("An administrator must correct the strategy, or declare that the store has moved. "+
				"If you no longer need the Backup, delete it. To list the others:",
				w.Hints.Plugin("backups", "--etcd="+backup.Spec.ApplicationRef.Name))
			continue
		}
		f.setRetry("The controller verifies the Backup again later. An administrator can request that now:",
			w.annotateBackup(backup.Name, backupsv1alpha1.AnnotationNextVerification+"=now"))
	}
}

func (w *walker) describePlan(ctx context.Context, f *Finding, plan *backupsv1alpha1.Plan) {
	// A delegated Plan backs up a Kubernetes application, through the etcd that the application uses.
	if plan.IsDelegated() {
		w.describeDelegatedPlan(ctx, f, plan)
		return
	}
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) {
		describeUnservedKind(f, plan.Spec.ApplicationRef.Kind, "")
		return
	}
	etcd := plan.Spec.ApplicationRef.Name

	f.setStateFromReady(plan.Status.Conditions)
	neverReconciled := f.Reason == ""
	w.checkController(ctx, f, plan, neverReconciled)
	for _, condition := range plan.Status.Conditions {
		w.adviseOnCondition(f, condition, etcd, remedies.Plan)
	}
	w.describeChangeLog(f, plan)
	if plan.IsDerived() {
		f.addDetail("It is a copy of Plan " + plan.NameToEdit() + ". Make any change there: an edit of the copy is reverted.")
	}
	if plan.IsDefault() {
		f.addDetail("It is the etcd's default Plan, so an edit is reverted. A Plan of your own with a change log replaces it.")
	}

	// A restore or a request can cause a skipped run. So can the Plan's last job, which is explained below.
	lastRun := kinds.Condition(plan.Status.Conditions, backupsv1alpha1.ConditionLastRun)
	if lastRun.Reason == backupsv1alpha1.ReasonRunSkipped {
		f.addCauses(w.explainRunningRestoreOrRequest(ctx, etcd))
	}

	job := w.lastJobOf(ctx, plan)
	if job == nil {
		return
	}
	jobFinding := w.explain(ctx, job)
	f.addCauses(jobFinding)
	if jobFinding.needsAttention() && kinds.StateOf(job).Ended {
		f.setRetry("To back up before the next run:",
			w.Hints.Plugin("backup", "--wait", "--etcd="+etcd, "--class="+plan.Spec.BackupClassName))
	}
}

// lastJobOf returns the newest BackupJob of a Plan, or nil.
func (w *walker) lastJobOf(ctx context.Context, plan *backupsv1alpha1.Plan) *backupsv1alpha1.BackupJob {
	jobs, _ := listMatching(ctx, w, kinds.BackupJob.NewList(), func(job *backupsv1alpha1.BackupJob) bool {
		return job.Spec.PlanRef != nil && job.Spec.PlanRef.Name == plan.Name
	})
	return newestOf(jobs)
}

// describeGitOpsEtcd describes an Etcd of GitOps mode. Its cause is the request that it waits for, or else its cluster.
func (w *walker) describeGitOpsEtcd(ctx context.Context, f *Finding, etcd *gitopsv1alpha1.Etcd) {
	f.setStateFromReady(etcd.Status.Conditions)
	neverReconciled := etcd.Status.ObservedGeneration == 0 && f.Reason == ""
	w.checkController(ctx, f, etcd, neverReconciled)
	if remedy, known := remedies.GitOps[f.Reason]; known {
		w.applyAdvice(f, remedy, etcd.Name, nil)
	}

	var cause *Finding
	switch f.Reason {
	case gitopsv1alpha1.ReasonWaitingForRequest:
		cause = w.explainFirstRequest(ctx, etcd.Name, isUnfinishedRollout)
	case gitopsv1alpha1.ReasonWaitingForConfirmation, gitopsv1alpha1.ReasonRecreating:
		cause = w.explainFirstRequest(ctx, etcd.Name, func(request *opsv1alpha1.EtcdOpsRequest) bool {
			recreatesCluster := request.Spec.Type == opsv1alpha1.StorageMigration ||
				request.Spec.Type == opsv1alpha1.ReconfigureTLS
			return recreatesCluster && isUnfinishedRollout(request)
		})
	case gitopsv1alpha1.ReasonRequestFailed:
		cause = w.explainRef(ctx, lastFailedRequestOf(etcd))
	}
	if cause == nil {
		cause = w.explainClusterByName(ctx, etcd.Name)
	}
	f.addCauses(cause)
}

// lastFailedRequestOf returns the failed request of the newest generation that has one, or an empty reference. The
// status lists the newest generation first.
func lastFailedRequestOf(etcd *gitopsv1alpha1.Etcd) kinds.Ref {
	for _, generation := range etcd.Status.GitOps.Generations {
		for _, request := range generation.Requests {
			if request.Reason != "" {
				return kinds.Ref{Kind: kinds.Request, Name: request.Name}
			}
		}
	}
	return kinds.Ref{}
}

// annotateBackup returns the command that sets an annotation, given as NAME=VALUE.
func (w *walker) annotateBackup(name, annotation string) string {
	return w.Hints.Kubectl("annotate", "--overwrite", command.BackupResource+"/"+name, annotation)
}
