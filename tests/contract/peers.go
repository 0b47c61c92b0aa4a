package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func peerFacts() []Fact {
	return []Fact{
		{
			"peers-need-full-name",
			"A peer certificate without the fully qualified reverse DNS name prevents a second member from joining.",
			peersNeedFullName,
		},
		{
			"bare-service-name-passes",
			"A bare Service name in the peer certificate can replace the fully qualified name, through a forward lookup.",
			bareServiceNamePasses,
		},
		{
			"peers-need-both-usages",
			"A peer certificate without the client auth or server auth usage prevents a second member from joining.",
			peersNeedBothUsages,
		},
	}
}

func shortNameFacts() []Fact {
	return []Fact{
		{
			"peers-need-short-name",
			"A peer certificate without the short name prevents a second member from joining.",
			peersNeedShortName,
		},
		{
			"crashing-member-of-two-stays",
			"A member that keeps crashing is not replaced if the others have no quorum, as in a two-member cluster.",
			crashingMemberOfTwoStays,
		},
	}
}

func peersNeedFullName(ctx context.Context, l *fixture) error {
	l.peerNames = without(peerNames(l.ns, l.ClusterDomain), "*."+clusterName+"."+l.ns+".svc."+l.ClusterDomain)
	return l.secondNeverJoins(ctx)
}

func peersNeedShortName(ctx context.Context, l *fixture) error {
	l.peerNames = without(peerNames(l.ns, l.ClusterDomain), "*."+clusterName+"."+l.ns+".svc")
	return l.secondNeverJoins(ctx)
}

func peersNeedBothUsages(ctx context.Context, l *fixture) error {
	l.peerNames = peerNames(l.ns, l.ClusterDomain)
	defer func() { l.peerUsages = bothUsages }()
	for i := range bothUsages {
		l.peerUsages = bothUsages[i : i+1]
		if err := l.secondNeverJoins(ctx); err != nil {
			return err
		}
	}
	return nil
}

// secondNeverJoins scales a new cluster from one member to two, and checks that the second does not join.
func (l *fixture) secondNeverJoins(ctx context.Context) error {
	if err := l.deleteCluster(ctx); err != nil {
		return err
	}
	c, err := l.startCluster(ctx, 1)
	if err != nil {
		return err
	}
	if err := l.scale(ctx, c, 2); err != nil {
		return err
	}
	err = l.until(ctx, "a second member's Pod that crashes", func() error {
		pods, err := l.memberPods(ctx)
		if err != nil {
			return err
		}
		for _, p := range pods {
			s := p.Status.ContainerStatuses
			if len(s) == 0 {
				continue
			}
			if s[0].RestartCount > 0 || s[0].State.Terminated != nil {
				return nil
			}
		}
		if l.podsReady(ctx, 2) == nil {
			return poll.PermanentError{Err: errors.New("both Pods are ready, none has crashed")}
		}
		return fmt.Errorf("%d Pods, none has crashed", len(pods))
	})
	if err != nil {
		return err
	}
	return l.consistently(ctx, "a single-member cluster", func() error { return l.podsReady(ctx, 1) })
}

// bareServiceNamePasses also repairs a second member that crashes because of a missing name.
func bareServiceNamePasses(ctx context.Context, l *fixture) error {
	l.peerNames = append(without(peerNames(l.ns, l.ClusterDomain), "*."+clusterName+"."+l.ns+".svc."+l.ClusterDomain), clusterName)
	if err := l.writeCertificates(ctx); err != nil {
		return err
	}
	_, err := l.ensureCluster(ctx, 2)
	return err
}

func crashingMemberOfTwoStays(ctx context.Context, l *fixture) error {
	ms, err := l.members(ctx)
	if err == nil && len(ms) != 2 {
		if err = peersNeedShortName(ctx, l); err == nil {
			ms, err = l.members(ctx)
		}
	}
	if err != nil || len(ms) != 2 {
		return fmt.Errorf("%d members: %w", len(ms), err)
	}
	second := &ms[slices.IndexFunc(ms, func(m etcdv1alpha2.EtcdMember) bool { return !m.Spec.Bootstrap })]
	pod := &corev1.Pod{}
	err = l.within(ctx, 2*l.Patience, "the sixth start", func() error {
		err := l.Client.Get(ctx, client.ObjectKeyFromObject(second), pod)
		if err == nil && pod.Status.ContainerStatuses[0].RestartCount < 5 {
			err = fmt.Errorf("%d restarts", pod.Status.ContainerStatuses[0].RestartCount)
		}
		return err
	})
	if err != nil {
		return err
	}
	return l.consistently(ctx, "the crashing member", func() error {
		m := &etcdv1alpha2.EtcdMember{}
		err := l.Client.Get(ctx, client.ObjectKeyFromObject(second), m)
		if err == nil && !m.DeletionTimestamp.IsZero() {
			err = errors.New("it is being deleted")
		}
		return err
	})
}
