package why

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// fromReady fills in the state of a kind without phases.
func (f *Finding) fromReady(conditions []metav1.Condition) {
	ready := kinds.Ready(conditions)
	states := map[metav1.ConditionStatus]string{metav1.ConditionTrue: "Ready", "": stateNew}
	f.State, f.Reason, f.Message = cmp.Or(states[ready.Status], "Not ready"), ready.Reason, ready.Message
	f.Problem = kinds.Condition(conditions, backupsv1alpha1.ConditionStalled).Status == metav1.ConditionTrue
}

// adviseOn adds the conditions for whose reasons there is advice.
func (w *walker) adviseOn(f *Finding, conditions []metav1.Condition, etcd string, tables ...map[string]advice) {
	for _, c := range conditions {
		a, known := lookup(c.Reason, tables...)
		if !known {
			continue
		}
		w.apply(f, a, etcd, nil)
		if c.Message != f.Message {
			f.detail(c.Type + " (" + c.Reason + "): " + c.Message)
		}
	}
}

func (w *walker) backup(f *Finding, b *backupsv1alpha1.Backup) {
	f.fromReady(b.Status.Conditions)
	f.State, f.Problem = cmp.Or(string(b.Status.Phase), stateNew), b.Status.Phase != backupsv1alpha1.BackupReady
	if !f.Problem {
		f.Reason = ""
	}
	etcd := b.Spec.ApplicationRef.Name
	relevant := slices.DeleteFunc(slices.Clone(b.Status.Conditions), func(c metav1.Condition) bool {
		return c.Type == backupsv1alpha1.ConditionKeysSealed && backupsv1alpha1.IsImported(b) // an import seals no keys
	})
	w.adviseOn(f, relevant, etcd, backupAdvice, storeAdvice)
	verify := w.Hints.Kubectl("annotate", "--overwrite", "bkp/"+b.Name, backupsv1alpha1.AnnotationNextProof+"=now")
	for _, name := range []string{backupsv1alpha1.ConditionStored, backupsv1alpha1.ConditionVerified, backupsv1alpha1.ConditionRestorable} {
		c := kinds.Condition(b.Status.Conditions, name)
		if c.Type == "" || c.Status == metav1.ConditionTrue {
			continue
		}
		if _, shown := lookup(c.Reason, backupAdvice, storeAdvice); !shown && c.Message != f.Message {
			f.detail(c.Type + " (" + c.Reason + "): " + c.Message)
		}
		f.Problem = true
		f.retry = []hint.Step{{Text: "The controller verifies the Backup again later. An administrator can request that now:", Command: verify}}
	}
	switch {
	case backupsv1alpha1.ToRemove(b):
		f.detail("It is marked for deletion, so no restore can use it.")
		w.apply(f, chooseAnother, etcd, nil)
	case b.Status.Phase == "":
		f.advise("The Backup has no status, so its snapshot is unknown. Delete it, and import it again with 'kubectl cozy-etcd import'.", "")
	}
}

func (w *walker) plan(ctx context.Context, f *Finding, p *backupsv1alpha1.Plan) {
	if p.IsDelegated() {
		w.delegatedPlan(ctx, f, p)
		return
	}
	etcd := p.Spec.ApplicationRef.Name
	if !backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) {
		notAnEtcd(f, p.Spec.ApplicationRef.Kind, "")
		return
	}
	f.fromReady(p.Status.Conditions)
	f.because(w.controller(ctx, f, p, f.Reason == ""))
	w.adviseOn(f, p.Status.Conditions, etcd, planAdvice)
	w.changeLog(f, p)
	if run := kinds.Condition(p.Status.Conditions, backupsv1alpha1.ConditionLastRun); run.Reason == backupsv1alpha1.ReasonRunSkipped {
		f.because(w.runningOn(ctx, etcd)) // otherwise the cause is the last job
	}
	if job := w.lastRun(ctx, p); job != nil {
		last := w.explain(ctx, job)
		f.because(last)
		if last.needsAttention() && kinds.StateOf(job).Ended {
			f.retry = []hint.Step{{
				Text:    "To back up before the next run:",
				Command: w.Hints.Plugin("backup", "--wait", "--etcd="+etcd, "--class="+p.Spec.BackupClassName),
			}}
		}
	}
}

func (w *walker) lastRun(ctx context.Context, p *backupsv1alpha1.Plan) *backupsv1alpha1.BackupJob {
	jobs, _ := list(ctx, w, kinds.BackupJob.NewList(), func(j *backupsv1alpha1.BackupJob) bool {
		return j.Spec.PlanRef != nil && j.Spec.PlanRef.Name == p.Name
	})
	return newest(jobs)
}

func (w *walker) gitops(ctx context.Context, f *Finding, e *gitopsv1alpha1.Etcd) {
	f.fromReady(e.Status.Conditions)
	f.because(w.controller(ctx, f, e, e.Status.ObservedGeneration == 0 && f.Reason == ""))
	if a, known := gitopsAdvice[f.Reason]; known {
		w.apply(f, a, e.Name, nil)
	}
	var cause *Finding
	switch f.Reason {
	case gitopsv1alpha1.ReasonWaitingForRequest:
		cause = w.requestOn(ctx, e.Name, rollsOut)
	case gitopsv1alpha1.ReasonWaitingForConfirmation, gitopsv1alpha1.ReasonRecreating:
		cause = w.requestOn(ctx, e.Name, func(r *opsv1alpha1.EtcdOpsRequest) bool {
			return rollsOut(r) && (r.Spec.Type == opsv1alpha1.StorageMigration || r.Spec.Type == opsv1alpha1.ReconfigureTLS)
		})
	case gitopsv1alpha1.ReasonRequestFailed:
		cause = w.follow(ctx, lastFailedRequest(e))
	}
	if cause == nil {
		cause = w.clusterNamed(ctx, e.Name)
	}
	f.because(cause)
}

func lastFailedRequest(e *gitopsv1alpha1.Etcd) kinds.Ref {
	for _, g := range e.Status.GitOps.Generations {
		for _, r := range g.Requests {
			if r.Reason != "" {
				return kinds.Ref{Kind: kinds.Request, Name: r.Name}
			}
		}
	}
	return kinds.Ref{}
}
