package contract

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func outageFacts(t *Target) []Fact {
	facts := []Fact{
		{
			"outage-is-reported",
			"While etcd does not answer, the operator writes readyMembers and QuorumLost.",
			outageIsReported,
		},
		{
			"ended-pod-is-replaced",
			"A member's Pod in phase Failed is deleted and recreated, also without a quorum. The member and its PVC stay.",
			endedPodIsReplaced,
		},
		{
			"defrag-waits-for-members",
			"While a member is down, an EtcdDefrag reports ClusterNotHealthy: a new one is Pending, and a started one stays Running. " +
				"It completes once the member is back.",
			defragWaitsForMembers,
		},
	}
	if !t.Guarded {
		facts = append(facts, Fact{
			"outage-keeps-member",
			"A crashing member is kept after five restarts, if readyMembers shows no quorum without it.",
			outageKeepsMember,
		})
	}
	return append(facts, Fact{
		"ended-pod-releases-claim",
		"An ended Pod is deleted even if its PVC is terminating, so that the PVC is deleted too.",
		endedPodReleasesClaim,
	})
}

// The schema accepts a duration that overflows in etcd, which then exits immediately.
const crashingRetention = "9999999999h"

// restartWithRetention gives a member a new Pod with that compaction setting.
func (l *fixture) restartWithRetention(ctx context.Context, m *etcdv1alpha2.EtcdMember, retention string) error {
	old := m.DeepCopy()
	m.Spec.Options.AutoCompactionMode = "periodic"
	m.Spec.Options.AutoCompactionRetention = retention
	if err := l.Client.Patch(ctx, m, client.MergeFrom(old)); err != nil {
		return err
	}
	return l.Client.Delete(ctx, &corev1.Pod{Namespace: l.ns, Name: m.Name})
}

func (l *fixture) crashOnlyMember(ctx context.Context) (*etcdv1alpha2.EtcdCluster, *etcdv1alpha2.EtcdMember, error) {
	c, err := l.ensureCluster(ctx, 1)
	if err != nil {
		return nil, nil, err
	}
	m, err := l.onlyMember(ctx)
	if err != nil {
		return nil, nil, err
	}
	return c, m, l.restartWithRetention(ctx, m, crashingRetention)
}

func (l *fixture) waitRestarts(ctx context.Context, m *etcdv1alpha2.EtcdMember, restarts int32) error {
	return l.within(ctx, 3*l.Patience, fmt.Sprintf("restart %d", restarts), func() error {
		pod := &corev1.Pod{}
		if err := l.Client.Get(ctx, client.ObjectKeyFromObject(m), pod); err != nil {
			return err
		}
		if containers := pod.Status.ContainerStatuses; len(containers) == 0 || containers[0].RestartCount < restarts {
			return errors.New("too few restarts")
		}
		return nil
	})
}

// repair ends the crashes of crashOnlyMember.
func (l *fixture) repair(ctx context.Context, c *etcdv1alpha2.EtcdCluster, m *etcdv1alpha2.EtcdMember) error {
	if err := l.restartWithRetention(ctx, m, "1h"); err != nil {
		return err
	}
	return l.waitHealthy(ctx, c)
}

func (l *fixture) waitQuorumLost(ctx context.Context, c *etcdv1alpha2.EtcdCluster) error {
	return l.until(ctx, "QuorumLost", func() error {
		err := l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumLost)
		if err == nil && c.Status.ReadyMembers != 0 {
			err = fmt.Errorf("readyMembers is %d", c.Status.ReadyMembers)
		}
		return err
	})
}

func outageIsReported(ctx context.Context, l *fixture) error {
	c, m, err := l.crashOnlyMember(ctx)
	if err != nil {
		return err
	}
	if err := l.waitQuorumLost(ctx, c); err != nil {
		return err
	}
	return l.repair(ctx, c, m)
}

func outageKeepsMember(ctx context.Context, l *fixture) error {
	c, m, err := l.crashOnlyMember(ctx)
	if err != nil {
		return err
	}
	if err := l.waitRestarts(ctx, m, 6); err != nil {
		return err
	}
	return l.repair(ctx, c, m)
}

// endPod makes the kubelet end a Pod in phase Failed, and waits for the next Pod of that name.
func (l *fixture) endPod(ctx context.Context, pod *corev1.Pod) error {
	deadline := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"activeDeadlineSeconds":1}}`))
	if err := l.Client.Patch(ctx, pod.DeepCopy(), deadline); err != nil {
		return err
	}
	return l.until(ctx, "another Pod", func() error {
		next := &corev1.Pod{}
		err := l.Client.Get(ctx, client.ObjectKeyFromObject(pod), next)
		if err == nil && next.UID == pod.UID {
			err = fmt.Errorf("the Pod is still there, in phase %s", next.Status.Phase)
		}
		return err
	})
}

func endedPodIsReplaced(ctx context.Context, l *fixture) error {
	c, err := l.ensureCluster(ctx, 1)
	if err != nil {
		return err
	}
	pod, claim, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	if err := l.endPod(ctx, pod); err != nil {
		return err
	}
	if err := l.until(ctx, "a ready Pod", func() error { return l.podsReady(ctx, 1) }); err != nil {
		return err
	}
	_, now, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	if now.UID != claim.UID {
		return errors.New("the member has another PVC")
	}
	return l.waitHealthy(ctx, c)
}

func endedPodReleasesClaim(ctx context.Context, l *fixture) error {
	if _, err := l.ensureCluster(ctx, 1); err != nil {
		return err
	}
	pod, claim, err := l.onlyPod(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(l.Client.Delete(ctx, claim), l.endPod(ctx, pod)); err != nil {
		return err
	}
	return l.until(ctx, "the deletion of the PVC", func() error {
		now := &corev1.PersistentVolumeClaim{}
		err := l.Client.Get(ctx, client.ObjectKeyFromObject(claim), now)
		if err == nil && now.UID == claim.UID {
			return errors.New("it is still there")
		}
		return client.IgnoreNotFound(err)
	})
}
