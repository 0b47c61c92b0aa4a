package why

import (
	"context"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// describeDelegatedJob describes a job of a Kubernetes application, which the controller passes on to a job of the
// application's etcd. repeatArgs are the plugin's arguments that create the same job, or nil.
//
// The etcd may belong to another tenant, so the only advice that applies is to change a flag.
func (w *walker) describeDelegatedJob(f *Finding, job client.Object, repeatArgs []string) {
	state := kinds.StateOf(job)
	f.setOperationState(state)
	if !state.Ended {
		f.retry = []hint.Step{follow.HowToFollow(job, w.Hints)}
		return
	}
	if state.Succeeded || repeatArgs == nil {
		return
	}

	remedy, _ := remedies.Lookup(state.Reason, remedies.Restore, remedies.Recovery, remedies.Job)
	repeatArgs = withoutArg(repeatArgs, remedy.DropFlag)
	flagOverridesRefusal := strings.HasPrefix(remedy.AddFlag, "--allow-")
	switch {
	case flagOverridesRefusal:
		const unknownEtcd = ""
		w.applyAdvice(f, remedy, unknownEtcd, repeatArgs)
	case !remedy.NoRetry:
		w.setRepeat(f, repeatArgs)
	}
}

// describeDelegatedPlan describes the Plan of a Kubernetes application, and its last run.
func (w *walker) describeDelegatedPlan(ctx context.Context, f *Finding, plan *backupsv1alpha1.Plan) {
	f.setStateFromReady(plan.Status.Conditions)

	delegated := kinds.Condition(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	if delegated.Status == metav1.ConditionFalse {
		f.State = stateNotReady
		f.Reason = delegated.Reason
		f.Message = delegated.Message
		f.Problem = true
		return
	}

	if job := w.lastJobOf(ctx, plan); job != nil {
		f.addCauses(w.explain(ctx, job))
	}
}
