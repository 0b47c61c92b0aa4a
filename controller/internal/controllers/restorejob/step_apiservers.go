package restorejob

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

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

// apiServerRules restart the tenant API servers one at a time, because their caches are from the previous cluster.
var apiServerRules = []rule{
	{Name: "ListAPIServers",
		When: func(s state.Observed) bool { return restartsAPIServers(s) && !s.APIServers.Listed },
		Then: func(state.Observed) decision {
			return persist("ListAPIServers", (*reconcileContext).listAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; looking for the control planes that use it")
		}},
	{Name: "RecordAPIServers",
		When: func(s state.Observed) bool { return restartsAPIServers(s) && s.APIServers.Changed },
		Then: func(state.Observed) decision {
			return persist("RecordAPIServers", (*reconcileContext).recordAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; its control planes' API servers are being restarted")
		}},
	{Name: "ReportAPIServers",
		When: func(s state.Observed) bool { return restartsAPIServers(s) && !s.APIServers.Reported },
		Then: func(state.Observed) decision {
			return do("ReportAPIServers", (*reconcileContext).reportAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; updating the report")
		}},
	{Name: "Evict",
		When: func(s state.Observed) bool { return restartsAPIServers(s) && s.APIServers.Next != "" },
		Then: func(s state.Observed) decision {
			return withStatus(do("Evict", (*reconcileContext).evict, backupsv1alpha1.ReasonRestartingConsumers,
				"the cluster is healthy; evicting Pod %s", s.APIServers.Next))
		}},
	{Name: "AwaitAPIServers",
		When: func(s state.Observed) bool { return restartsAPIServers(s) && s.APIServers.Waiting != "" },
		Then: func(s state.Observed) decision {
			return decide.Wait(recheckAPIServers, backupsv1alpha1.ReasonRestartingConsumers, "the cluster is healthy; %s",
				s.APIServers.Waiting)
		}},
}

// restartsAPIServers reports whether a restored or rolled back cluster is up, and its API servers are to be restarted. Each step has a
// time limit. Only a replacement that does not become ready affects the result of the restore.
func restartsAPIServers(s state.Observed) bool {
	return state.Decided(s) && s.Checkpoint.Outcome.ClusterRecreated() && !s.Checkpoint.DryRun && !s.Checkpoint.SkipAPIServerRestart &&
		s.Ours() && s.Bootstrapped() && !s.Job.Deleting && !s.Namespace.Terminating
}

func (rc *reconcileContext) observeAPIServers(ctx context.Context) error {
	cp := rc.Checkpoint
	if cp == nil || cp.APIServerRestart == nil || state.Terminal(rc.State) || !restartsAPIServers(rc.State) {
		return nil
	}
	f := &rc.State.APIServers
	f.Listed = true
	listPods := func(namespace, controlPlane string) ([]kamaji.Pod, error) {
		pods, err := rc.finder().APIServers(ctx, namespace, controlPlane, "")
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
func (rc *reconcileContext) listAPIServers(ctx context.Context) error {
	list := &kamaji.Restart{StartedAt: metav1.NewTime(rc.State.Now)}
	_, controlPlanes, err := rc.finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		list.Errors = append(list.Errors, status.Brief(err.Error()))
	}
	for i := range controlPlanes {
		pods, err := rc.finder().APIServers(ctx, controlPlanes[i].Namespace, controlPlanes[i].Name, controlPlanes[i].UID)
		if err != nil && len(list.Errors) < maxListErrors {
			list.Errors = append(list.Errors, status.Brief(fmt.Sprintf("%s/%s: %v",
				controlPlanes[i].Namespace, controlPlanes[i].Name, err)))
		}
		// A Pod that has ended has no cache to lose, and evicting it starts no replacement.
		pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
			return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		})
		// Only whole control planes are skipped: a Pod that is not listed would count as the replacement of an evicted one.
		if !slices.ContainsFunc(pods, rc.predatesRestore) {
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
	return rc.saveCheckpoint(ctx)
}

// predatesRestore reports whether a Pod needs a restart. One that was created after the recreated cluster cannot have seen the previous
// one; both timestamps are the API server's, so the controller's clock does not matter. One from before the outcome is still restarted,
// since it may be in a crash loop.
func (rc *reconcileContext) predatesRestore(pod corev1.Pod) bool {
	created := pod.CreationTimestamp.Time
	return !created.After(rc.State.Cluster.CreatedAt) || created.Before(rc.State.Checkpoint.Outcome.At.Time)
}

// evict evicts one Pod by UID, so that a repeated request cannot hit its replacement. A refusal by a PodDisruptionBudget is retried later.
// Success is not recorded here: the next reconcile sees the Pod terminating or gone.
func (rc *reconcileContext) evict(ctx context.Context) error {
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
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) reportAPIServers(ctx context.Context) error {
	count := report.SummarizeRestart(rc.Checkpoint.APIServerRestart)
	err := rc.updateReport(ctx, map[string]string{backupsv1alpha1.AnnotationConsumers: count.Progress()},
		func(r *report.Report) { r.APIServerRestart = &count })
	if err != nil || rc.Checkpoint.ReportError == "" {
		return err
	}
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) recordAPIServers(ctx context.Context) error {
	rc.Checkpoint.APIServerRestart = rc.APIServers
	return rc.saveCheckpoint(ctx)
}
