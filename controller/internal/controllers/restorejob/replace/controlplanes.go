package replace

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=apps,resources=deployments;replicasets,verbs=get
// +kubebuilder:rbac:groups="",resources=pods,verbs=list
// +kubebuilder:rbac:groups="",resources=pods/eviction,verbs=create

const (
	// recheckAPIServers is the requeue interval for Pods in tenant namespaces, which no watch covers.
	recheckAPIServers = 500 * time.Millisecond
	// These limits keep the checkpoint within the size of a ConfigMap, even with the longest names.
	maxAPIServerPods = 400
	maxListErrors    = 100
	// maxRefusal is long enough for a policy's denial and the remedy that follows it. Few Pods keep such a message,
	// because each of them has used up kamaji.PodRestartTimeout.
	maxRefusal = 1500
)

// APIServerRules restart the tenant API servers one at a time. Restored objects keep their old resourceVersion, while
// quota admission and some controllers in those Pods remember newer ones, and so ignore the restored objects.
//
// Each step has a time limit, except for HandBack. The restart affects the result of the restore only if a replacement
// Pod does not become ready.
var APIServerRules = []steps.Rule{
	{
		Name: "HandBack",
		When: func(s state.Observed) bool { return s.APIServers.HandBack != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("HandBack", handBackAPIServer, backupsv1alpha1.ReasonRestartingConsumers,
				"handing Pod %s back to its ReplicaSet", s.APIServers.HandBack)
		},
	},
	{
		Name: "ListAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && !s.APIServers.Listed },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("ListAPIServers", listAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"looking for the control planes that use the cluster")
		},
	},
	{
		Name: "RecordAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Changed },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("RecordAPIServers", saveRestartProgress, backupsv1alpha1.ReasonRestartingConsumers,
				"restarting the tenant API servers")
		},
	},
	{
		Name: "ReportAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && !s.APIServers.Reported },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("ReportAPIServers", reportRestartProgress, backupsv1alpha1.ReasonRestartingConsumers,
				"updating the report")
		},
	},
	{
		Name: "HandOver",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.HandOver },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("HandOver", handOverAPIServer, backupsv1alpha1.ReasonRestartingConsumers,
				"starting the replacement of Pod %s", s.APIServers.Next)
		},
	},
	{
		Name: "Evict",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Next != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.WithStatus(steps.Do("Evict", evictNextAPIServer, backupsv1alpha1.ReasonRestartingConsumers,
				"evicting Pod %s", s.APIServers.Next))
		},
	},
	{
		Name: "AwaitAPIServers",
		When: func(s state.Observed) bool { return RestartsAPIServers(s) && s.APIServers.Waiting != "" },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckAPIServers, backupsv1alpha1.ReasonRestartingConsumers,
				"%s", s.APIServers.Waiting)
		},
	},
}

// RestartsAPIServers reports whether a restored or rolled back cluster is up, and the tenant API servers that use it
// are to be restarted.
func RestartsAPIServers(s state.Observed) bool {
	if !state.Decided(s) || !s.Checkpoint.Outcome.CallsForRestart() {
		return false
	}
	if s.Checkpoint.DryRun || s.Checkpoint.SkipAPIServerRestart {
		return false
	}
	if s.Job.Deleting || s.Namespace.Terminating {
		return false
	}
	// The cluster must be the one that this restore has created, and must have formed a quorum.
	return s.Ours() && s.Bootstrapped()
}

// servesClients reports whether a quorum of the recreated cluster has answered, and its clients could read. Otherwise a
// restarted API server would not come back.
func servesClients(s state.Observed) bool {
	var votes []quorum.Member
	for _, member := range s.Members {
		votes = append(votes, quorum.Member{
			Current: true,
			Voter:   member.Voter,
			Ready:   fromVoterOfNewCluster(s, member.Etcd),
		})
	}
	clientsCanRead := s.Read.Asked && s.Read.Error == ""
	return quorum.Count(votes).CanServe() && clientsCanRead
}

