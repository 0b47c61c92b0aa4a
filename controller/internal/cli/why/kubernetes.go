package why

import (
	"cmp"
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// delegated explains a job of a Kubernetes application. Its etcd may be another tenant's, so only advice that changes a flag applies.
func (w *walker) delegated(f *Finding, job client.Object, again []string) {
	s := kinds.StateOf(job)
	f.State, f.Reason, f.Message, f.Problem = cmp.Or(s.Phase, stateNew), s.Reason, s.Message, s.Ended && !s.Succeeded
	a, _ := lookup(s.Reason, restoreAdvice, recoveryAdvice, jobAdvice)
	again = slices.DeleteFunc(again, func(arg string) bool { return arg == a.without })
	switch {
	case !s.Ended:
		f.retry = []hint.Step{follow.HowToFollow(job, w.Hints)}
	case s.Succeeded, again == nil:
	case strings.HasPrefix(a.flag, "--allow-"):
		w.apply(f, a, "", again)
	case !a.noRetry:
		f.retry = []hint.Step{{Text: startAnother, Command: w.Hints.Plugin(again...)}}
	}
}

// delegatedPlan explains the Plan of a Kubernetes application, and its last run.
func (w *walker) delegatedPlan(ctx context.Context, f *Finding, p *backupsv1alpha1.Plan) {
	f.fromReady(p.Status.Conditions)
	if c := kinds.Condition(p.Status.Conditions, backupsv1alpha1.ConditionDelegated); c.Status == metav1.ConditionFalse {
		f.State, f.Reason, f.Message, f.Problem = "Not ready", c.Reason, c.Message, true
	} else if job := w.lastRun(ctx, p); job != nil {
		f.because(w.explain(ctx, job))
	}
}
