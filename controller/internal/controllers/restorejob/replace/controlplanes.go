package replace

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// HalfRestoredRules stop the control planes that are half restored in the Backup, before the cluster is replaced with it.
var HalfRestoredRules = []steps.Rule{
	{Name: "StopHalfRestored", When: steps.AnyControlPlane(needsStop), Then: func(state.Observed) steps.Decision {
		return steps.WithStatus(steps.Do("StopHalfRestored", steps.ForEachControlPlane(steps.Where(needsStop), kamaji.Scaler.Stop),
			backupsv1alpha1.ReasonSleeping,
			"stopping the control planes that are half restored in the Backup"))
	}},
	{Name: "AwaitHalfRestored",
		When: func(s state.Observed) bool { return !steps.AllStopped(s) },
		Then: steps.DecideAwaitScaleDown},
}

func needsStop(p observed.ControlPlane) bool {
	return p.OwnerActive() || p.NeedsScaleDown() || p.NeedsPause()
}

// controlPlanesToScale returns those that are half restored in the Backup and, once the cluster is recreated, those that an
// unfinished restore or a migration has left stopped.
func controlPlanesToScale(ctx context.Context, rc *steps.Context) ([]string, error) {
	cp, finder := rc.Checkpoint, rc.Finder()
	// A tenant can write the Backup's list, so only control planes on this etcd count.
	listed := func(p *kamajiv1alpha1.TenantControlPlane) bool {
		return slices.Contains(cp.HalfRestored, p.Namespace+"/"+p.Name)
	}
	switch {
	case steps.Replaced(cp) && (len(cp.HalfRestored) > 0 || searchesStoppedControlPlanes(rc.State)):
		finder.AllowStale = steps.NeedsHistory(rc.State) // they were stopped before this restore, and a second search follows
		// The restore ends even if the control planes cannot be listed.
		names, _ := rc.ControlPlaneNames(ctx, finder, func(p *kamajiv1alpha1.TenantControlPlane) bool {
			return listed(p) || metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationAsleepFor) ||
				metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored)
		})
		return names, nil
	case len(cp.HalfRestored) > 0 && (state.Reversible(rc.State) || state.Decided(rc.State)):
		return rc.ControlPlaneNames(ctx, finder, listed)
	}
	return nil, nil
}

// searchesStoppedControlPlanes reports whether a successful Replace restore is at its first step after the outcome, or at the last before
// it restarts API servers. Each search lists all control planes of the platform; the second covers a failure of the first.
func searchesStoppedControlPlanes(s state.Observed) bool {
	fenced := s.Lock.Mine && s.Lock.Fence
	return steps.NeedsHistory(s) || !fenced && !s.APIServers.Listed
}

// +kubebuilder:rbac:groups=apps,resources=deployments;replicasets,verbs=get
// +kubebuilder:rbac:groups="",resources=pods,verbs=list
// +kubebuilder:rbac:groups="",resources=pods/eviction,verbs=create

const (
	// recheckAPIServers is the requeue interval for Pods in tenant namespaces, which no watch covers.
	recheckAPIServers = 2 * time.Second
	// These limits keep the checkpoint within the size of a ConfigMap, even with the longest names.
	maxAPIServerPods = 400
	maxListErrors    = 100
)

// APIServerRules restart the tenant API servers one at a time, because their caches are from the previous cluster.
var APIServerRules = []steps.Rule{
	{Name: "ListAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && !s.APIServers.Listed },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("ListAPIServers", listAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; looking for the control planes that use it")
		}},
	{Name: "RecordAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Changed },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("RecordAPIServers", recordAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; its control planes' API servers are being restarted")
		}},
	{Name: "ReportAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && !s.APIServers.Reported },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("ReportAPIServers", reportAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; updating the report")
		}},
	{Name: "Evict",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Next != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Do("Evict", evict, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; evicting Pod %s", s.APIServers.Next))
		}},
	{Name: "AwaitAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Waiting != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckAPIServers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is healthy; %s",
				s.APIServers.Waiting)
		}},
}

// RestartsAPIServers reports whether a restored or rolled back cluster is up, and its API servers are to be restarted. Each step has a
// time limit. Only a replacement that does not become ready affects the result of the restore.
func RestartsAPIServers(s state.Observed) bool {
	return state.Decided(s) && s.Checkpoint.Outcome.ClusterRecreated() && !s.Checkpoint.DryRun && !s.Checkpoint.SkipAPIServerRestart &&
		s.Ours() && s.Bootstrapped() && !s.Job.Deleting && !s.Namespace.Terminating
}