// ObserveAPIServers reads the progress of the restart of the tenant API servers.
func ObserveAPIServers(ctx context.Context, rc *steps.Context) error {
	if rc.Checkpoint == nil || rc.Checkpoint.APIServerRestart == nil {
		return nil
	}
	saved := rc.Checkpoint.APIServerRestart
	if pod := saved.HandedOver(); pod != nil {
		givenUp := pod.State == kamaji.RestartFailed || !RestartsAPIServers(rc.State)
		if givenUp || pod.EvictFirst {
			rc.State.APIServers.HandBack = pod.QualifiedName()
		}
	}
	if state.Terminal(rc.State) || !RestartsAPIServers(rc.State) {
		return nil
	}

	const anyControlPlaneUID = ""
	listPods := func(namespace, controlPlane string) ([]kamaji.Pod, error) {
		pods, err := rc.Finder().APIServers(ctx, namespace, controlPlane, anyControlPlaneUID)
		return podStates(pods), err
	}
	progress := kamaji.AdvanceRestart(saved, listPods, rc.State.Now)
	rc.APIServers = progress.Restart

	servers := &rc.State.APIServers
	servers.Listed = true
	servers.Changed = progress.Changed
	servers.Next = progress.Next
	servers.HandOver = progress.HandOver
	servers.Waiting = status.Truncate(progress.Waiting)
	for _, pod := range saved.Pods {
		if pod.ReplacementFailed {
			servers.NotReady = append(servers.NotReady, pod.Namespace+"/"+pod.ControlPlane)
		}
	}
	servers.Reported = reportShowsProgress(rc.Report, saved)
	return nil
}

// podStates reduces Pods to the facts that the restart decides from.
func podStates(pods []corev1.Pod) []kamaji.Pod {
	states := make([]kamaji.Pod, 0, len(pods))
	for i := range pods {
		pod := &pods[i]
		states = append(states, kamaji.Pod{
			UID:          pod.UID,
			Ready:        kamaji.PodReady(pod),
			Scheduled:    pod.Spec.NodeName != "",
			Terminating:  stopsServing(*pod),
			InReplicaSet: kamaji.ControlledBy(pod, "ReplicaSet"),
		})
	}
	return states
}

// stopsServing reports whether a Pod is terminating or has ended. Evicting it would start no replacement.
func stopsServing(pod corev1.Pod) bool {
	ended := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
	return ended || !pod.DeletionTimestamp.IsZero()
}

// reportShowsProgress reports whether the report's ConfigMap already shows the current progress of the restart. That is
// also the case if there is no report, or nothing to say in it.
func reportShowsProgress(configMap *metav1.PartialObjectMetadata, restart *kamaji.Restart) bool {
	summary := report.SummarizeRestart(restart)
	if configMap == nil || summary.Empty() {
		return true
	}
	return configMap.Annotations[backupsv1alpha1.AnnotationConsumers] == summary.Progress()
}

// listAPIServers saves the list of Pods to restart. If a listing fails, it saves the error and continues without those
// Pods, so that the restore can end.
func listAPIServers(ctx context.Context, rc *steps.Context) error {
	restart := &kamaji.Restart{StartedAt: metav1.NewTime(rc.State.Now)}
	_, controlPlanes, err := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Checkpoint.Application)
	if err != nil {
		restart.Errors = append(restart.Errors, status.Brief(err.Error()))
	}

	for i := range controlPlanes {
		controlPlane := &controlPlanes[i]
		pods, err := rc.Finder().APIServers(ctx, controlPlane.Namespace, controlPlane.Name, controlPlane.UID)
		if err != nil && len(restart.Errors) < maxListErrors {
			message := fmt.Sprintf("%s/%s: %v", controlPlane.Namespace, controlPlane.Name, err)
			restart.Errors = append(restart.Errors, status.Brief(message))
		}

		for _, pod := range podsToRestart(rc.State, pods) {
			if len(restart.Pods) == maxAPIServerPods {
				restart.Omitted++
				continue
			}
			restart.Pods = append(restart.Pods, kamaji.APIServerPod{
				Namespace:    pod.Namespace,
				ControlPlane: controlPlane.Name,
				Name:         pod.Name,
				UID:          pod.UID,
			})
		}
	}

	rc.Checkpoint.APIServerRestart = restart
	return rc.SaveCheckpoint(ctx)
}

