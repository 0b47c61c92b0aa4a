package why

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

// States that several kinds have.
const (
	stateMissing = "does not exist"
	stateNew     = "no status"
)

// maxMembers is the size of the largest supported cluster.
const maxMembers = 7

const checkOperator = "Check that the etcd-operator is running:"

// clusterNamed explains an EtcdCluster that may not exist.
func (w *walker) clusterNamed(ctx context.Context, name string) *Finding {
	cluster := &etcdv1alpha2.EtcdCluster{}
	err := w.get(ctx, name, cluster)
	if err == nil {
		return w.explain(ctx, cluster)
	}
	ref := kinds.Ref{Kind: kinds.Cluster, Name: name}
	if !apierrors.IsNotFound(err) || slices.Contains(w.visited, ref) {
		return nil
	}
	w.visited = append(w.visited, ref)
	f := &Finding{Kind: ref.Kind.Name, Name: name, State: stateMissing}
	if !w.disrupting {
		f.because(w.runningOn(ctx, name))
	}
	if w.disrupting {
		f.because(w.members(ctx, name)...)
		return f
	}
	f.Problem = true
	if lease := (&coordinationv1.Lease{}); w.get(ctx, lock.Name(name), lease) == nil && lease.Labels[lock.LabelFence] == lock.LabelFenceValue {
		f.because(w.follow(ctx, kinds.Ref{Kind: kinds.RestoreJob, Name: lease.Annotations[lock.AnnotationFenceJob]}))
		f.advise("A failed restore left no cluster, and its fence prevents an empty one. Restore a Backup:", w.Hints.Plugin("backups"))
	}
	f.because(w.helmRelease(ctx, name))
	f.fallback = []hint.Step{{Text: "Install the etcd, or restore one of its Backups:", Command: w.Hints.Plugin("backups")}}
	return f
}

// runningOn explains the restore or request that is working on an etcd, if there is one.
func (w *walker) runningOn(ctx context.Context, etcd string) *Finding {
	if o := w.running(ctx, etcd, nil); o != nil && kinds.RefOf(o).Kind != kinds.BackupJob {
		return w.explain(ctx, o)
	}
	return nil
}

