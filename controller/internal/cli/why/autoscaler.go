package why

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

// autoscalerOf returns the autoscaler of an etcd, or nil.
func (w *walker) autoscalerOf(ctx context.Context, etcd string) *autoscalingv1alpha1.EtcdAutoscaler {
	all := &autoscalingv1alpha1.EtcdAutoscalerList{}
	_ = w.record(w.Reader.List(ctx, all, client.InNamespace(w.Hints.Namespace)))
	return all.For(etcd)
}

func (w *walker) autoscaler(ctx context.Context, f *Finding, a *autoscalingv1alpha1.EtcdAutoscaler) {
	f.fromReady(a.Status.Conditions)
	f.because(w.controller(ctx, f, a, f.Reason == ""))
	for _, problem := range assessment.AutoscalerOf(a).Problems {
		f.advise(problem, "")
	}
	reasons := sets.New(f.Reason)
	for _, s := range a.Shortages() {
		reasons.Insert(s.Reason)
	}
	if reasons.HasAny(autoscalingv1alpha1.ReasonDefragmenting, autoscalingv1alpha1.ReasonRolloutBlocked) {
		f.because(w.requestOn(ctx, a.Spec.EtcdRef.Name, func(r *opsv1alpha1.EtcdOpsRequest) bool {
			return rollsOut(r) && r.Spec.Type == opsv1alpha1.Defragment
		}))
	}
	if reasons.HasAny(autoscalingv1alpha1.ReasonRolloutBlocked, autoscalingv1alpha1.ReasonRolloutFailed) {
		f.because(w.follow(ctx, kinds.Ref{Kind: kinds.Etcd, Name: a.Spec.EtcdRef.Name}))
	}
	pressure := meta.FindStatusCondition(a.Status.Conditions, autoscalingv1alpha1.ConditionStoragePressure)
	if pressure != nil && pressure.Reason == autoscalingv1alpha1.ReasonNoSpaceAlarm && len(a.Shortages()) == 0 {
		f.advise("etcd rejects writes until the autoscaler's requests have made space. To see them:", w.Hints.Plugin("ops", "list"))
	}
	if f.Reason == autoscalingv1alpha1.ReasonMembersUnavailable {
		f.because(w.clusterNamed(ctx, a.Spec.EtcdRef.Name))
	}
}

// adviseOnSpace chooses the remedy for a full database. A commit of a higher quota has no effect while an autoscaler owns it.
func (w *walker) adviseOnSpace(ctx context.Context, f *Finding, etcd string) {
	a := w.autoscalerOf(ctx, etcd)
	if !assessment.AutoscalerOf(a).OwnsQuota() {
		w.apply(f, databaseFull, etcd, nil)
		return
	}
	f.because(w.explain(ctx, a))
	f.advise("The database is full (alarm NOSPACE). EtcdAutoscaler "+a.Name+" owns the quota, and clears the alarm unless it is at a limit. "+
		"To see its requests, which may wait for approval:", w.Hints.Plugin("ops", "list"))
}
