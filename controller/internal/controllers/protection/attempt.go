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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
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
			ready := kamaji.PodReady(pod) && pod.DeletionTimestamp.IsZero()
			found = append(found, memberPod{member: memberOf(pod), ready: ready, startedAt: startedAt})
		}
	}
	return found, nil
}

// attempt connects to one member, and to the others only if that one serves no read. A TLS handshake with the chart's default keys costs
// more than the rest of the check. It also returns the number of voters.
func (c *checker) attempt(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, owned []etcdv1alpha2.EtcdMember, state checkState,
) (check protectionv1alpha1.HealthCheck, voters int) {
	owned = slices.DeleteFunc(owned, func(m etcdv1alpha2.EtcdMember) bool { return !m.Status.IsVoter || m.Spec.Dormant })
	slices.SortFunc(owned, func(a, b etcdv1alpha2.EtcdMember) int { return cmp.Compare(a.Name, b.Name) })
	observations := make([]assessment.MemberObservation, len(owned))
	var running, ready []int // indexes of members
	for i := range owned {
		observations[i].Voter = true
		at := slices.IndexFunc(state.pods, func(p memberPod) bool { return p.member == owned[i].UID })
		if at < 0 {
			continue
		}
		observations[i].Running = true
		running = append(running, i)
		if state.pods[at].ready {
			observations[i].Ready = true
			ready = append(ready, i)
		}
	}

	if len(running) > 0 {
		probe := c.newProbe(ctx, reader, cluster)
		others := running
		servedBefore := state.check == nil || state.check.Result == protectionv1alpha1.CheckServing
		if len(ready) > 0 && servedBefore {
			chosen := ready[state.turn%len(ready)]
			observations[chosen].Probe = probe(owned[chosen].Host())
			others = slices.DeleteFunc(others, func(i int) bool { return i == chosen })
			if observations[chosen].Probe.Outcome == etcd.ProbeServed {
				others = nil
			}
		}
		members.InParallel(len(others), func(n int) {
			i := others[n]
			observations[i].Probe = probe(owned[i].Host())
		})
	}
	check = assessment.Summarize(observations)
	check.ClusterUID = cluster.UID
	check.Message = status.Brief(check.Message)
	return check, len(owned)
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