func (w *walker) cluster(ctx context.Context, f *Finding, c *etcdv1alpha2.EtcdCluster) {
	replicas := ptr.Deref(c.Spec.Replicas, etcdv1alpha2.DefaultReplicas)
	available := kinds.Condition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	f.State, f.Reason, f.Message = fmt.Sprintf("%d of %d members ready", c.Status.ReadyMembers, replicas), available.Reason, available.Message
	healthy := assessment.HealthOf(c) == protectionv1alpha1.Healthy && c.DeletionTimestamp.IsZero()
	if !healthy && !w.disrupting {
		f.because(w.runningOn(ctx, c.Name))
	}
	members := w.members(ctx, c.Name)
	f.because(members...)
	alarms := w.alarms(ctx, f, c)
	switch {
	case !c.DeletionTimestamp.IsZero():
		f.State, f.Problem = "being deleted", w.Now.Sub(c.DeletionTimestamp.Time) > slow
		f.detail("finalizers: " + strings.Join(c.Finalizers, ", "))
	case replicas == 0:
		f.State = "scaled to zero"
	case len(c.Status.Conditions) == 0 && w.Now.Sub(c.CreationTimestamp.Time) > slow:
		f.State = stateNew
		f.advise(checkOperator, w.Hints.Plugin("check"))
	case !w.disrupting && (!healthy || len(members) > 0 || len(alarms) > 0):
		f.Problem = true
		w.adviseOnMembers(ctx, f, c.Name, available, members, alarms)
	}
	if a := w.autoscalerOf(ctx, c.Name); assessment.AutoscalerOf(a).Blocked() {
		f.because(w.explain(ctx, a))
	}
	progress := kinds.Condition(c.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	if progress.Reason != etcdv1alpha2.ReasonReconciled && progress.Message != f.Message {
		f.detail(progress.Message)
	}
	// An operation further up in the chain is the cause of outdated members, not their effect.
	waits := slices.ContainsFunc(w.visited, func(r kinds.Ref) bool { return slices.Contains(kinds.Operations, r.Kind) })
	current := kinds.Condition(c.Status.Conditions, requests.ConditionMembersCurrent)
	if current.Status == metav1.ConditionFalse && !waits {
		f.because(w.requestOn(ctx, c.Name, func(r *opsv1alpha1.EtcdOpsRequest) bool {
			// The condition's reason is the phase of the request that the members wait for.
			return string(cmp.Or(r.Status.Phase, opsv1alpha1.Pending)) == current.Reason && (rollsOut(r) || legacy.Blocks(r, &current))
		}))
	}
}

// alarms asks the members for their alarms, and adds them to the cluster's finding. The Pods turn unready only about 20 seconds later.
func (w *walker) alarms(ctx context.Context, f *Finding, c *etcdv1alpha2.EtcdCluster) map[string]string {
	if w.disrupting || c.Status.ClusterID == "" || !c.DeletionTimestamp.IsZero() {
		return nil
	}
	alarms, err := w.Alarms(ctx, c.Name)
	if err != nil {
		_ = w.record(fmt.Errorf("ask the members for alarms: %w", err))
	}
	for _, alarm := range slices.Sorted(maps.Keys(alarms)) {
		f.detail("The members report the alarm " + alarm + ", so etcd rejects writes.")
	}
	return alarms
}

// adviseOnMembers chooses the remedy for the cluster as a whole. The operator reports QuorumLost under an alarm too.
func (w *walker) adviseOnMembers(
	ctx context.Context, f *Finding, etcd string, available metav1.Condition, members []*Finding, alarms map[string]string,
) {
	raised := func(alarm string) bool {
		_, reported := alarms[alarm]
		return reported || slices.ContainsFunc(members, func(m *Finding) bool { return len(m.Causes) > 0 && m.Causes[0].Reason == alarm })
	}
	f.fallback = []hint.Step{{Text: "Look at the members and their alarms:", Command: w.Hints.Plugin("status", "--etcd="+etcd)}}
	switch {
	case alarms[alarmCorrupt] != "":
		f.advise("Member "+alarms[alarmCorrupt]+" has different data. If most members are corrupt, restore a Backup from before the alarm. "+
			"Otherwise replace it:", w.Hints.Plugin("ops", "replace-member", alarms[alarmCorrupt], "--etcd="+etcd))
	case raised(alarmCorrupt):
		w.apply(f, corrupt, etcd, nil)
	case raised(alarmNoSpace):
		w.adviseOnSpace(ctx, f, etcd)
	case available.Reason == etcdv1alpha2.ReasonQuorumLost:
		f.lastSteps = []hint.Step{{Text: "Bring back enough members, and do not restart the remaining ones. " +
			"If the others are lost for good, see \"Quorum lost\" in docs/guides/incidents.md."}}
		if len(w.unreadable) > 0 { // a log with an alarm may be among them
			f.lastSteps = slices.Insert(f.lastSteps, 0, hint.Step{Text: "If all member Pods are running, first rule out a full database: " +
				"its alarm also makes them unready. Their logs then say ALARM NOSPACE."})
		}
	case available.Status == metav1.ConditionTrue:
		for _, m := range members {
			if m.needsAttention() && !m.lacksPod { // a new member would get no Pod either
				f.lastSteps = append(f.lastSteps, hint.Step{
					Text:    "If member " + m.Name + " cannot be repaired, replace it and its volume. The new one gets its data from the others:",
					Command: w.Hints.Plugin("ops", "replace-member", m.Name, "--etcd="+etcd),
				})
			}
		}
	}
}

// members explains the members of a cluster that are not ready.
func (w *walker) members(ctx context.Context, cluster string) (findings []*Finding) {
	unready, _ := list(ctx, w, &etcdv1alpha2.EtcdMemberList{}, func(m *etcdv1alpha2.EtcdMember) bool {
		return m.Spec.ClusterName == cluster && !m.Spec.Dormant &&
			(kinds.Ready(m.Status.Conditions).Status != metav1.ConditionTrue || !m.DeletionTimestamp.IsZero() || w.lacksPod(ctx, m))
	})
	for _, m := range unready[:min(len(unready), maxMembers)] {
		findings = append(findings, w.member(ctx, m))
	}
	return findings
}

// lacksPod reports whether a member's Pod is known not to exist. If the operator cannot create it, it leaves the member's status at Ready.
func (w *walker) lacksPod(ctx context.Context, m *etcdv1alpha2.EtcdMember) bool {
	return !w.disrupting && apierrors.IsNotFound(w.get(ctx, cmp.Or(m.Status.PodName, m.Name), &corev1.Pod{}))
}

func (w *walker) member(ctx context.Context, m *etcdv1alpha2.EtcdMember) *Finding {
	ready := kinds.Ready(m.Status.Conditions)
	f := &Finding{Kind: "EtcdMember", Name: m.Name, State: "Not ready", Reason: ready.Reason, Message: ready.Message}
	since := m.CreationTimestamp.Time
	if m.DeletionTimestamp != nil {
		f.State, since = "being deleted", m.DeletionTimestamp.Time
	} else if ready.Type != "" {
		since = ready.LastTransitionTime.Time
	}
	f.Problem = w.Now.Sub(since) > slow
	if ready.Status == metav1.ConditionTrue && m.DeletionTimestamp == nil {
		f.Reason, f.Message, f.Problem = "", "The operator still reports it as ready.", true
	}
	pod := &corev1.Pod{}
	switch err := w.get(ctx, cmp.Or(m.Status.PodName, m.Name), pod); {
	case err == nil:
		f.because(w.pod(ctx, pod))
	case apierrors.IsNotFound(err) && f.Problem:
		f.detail("It has no Pod.")
		f.lacksPod = true
		f.detail(m.Annotations[opsv1alpha1.AnnotationPodMissing])
		f.advise("A quota, limit or admission policy may reject the Pod. The operator's log has the error. To see the first two:",
			w.Hints.Kubectl("describe", "resourcequota,limitrange"))
		f.advise(checkOperator, w.Hints.Plugin("check"))
	}
	return f
}

// helmRelease explains the HelmRelease of an etcd, if there is one.
func (w *walker) helmRelease(ctx context.Context, name string) *Finding {
	release := &fluxv2.HelmRelease{}
	if w.get(ctx, name, release) != nil {
		return nil
	}
	f := &Finding{Kind: "HelmRelease", Name: name}
	f.fromReady(release.Status.Conditions)
	f.Message = redact(f.Message) // Helm's errors can quote values
	if release.Spec.Suspend {
		f.State += ", suspended"
	}
	if kinds.Ready(release.Status.Conditions).Status == metav1.ConditionFalse {
		f.advise("Fix the release, so that Flux can install it:", w.Hints.Kubectl("describe", "helmrelease", name))
	}
	return f
}

// labeled selects objects in a namespace by one label.
func labeled(namespace, key, value string) []client.ListOption {
	return []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{key: value}}
}
