package contract

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

func restoreHasTwoInitContainers(ctx context.Context, l *fixture) error {
	_, pod, err := l.restoredSeed(ctx)
	if err != nil {
		return err
	}
	inits := pod.Spec.InitContainers
	if len(inits) != 2 || inits[0].Name != "install-tools" || inits[1].Name != "restore" {
		return fmt.Errorf("the init containers are %s", describe(inits))
	}
	etcdImage := pod.Spec.Containers[0].Image
	if inits[0].Image == etcdImage || inits[1].Image != etcdImage {
		return fmt.Errorf("their images are %s and %s", inits[0].Image, inits[1].Image)
	}
	for _, c := range inits {
		if len(c.Resources.Limits) > 0 {
			return fmt.Errorf("container %s has the limits %v", c.Name, c.Resources.Limits)
		}
	}
	return nil
}

func restoredSeedNeedsNoCredentials(ctx context.Context, l *fixture) error {
	_, pod, err := l.restoredSeed(ctx)
	if err != nil {
		return err
	}
	return l.restartWithoutCredentials(ctx, pod)
}

// restartWithoutCredentials recreates the seed's Pod while the Secret is missing. It must have no init containers, and
// keep the restored key.
func (l *fixture) restartWithoutCredentials(ctx context.Context, pod *corev1.Pod) error {
	credentials, err := l.deleteCredentials(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(l.recreatePod(ctx, pod.Name), l.writeSecret(ctx, credsSecret, credentials)); err != nil {
		return err
	}
	next := &corev1.Pod{}
	if err := l.Client.Get(ctx, client.ObjectKeyFromObject(pod), next); err != nil {
		return err
	}
	if len(next.Spec.InitContainers) > 0 {
		return fmt.Errorf("the seed's Pod has %d init containers", len(next.Spec.InitContainers))
	}
	return l.retryCall(ctx, l.serviceHost(), func(ctx context.Context, e *clientv3.Client) error {
		got, err := e.Get(ctx, "a")
		if err == nil && got.Count != 1 {
			err = poll.PermanentError{Err: errors.New("the restored key is gone")}
		}
		return err
	})
}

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
	if err := errors.Join(l.restartWithoutCredentials(ctx, pod), l.Client.Get(ctx, key, seed)); err != nil {
		return err
	}
	if seed.Spec.Restore != nil {
		return errors.New("spec.restore is set again")
	}
	return nil
}
