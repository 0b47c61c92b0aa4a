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
	if t.Guarded {
		return nil
	}
	return []Fact{
		{
			"lowered-count-keeps-member",
			"A crashing member is kept if another client lowers readyMembers. The operator raises it once etcd answers.",
			loweredCountKeepsMember,
		},
		{
			"stale-count-deletes-member",
			"readyMembers is not refreshed while etcd does not answer, so even the only member is deleted with its PVC.",
			staleCountDeletesMember,
		},
	}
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

func loweredCountKeepsMember(ctx context.Context, l *fixture) error {
	c, m, err := l.crashOnlyMember(ctx)
	if err != nil {
		return err
	}
	if err := l.waitRestarts(ctx, m, 1); err != nil {
		return err
	}
	lower := client.RawPatch(types.MergePatchType, []byte(`{"status":{"readyMembers":0}}`))
	if err := l.Client.Status().Patch(ctx, c, lower); err != nil {
		return err
	}
	if err := l.waitRestarts(ctx, m, 6); err != nil {
		return err
	}
	if err := l.restartWithRetention(ctx, m, "1h"); err != nil {
		return err
	}
	_, err = l.ensureCluster(ctx, 1)
	return err
}

func staleCountDeletesMember(ctx context.Context, l *fixture) error {
	if _, _, err := l.crashOnlyMember(ctx); err != nil {
		return err
	}
	return l.within(ctx, 3*l.Patience, "the deletion of the only claim", func() error {
		return l.checkEmpty(ctx, &corev1.PersistentVolumeClaimList{})
	})
}
