package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func growthFacts() []Fact {
	return []Fact{
		{
			"learners-one-at-a-time",
			"Members after the seed join as learners, one at a time, until all are healthy. Each condition has its own observedGeneration.",
			learnersOneAtATime,
		},
		{
			"available-before-ready",
			"Available=True/ClusterDiscovered is set when the seed is discovered, while readyMembers is still 0.",
			availableBeforeReady,
		},
		{
			"ready-count-is-stale",
			"readyMembers is not refreshed until the last member has been added. While that is an unready learner, " +
				"the count is refreshed, and the conditions are not.",
			readyCountIsStale,
		},
		{
			"crashing-member-is-replaced",
			"A member whose etcd restarts five times is replaced with its PVC while the others have quorum, which the conditions report.",
			crashingMemberIsReplaced,
		},
		{
			"member-deletion-replaces",
			"Deleting an EtcdMember removes it from etcd, and a new one joins from the cluster's spec.",
			memberDeletionReplaces,
		},
	}
}

// bootstrapHistory holds the states of a cluster and its members until all members were healthy.
type bootstrapHistory struct {
	clusters []*etcdv1alpha2.EtcdCluster
	members  []*etcdv1alpha2.EtcdMember
}

// recordBootstrap records the bootstrap of a three-member cluster. The result is cached for all facts about it.
func (l *fixture) recordBootstrap(ctx context.Context) (*bootstrapHistory, error) {
	if l.history != nil {
		return l.history, nil
	}
	if err := errors.Join(l.deleteCluster(ctx), l.writeCertificates(ctx)); err != nil {
		return nil, err
	}
	b := &bootstrapHistory{}
	watching, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- l.watchUntil(watching, &etcdv1alpha2.EtcdMemberList{}, func() error { return nil }, func(o client.Object) (bool, error) {
			if m, ok := o.(*etcdv1alpha2.EtcdMember); ok {
				b.members = append(b.members, m)
			}
			return false, nil
		})
	}()
	create := func() error { return l.Client.Create(ctx, l.cluster(3)) }
	err := l.watchUntil(ctx, &etcdv1alpha2.EtcdClusterList{}, create, func(o client.Object) (bool, error) {
		c, ok := o.(*etcdv1alpha2.EtcdCluster)
		if ok {
			b.clusters = append(b.clusters, c)
		}
		return ok && checkReconciled(c) == nil, nil
	})
	stop()
	<-ended //nolint:errcheck // it ends because it was stopped
	if err == nil {
		l.history = b
	}
	return b, err
}

func learnersOneAtATime(ctx context.Context, l *fixture) error {
	b, err := l.recordBootstrap(ctx)
	if err != nil {
		return err
	}
	voters := map[string]bool{}
	for _, m := range b.members {
		voters[m.Name] = m.Status.IsVoter && memberReady(m)
		joining := 0
		for _, voting := range voters {
			if !voting {
				joining++
			}
		}
		if len(voters) > 1 && m.Spec.Bootstrap && !m.Status.IsVoter {
			return errors.New("the seed does not vote")
		}
		// The next member may be created before a promotion is written to the status, so two may appear to be joining.
		if joining > 2 {
			return fmt.Errorf("%d members join at once", joining)
		}
	}
	ms, err := l.members(ctx)
	if err != nil || len(ms) != 3 || slices.ContainsFunc(ms, func(m etcdv1alpha2.EtcdMember) bool { return !m.Status.IsVoter }) {
		return fmt.Errorf("%d members, not three that vote: %w", len(ms), err)
	}
	c := b.clusters[len(b.clusters)-1]
	for _, cond := range c.Status.Conditions {
		if cond.ObservedGeneration != c.Generation {
			return fmt.Errorf("condition %s observes generation %d of %d", cond.Type, cond.ObservedGeneration, c.Generation)
		}
	}
	return nil
}