// podsToRestart chooses among the API servers of one control plane. It returns none if all of them were started after
// the restore, as after a migration.
func podsToRestart(s state.Observed, pods []corev1.Pod) []corev1.Pod {
	running := slices.DeleteFunc(pods, stopsServing)

	// If one Pod needs a restart, all are listed. Otherwise the restart would mistake an unlisted Pod for the
	// replacement of an evicted Pod.
	for _, pod := range running {
		if predatesRestore(s, pod) {
			return running
		}
	}
	return nil
}

// predatesRestore reports whether a Pod needs a restart.
func predatesRestore(s state.Observed, pod corev1.Pod) bool {
	created := pod.CreationTimestamp.Time
	// Both timestamps are the API server's, so the controller's clock does not matter.
	mayKnowPreviousCluster := !created.After(s.Cluster.CreatedAt)
	// A Pod that started while the cluster was still being restored knows no newer data, but may be in a crash loop.
	startedBeforeOutcome := created.Before(s.Checkpoint.Outcome.At.Time)
	return mayKnowPreviousCluster || startedBeforeOutcome
}

// nextAPIServer returns the checkpoint's entry for APIServers.Next, which must be set.
func nextAPIServer(rc *steps.Context) *kamaji.APIServerPod {
	restart := rc.Checkpoint.APIServerRestart
	return &restart.Pods[kamaji.NextPod(restart)]
}

// evictNextAPIServer does not save a success: the next reconcile sees that the Pod is terminating or gone.
func evictNextAPIServer(ctx context.Context, rc *steps.Context) error {
	server := nextAPIServer(rc)
	if err := evict(ctx, rc, server); err != nil {
		return saveRefusal(ctx, rc, server, err)
	}
	return nil
}

// evict evicts a Pod if its replacement would be admitted. It names the Pod's UID, so that a repeated request cannot
// hit the replacement.
func evict(ctx context.Context, rc *steps.Context, server *kamaji.APIServerPod) error {
	if err := rc.CheckAPIServer(ctx, server.Namespace+"/"+server.ControlPlane); err != nil {
		return err
	}
	uid := server.UID
	pod := &corev1.Pod{Namespace: server.Namespace, Name: server.Name}
	eviction := &policyv1.Eviction{
		Namespace: server.Namespace, Name: server.Name,
		DeleteOptions: &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}},
	}
	return client.IgnoreNotFound(rc.Client.SubResource("eviction").Create(ctx, pod, eviction))
}

// saveRefusal saves why a Pod cannot be restarted now, such as a PodDisruptionBudget. A later reconcile tries again.
func saveRefusal(ctx context.Context, rc *steps.Context, server *kamaji.APIServerPod, err error) error {
	now := metav1.NewTime(rc.State.Now)
	server.TriedAt = &now
	server.Message = text.TruncateMiddle(err.Error(), maxRefusal)
	if server.Since == nil {
		server.Since = &now
	}
	return rc.SaveCheckpoint(ctx)
}

// reportRestartProgress copies the progress of the restart from the checkpoint to the report.
func reportRestartProgress(ctx context.Context, rc *steps.Context) error {
	summary := report.SummarizeRestart(rc.Checkpoint.APIServerRestart)
	annotations := map[string]string{backupsv1alpha1.AnnotationConsumers: summary.Progress()}
	err := rc.UpdateReport(ctx, annotations, func(r *report.Report) { r.APIServerRestart = &summary })
	if err != nil {
		return err
	}

	// If UpdateReport has given up on the report, it has put the cause into the checkpoint.
	if rc.Checkpoint.ReportError != "" {
		return rc.SaveCheckpoint(ctx)
	}
	return nil
}

// saveRestartProgress saves the progress that ObserveAPIServers has found.
func saveRestartProgress(ctx context.Context, rc *steps.Context) error {
	rc.Checkpoint.APIServerRestart = rc.APIServers
	return rc.SaveCheckpoint(ctx)
}