// ObserveAPIServers reads how far the restart of the tenant API servers is.
func ObserveAPIServers(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if cp == nil || cp.APIServerRestart == nil || state.Terminal(rc.State) || !RestartsAPIServers(rc.State) {
		return nil
	}
	f := &rc.State.APIServers
	f.Listed = true
	listPods := func(namespace, controlPlane string) ([]kamaji.Pod, error) {
		pods, err := rc.Finder().APIServers(ctx, namespace, controlPlane, "")
		now := make([]kamaji.Pod, 0, len(pods))
		for i := range pods {
			now = append(now, kamaji.Pod{UID: pods[i].UID, Ready: kamaji.PodReady(&pods[i]), Terminating: !pods[i].DeletionTimestamp.IsZero()})
		}
		return now, err
	}
	step := kamaji.AdvanceRestart(cp.APIServerRestart, listPods, rc.State.Now)
	rc.APIServers = step.Restart
	f.Changed, f.Next, f.Waiting = step.Changed, step.Next, status.Brief(step.Waiting)
	for _, p := range cp.APIServerRestart.Pods {
		if p.ReplacementFailed {
			f.NotReady = append(f.NotReady, p.Namespace+"/"+p.ControlPlane)
		}
	}
	count := report.SummarizeRestart(cp.APIServerRestart)
	f.Reported = rc.Report == nil || count.Empty() || rc.Report.Annotations[backupsv1alpha1.AnnotationConsumers] == count.Progress()
	return nil
}

// listAPIServers records the Pods to restart. It skips control planes that were started after the restore, as after a migration.
func listAPIServers(ctx context.Context, rc *steps.Context) error {
	list := &kamaji.Restart{StartedAt: metav1.NewTime(rc.State.Now)}
	_, controlPlanes, err := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		list.Errors = append(list.Errors, status.Brief(err.Error()))
	}
	for i := range controlPlanes {
		pods, err := rc.Finder().APIServers(ctx, controlPlanes[i].Namespace, controlPlanes[i].Name, controlPlanes[i].UID)
		if err != nil && len(list.Errors) < maxListErrors {
			list.Errors = append(list.Errors, status.Brief(fmt.Sprintf("%s/%s: %v",
				controlPlanes[i].Namespace, controlPlanes[i].Name, err)))
		}
		// A Pod that has ended has no cache to lose, and evicting it starts no replacement.
		pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
			return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		})
		// Only whole control planes are skipped: a Pod that is not listed would count as the replacement of an evicted one.
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return predatesRestore(rc.State, p) }) {
			continue
		}
		for j := range pods {
			if len(list.Pods) == maxAPIServerPods {
				list.Omitted++
				continue
			}
			list.Pods = append(list.Pods, kamaji.APIServerPod{
				Namespace: pods[j].Namespace, ControlPlane: controlPlanes[i].Name, Name: pods[j].Name, UID: pods[j].UID,
			})
		}
	}
	rc.Checkpoint.APIServerRestart = list
	return rc.SaveCheckpoint(ctx)
}

// predatesRestore reports whether a Pod needs a restart. One that was created after the recreated cluster cannot have seen the previous
// one; both timestamps are the API server's, so the controller's clock does not matter. One from before the outcome is still restarted,
// since it may be in a crash loop.
func predatesRestore(s state.Observed, pod corev1.Pod) bool {
	created := pod.CreationTimestamp.Time
	return !created.After(s.Cluster.CreatedAt) || created.Before(s.Checkpoint.Outcome.At.Time)
}

// evict evicts one Pod by UID, so that a repeated request cannot hit its replacement. A refusal by a PodDisruptionBudget is retried later.
// Success is not recorded here: the next reconcile sees the Pod terminating or gone.
func evict(ctx context.Context, rc *steps.Context) error {
	i := kamaji.NextPod(rc.Checkpoint.APIServerRestart)
	if i < 0 {
		return nil
	}
	p := &rc.Checkpoint.APIServerRestart.Pods[i]
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}}
	uid := p.UID
	err := rc.Client.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name},
		DeleteOptions: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}},
	})
	if err == nil || apierrors.IsNotFound(err) {
		return nil
	}
	now := metav1.NewTime(rc.State.Now)
	p.TriedAt, p.Message = &now, status.Brief(err.Error())
	if p.Since == nil {
		p.Since = &now
	}
	return rc.SaveCheckpoint(ctx)
}

func reportAPIServers(ctx context.Context, rc *steps.Context) error {
	count := report.SummarizeRestart(rc.Checkpoint.APIServerRestart)
	err := rc.UpdateReport(ctx, map[string]string{backupsv1alpha1.AnnotationConsumers: count.Progress()},
		func(r *report.Report) { r.APIServerRestart = &count })
	if err != nil || rc.Checkpoint.ReportError == "" {
		return err
	}
	return rc.SaveCheckpoint(ctx)
}

func recordAPIServers(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.APIServerRestart = rc.APIServers
	return rc.SaveCheckpoint(ctx)
}
