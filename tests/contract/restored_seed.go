package contract

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

// restoredSeedDropsSource removes spec.restore from the seed and recreates its Pod without the Secret.
func restoredSeedDropsSource(ctx context.Context, l *fixture) error {
	_, pod, err := l.restoredSeed(ctx)
	if err != nil {
		return err
	}
	seed := &etcdv1alpha2.EtcdMember{}
	key := client.ObjectKeyFromObject(pod)
	if err := l.Client.Get(ctx, key, seed); err != nil {
		return err
	}
	before := seed.DeepCopy()
	seed.Spec.Restore = nil
	if err := l.Client.Patch(ctx, seed, client.MergeFrom(before)); err != nil {
		return err
	}
	credentials, err := l.deleteCredentials(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(l.recreatePod(ctx, pod.Name), l.writeSecret(ctx, credsSecret, credentials)); err != nil {
		return err
	}
	if err := errors.Join(l.Client.Get(ctx, key, seed), l.Client.Get(ctx, key, pod)); err != nil {
		return err
	}
	if seed.Spec.Restore != nil || len(pod.Spec.InitContainers) > 0 {
		return fmt.Errorf("spec.restore is set again, or the seed's Pod has init containers (%d)", len(pod.Spec.InitContainers))
	}
	return l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, e *clientv3.Client) error {
		got, err := e.Get(ctx, "a")
		if err == nil && got.Count != 1 {
			err = poll.PermanentError{Err: errors.New("the restored key is gone")}
		}
		return err
	})
}
