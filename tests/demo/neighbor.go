package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// neighbor is a control plane that keeps writing while another one on its etcd is restored.
type neighbor struct {
	*controlPlane
	// stopWriting waits for the last write, and returns the error that ended the writes early, if any.
	stopWriting func() error
	// written has the resourceVersion of each ConfigMap by its name. Read it only after stopWriting.
	written map[string]string
}

// startWriting creates a few ConfigMaps a second, and retries none.
func startWriting(ctx context.Context, p *controlPlane) (*neighbor, error) {
	if err := p.Create(ctx, &corev1.Namespace{Name: shop}); err != nil {
		return nil, err
	}
	n := &neighbor{controlPlane: p, written: map[string]string{}}
	writing, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil && sleep(writing, harness.Poll) == nil {
			err = n.write(ctx)
		}
		ended <- err
	}()
	n.stopWriting = sync.OnceValue(func() error {
		stop()
		return <-ended
	})
	return n, nil
}

func (n *neighbor) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	order := &corev1.ConfigMap{
		Namespace: shop, Name: fmt.Sprint("order-", len(n.written)), Labels: map[string]string{"order": "true"},
	}
	if err := n.Create(ctx, order); err != nil {
		return err
	}
	n.written[order.Name] = order.ResourceVersion
	return nil
}

// checkUntouched ends the writes. It checks that all of them succeeded and are unchanged, and that the Pod is the same.
func (n *neighbor) checkUntouched(ctx context.Context) error {
	if err := n.stopWriting(); err != nil {
		return fmt.Errorf("a write to control plane %s failed: %w", n.name, err)
	}
	if len(n.written) == 0 {
		return errors.New("the neighbor has written nothing")
	}

	orders := &corev1.ConfigMapList{}
	if err := n.List(ctx, orders, client.InNamespace(shop), client.HasLabels{"order"}); err != nil {
		return err
	}
	found := map[string]string{}
	for _, order := range orders.Items {
		found[order.Name] = order.ResourceVersion
	}
	if !maps.Equal(found, n.written) {
		return fmt.Errorf("the ConfigMaps of control plane %s were changed: %s", n.name, harness.Keys(n.written).Diff(found))
	}

	pod, err := n.awaitPod(ctx)
	if err != nil {
		return err
	}
	if pod.UID != n.firstPod.UID {
		return fmt.Errorf("control plane %s was restarted", n.name)
	}
	return nil
}
