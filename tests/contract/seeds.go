package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func seedFacts() []Fact {
	return []Fact{
		{
			"pod-waits-for-secrets",
			"A member Pod starts as soon as the Secrets that it mounts exist, regardless of their content.",
			podWaitsForSecrets,
		},
		{
			"bootstrap-failed-is-final",
			"A seed that is not discovered within progressDeadlineSeconds is never adopted, even after an edit.",
			bootstrapFailedIsFinal,
		},
		{
			"image-of-version",
			"A version without an image leaves the Pod Pending with an image pull error.",
			imageOfVersion,
		},
		{
			"zero-replicas-never-bootstraps",
			"A cluster created with replicas 0 is never bootstrapped.",
			zeroReplicasNeverBootstraps,
		},
	}
}

// reset deletes the cluster and its certificates.
func (l *fixture) reset(ctx context.Context) error {
	if err := l.deleteCluster(ctx); err != nil {
		return err
	}
	for _, name := range []string{serverSecret, peerSecret, clientSecret} {
		secret := &corev1.Secret{Namespace: l.ns, Name: name}
		if err := l.Client.Delete(ctx, secret); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func podWaitsForSecrets(ctx context.Context, l *fixture) error {
	c := l.cluster(1)
	if err := errors.Join(l.reset(ctx), l.Client.Create(ctx, c)); err != nil {
		return err
	}
	waiting := func() error {
		return l.condition(ctx, c, etcdv1alpha2.ConditionProgressing, etcdv1alpha2.ReasonWaitingForSeed)
	}
	if err := l.until(ctx, "WaitingForSeed", waiting); err != nil {
		return err
	}
	if err := l.consistently(ctx, "a seed without a Pod", func() error { return l.checkEmpty(ctx, &corev1.PodList{}) }); err != nil {
		return err
	}
	empty := map[string][]byte{"tls.crt": nil, "tls.key": nil, "ca.crt": nil}
	if err := errors.Join(l.writeSecret(ctx, serverSecret, empty), l.writeSecret(ctx, peerSecret, empty)); err != nil {
		return err
	}
	return l.until(ctx, "a Pod on empty Secrets", func() error {
		pods, err := l.memberPods(ctx)
		if err != nil || len(pods) != 1 {
			return fmt.Errorf("%d Pods: %w", len(pods), err)
		}
		return nil
	})
}

func imageOfVersion(ctx context.Context, l *fixture) error {
	c := l.cluster(1)
	c.Spec.Version = "3.6.999"
	if err := errors.Join(l.deleteCluster(ctx), l.writeCertificates(ctx), l.Client.Create(ctx, c)); err != nil {
		return err
	}
	return l.until(ctx, "an image pull error", func() error {
		pods, err := l.memberPods(ctx)
		if err != nil || len(pods) != 1 || len(pods[0].Status.ContainerStatuses) != 1 {
			return fmt.Errorf("%d Pods: %w", len(pods), err)
		}
		state := pods[0].Status.ContainerStatuses[0].State
		pullErrors := []string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull"}
		if state.Waiting == nil || !slices.Contains(pullErrors, state.Waiting.Reason) {
			return fmt.Errorf("container state %s", describe(state))
		}
		return nil
	})
}

// missDeadline creates a cluster whose seed cannot start before the deadline. It doubles the deadline until a slow operator has time to
// create the seed.
func (l *fixture) missDeadline(ctx context.Context) (*etcdv1alpha2.EtcdCluster, error) {
	for deadline := int32(2); ; deadline *= 2 {
		c := l.cluster(1)
		c.Spec.ProgressDeadlineSeconds = &deadline
		if err := errors.Join(l.reset(ctx), l.Client.Create(ctx, c)); err != nil {
			return nil, err
		}
		err := l.until(ctx, "BootstrapFailed", func() error {
			return l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonBootstrapFailed)
		})
		if err != nil {
			return nil, err
		}
		if seed, err := l.onlyMember(ctx); err == nil && seed.Spec.InitialCluster != "" {
			return c, nil
		}
	}
}

func bootstrapFailedIsFinal(ctx context.Context, l *fixture) error {
	c, err := l.missDeadline(ctx)
	if err != nil {
		return err
	}
	if err := l.condition(ctx, c, etcdv1alpha2.ConditionProgressing, etcdv1alpha2.ReasonBootstrapFailed); err != nil {
		return err
	}
	// With certificates, the seed can start.
	if err := l.writeCertificates(ctx); err != nil {
		return err
	}
	before := c.DeepCopy()
	c.Spec.ProgressDeadlineSeconds = ptr.To[int32](600)
	c.Spec.Options.SnapshotCount = ptr.To[int64](5000)
	if err := l.Client.Patch(ctx, c, client.MergeFrom(before)); err != nil {
		return err
	}
	if err := l.until(ctx, "the late seed's Pod", func() error { return l.podsReady(ctx, 1) }); err != nil {
		return err
	}
	return l.consistently(ctx, "BootstrapFailed", func() error {
		if err := l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonBootstrapFailed); err != nil {
			return err
		}
		if c.Status.ClusterID != "" {
			return errors.New("the late seed is adopted")
		}
		return nil
	})
}

func zeroReplicasNeverBootstraps(ctx context.Context, l *fixture) error {
	c := l.cluster(0)
	if err := errors.Join(l.deleteCluster(ctx), l.writeCertificates(ctx), l.Client.Create(ctx, c)); err != nil {
		return err
	}
	if err := l.until(ctx, "Paused", func() error {
		return l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonPaused)
	}); err != nil {
		return err
	}
	return l.consistently(ctx, "a cluster without members", func() error { return l.checkEmpty(ctx, &etcdv1alpha2.EtcdMemberList{}) })
}
