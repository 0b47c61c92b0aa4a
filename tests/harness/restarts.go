package harness

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// CountRestarts watches the Pods of a namespace's voting members. The returned function ends the watch, and returns how
// many Pods were created for each member in the meantime.
func CountRestarts(ctx context.Context, c client.WithWatch, namespace string) (func() map[string]int, error) {
	options := []client.ListOption{client.InNamespace(namespace), client.HasLabels{etcdv1alpha2.LabelRole}}
	before := &corev1.PodList{}
	if err := c.List(ctx, before, options...); err != nil {
		return nil, fmt.Errorf("list the Pods of members: %w", err)
	}
	since := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: before.ResourceVersion}}
	w, err := c.Watch(ctx, &corev1.PodList{}, append(options, since)...)
	if err != nil {
		return nil, fmt.Errorf("watch the Pods of members: %w", err)
	}

	created := map[string]int{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for e := range w.ResultChan() {
			if pod, ok := e.Object.(*corev1.Pod); ok && e.Type == watch.Added {
				created[pod.Name]++
			}
		}
	}()
	return func() map[string]int {
		w.Stop()
		<-done
		return created
	}, nil
}