func availableBeforeReady(ctx context.Context, l *fixture) error {
	b, err := l.recordBootstrap(ctx)
	if err != nil {
		return err
	}
	for _, c := range b.clusters {
		cond := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable)
		switch {
		case cond == nil || cond.Status != "True":
			continue
		case cond.Reason != etcdv1alpha2.ReasonClusterDiscovered:
			return fmt.Errorf("the first reason of Available=True is %s", cond.Reason)
		case c.Status.ClusterID == "" || c.Status.ReadyMembers != 0:
			return fmt.Errorf("it is Available with cluster ID %q and %d ready members", c.Status.ClusterID, c.Status.ReadyMembers)
		}
		return nil
	}
	return errors.New("it was never Available")
}

func readyCountIsStale(ctx context.Context, l *fixture) error {
	b, err := l.recordBootstrap(ctx)
	if err != nil {
		return err
	}
	for _, c := range b.clusters {
		if c.Status.ReadyMembers == 1 {
			return errors.New("readyMembers is 1 while the second member joins")
		}
	}
	countsWithoutDegraded := func(c *etcdv1alpha2.EtcdCluster) bool {
		return c.Status.ReadyMembers == 2 && meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionDegraded) == nil
	}
	if !slices.ContainsFunc(b.clusters, countsWithoutDegraded) {
		return errors.New("readyMembers was never 2 before the last learner's promotion")
	}
	return nil
}

// threeMembers provides a healthy three-member cluster and returns it with its members.
func (l *fixture) threeMembers(ctx context.Context) (*etcdv1alpha2.EtcdCluster, []etcdv1alpha2.EtcdMember, error) {
	c, err := l.ensureCluster(ctx, 3)
	if err != nil {
		return nil, nil, err
	}
	ms, err := l.members(ctx)
	return c, ms, err
}

func crashingMemberIsReplaced(ctx context.Context, l *fixture) error {
	c, ms, err := l.threeMembers(ctx)
	if err != nil {
		return err
	}
	m := &ms[2]
	if err := l.restartWithRetention(ctx, m, crashingRetention); err != nil {
		return err
	}
	err = l.until(ctx, "two of three", func() error {
		return errors.Join(l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumAvailable),
			l.condition(ctx, c, etcdv1alpha2.ConditionDegraded, etcdv1alpha2.ReasonMembersUnhealthy))
	})
	if err != nil {
		return err
	}
	return l.waitReplaced(ctx, c, m.Name, m.Status.MemberID)
}

func memberDeletionReplaces(ctx context.Context, l *fixture) error {
	c, ms, err := l.threeMembers(ctx)
	if err != nil {
		return err
	}
	// The operator's own chart has a policy that requires this annotation. Cozystack's package does not.
	allow := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"etcd-operator.cozystack.io/allow-deletion":"true"}}}`))
	if err := errors.Join(l.Client.Patch(ctx, &ms[2], allow), l.Client.Delete(ctx, &ms[2])); err != nil {
		return err
	}
	return l.waitReplaced(ctx, c, ms[2].Name, ms[2].Status.MemberID)
}

// waitReplaced waits until a member is removed, also from etcd, and the cluster is healthy again.
func (l *fixture) waitReplaced(ctx context.Context, c *etcdv1alpha2.EtcdCluster, name, id string) error {
	err := l.within(ctx, 3*l.Patience, "another member in place of "+name, func() error {
		ms, err := l.members(ctx)
		if err != nil {
			return err
		}
		if len(ms) != 3 || slices.ContainsFunc(ms, func(m etcdv1alpha2.EtcdMember) bool {
			return m.Name == name || !m.Status.IsVoter || !memberReady(&m)
		}) {
			return fmt.Errorf("%d members, not all ready and new", len(ms))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := l.waitHealthy(ctx, c); err != nil {
		return err
	}
	return l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, e *clientv3.Client) error {
		list, err := e.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, m := range list.Members {
			if m.Name == name || fmt.Sprintf("%x", m.ID) == id {
				return fmt.Errorf("etcd still lists %s", name)
			}
		}
		return nil
	})
}
