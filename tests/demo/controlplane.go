package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// controlPlane is a TenantControlPlane with a real API server and its controllers. They run as local processes, for
// which the fake Kamaji keeps a placeholder Pod.
type controlPlane struct {
	// Client talks to the control plane's own API server.
	client.Client
	name   string
	tenant *harness.Tenant
	server *kube.Cluster
	// firstPod is the Pod with which the control plane started.
	firstPod *corev1.Pod
}

func startControlPlane(ctx context.Context, tenant *harness.Tenant, name string) (*controlPlane, error) {
	if _, err := tenant.CreateControlPlane(ctx, name, name); err != nil {
		return nil, err
	}
	server, err := tenant.TenantAPIServer(ctx, name, tenant.Namespace, tenant.Namespace)
	if err != nil {
		return nil, err
	}
	if err := server.StartControllers(ctx); err != nil {
		return nil, err
	}

	p := &controlPlane{name: name, tenant: tenant, server: server}
	if p.firstPod, err = p.awaitPod(ctx); err != nil {
		return nil, err
	}
	p.Client, err = client.New(server.Config, client.Options{})
	return p, err
}

// awaitPod waits until the control plane has exactly one Pod, which is not being deleted.
func (p *controlPlane) awaitPod(ctx context.Context) (*corev1.Pod, error) {
	pods := &corev1.PodList{}
	hasPod := func() error {
		err := p.tenant.Client.List(ctx, pods,
			client.InNamespace(p.tenant.Namespace), client.MatchingLabels{kamaji.LabelTenant: p.name})
		if err != nil {
			return err
		}
		if len(pods.Items) != 1 || pods.Items[0].DeletionTimestamp != nil {
			return fmt.Errorf("control plane %s does not have exactly one running Pod", p.name)
		}
		return nil
	}
	if err := poll.Within(ctx, hasPod, commandTimeout, harness.Poll); err != nil {
		return nil, err
	}
	return &pods.Items[0], nil
}

// followRestart does a kubelet's part while a command restarts the control plane. It stops the processes before their
// Pod is gone, and starts them with the next Pod.
func (p *controlPlane) followRestart(ctx context.Context, command func() error) error {
	if err := p.setPodFinalizers(ctx, `["tests.cozy-etcd.io/running"]`); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	restarted := make(chan error, 1)
	go func() { restarted <- p.restartWithPod(ctx) }()
	if err := command(); err != nil {
		cancel()
		return errors.Join(err, <-restarted)
	}
	return <-restarted
}

func (p *controlPlane) restartWithPod(ctx context.Context) error {
	pod := &corev1.Pod{}
	isDeleted := func() bool { return pod.DeletionTimestamp != nil }
	if err := p.tenant.Await(ctx, p.firstPod.Name, pod, commandTimeout, isDeleted); err != nil {
		return fmt.Errorf("control plane %s was not stopped: %w", p.name, err)
	}
	p.server.Sleep()
	if err := p.setPodFinalizers(ctx, "null"); err != nil {
		return err
	}

	if _, err := p.awaitPod(ctx); err != nil {
		return err
	}
	if err := p.server.RestartAPIServer(ctx); err != nil {
		return err
	}
	return p.server.StartControllers(ctx)
}

func (p *controlPlane) setPodFinalizers(ctx context.Context, asJSON string) error {
	patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":`+asJSON+`}}`))
	return p.tenant.Client.Patch(ctx, p.firstPod.DeepCopy(), patch)
}

// sleep waits for a duration, unless the demo is interrupted.
func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(duration):
		return nil
	}
}
