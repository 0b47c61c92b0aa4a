package protection

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// memberPod is a Pod in which etcd runs.
type memberPod struct {
	member    types.UID
	ready     bool
	startedAt time.Time
}

func oldestStart(all []memberPod) time.Time {
	if len(all) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(all, func(a, b memberPod) int { return a.startedAt.Compare(b.startedAt) }).startedAt
}

// memberOf returns the UID of the EtcdMember that controls a Pod. It is empty for the operator's other Pods, such as those of snapshots.
func memberOf(pod metav1.Object) types.UID {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil && owner.Kind == "EtcdMember" {
		return owner.UID
	}
	return ""
}

func podsOf(cluster client.ObjectKey) []client.ListOption {
	return []client.ListOption{client.InNamespace(cluster.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name}}
}

// versionsOf returns a text that changes when a member's Pod changes, or the set of voters. It reads only the cache.
func (c *checker) versionsOf(ctx context.Context, cluster client.ObjectKey, owned []etcdv1alpha2.EtcdMember) (string, error) {
	cached := apis.MetadataList(corev1.SchemeGroupVersion.WithKind("Pod"))
	if err := c.cache.List(ctx, cached, podsOf(cluster)...); err != nil {
		return "", fmt.Errorf("list the cached Pods: %w", err)
	}
	var versions []string
	for i := range cached.Items {
		if pod := &cached.Items[i]; memberOf(pod) != "" {
			versions = append(versions, pod.Name+"@"+pod.ResourceVersion)
		}
	}
	for i := range owned {
		if owned[i].Status.IsVoter {
			versions = append(versions, owned[i].Name)
		}
	}
	slices.Sort(versions)
	return strings.Join(versions, " "), nil
}

// readPods reads the members' Pods from the API server, because the cache has only their metadata. The result is never nil.
func (c *checker) readPods(ctx context.Context, cluster client.ObjectKey) ([]memberPod, error) {
	list := &corev1.PodList{}
	if err := c.reader.List(ctx, list, podsOf(cluster)...); err != nil {
		return nil, fmt.Errorf("list the members' Pods: %w", err)
	}
	found := []memberPod{}
	for i := range list.Items {
		pod := &list.Items[i]
		startedAt, running := pods.RunningSince(pod, "etcd")
		if running && memberOf(pod) != "" {
			found = append(found, memberPod{member: memberOf(pod), ready: pods.Serving(pod), startedAt: startedAt})
		}
	}
	return found, nil
}

// votersOf returns the members that count for the quorum, ordered by name.
func votersOf(owned []etcdv1alpha2.EtcdMember) (voters []*etcdv1alpha2.EtcdMember) {
	for i := range owned {
		if owned[i].Status.IsVoter && !owned[i].Spec.Dormant {
			voters = append(voters, &owned[i])
		}
	}
	slices.SortFunc(voters, func(a, b *etcdv1alpha2.EtcdMember) int { return cmp.Compare(a.Name, b.Name) })
	return voters
}

// attempt makes one attempt to check a cluster.
func (c *checker) attempt(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, voters []*etcdv1alpha2.EtcdMember, state checkState,
) protectionv1alpha1.HealthCheck {
	observations := make([]assessment.MemberObservation, len(voters))
	var running []runningMember
	for i, voter := range voters {
		observations[i].Voter = true
		at := slices.IndexFunc(state.pods, func(p memberPod) bool { return p.member == voter.UID })
		if at < 0 {
			continue
		}
		observations[i].Running = true
		observations[i].Ready = state.pods[at].ready
		running = append(running, runningMember{host: voter.Host(), MemberObservation: &observations[i]})
	}
	if len(running) > 0 {
		probeMembers(running, c.newProbe(ctx, reader, cluster), state)
	}
	check := assessment.Summarize(observations)
	check.ClusterUID = cluster.UID
	check.Message = status.Brief(check.Message)
	return check
}

type runningMember struct {
	*assessment.MemberObservation
	host string
}

// probeMembers connects to one member while all is well, because a TLS handshake with the chart's default keys costs more than the rest of
// a check. If that member serves no read, or the previous attempt has failed, it connects to all.
func probeMembers(running []runningMember, probe func(host string) etcd.ProbeResult, state checkState) {
	chosen := running[state.turn%len(running)]
	if !state.lastAttemptFailed() {
		chosen.Probe = probe(chosen.host)
		if chosen.Probe.Outcome == etcd.ProbeServed {
			return
		}
	}
	members.InParallel(len(running), func(i int) {
		if m := running[i]; m.Probe.Outcome == 0 {
			m.Probe = probe(m.host)
		}
	})
}

// newProbe returns a function that probes a member with the credentials that the cluster's Secrets have now.
func (c *checker) newProbe(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) func(host string) etcd.ProbeResult {
	access, err := etcd.LoadClientTLS(ctx, reader, cluster)
	return func(host string) etcd.ProbeResult {
		if err != nil {
			return etcd.ProbeResult{Outcome: etcd.ProbeUnauthorized, Cause: err.Error()}
		}
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return members.Probe(ctx, reader, cluster, members.MemberTarget(host, access.TLS), c.probe)
	}
}
