package contract

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// members lists the cluster's members, the oldest first.
func (l *fixture) members(ctx context.Context) ([]etcdv1alpha2.EtcdMember, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	err := l.Client.List(ctx, list, client.InNamespace(l.ns))
	items := list.Items
	for i := range items {
		for j := i; j > 0 && items[j].CreationTimestamp.Before(&items[j-1].CreationTimestamp); j-- {
			items[j], items[j-1] = items[j-1], items[j]
		}
	}
	return items, err
}

// memberPods returns the Pods that an EtcdMember controls.
func (l *fixture) memberPods(ctx context.Context) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	if err := l.Client.List(ctx, list, client.InNamespace(l.ns)); err != nil {
		return nil, err
	}
	var out []corev1.Pod
	for _, p := range list.Items {
		if owner := metav1.GetControllerOf(&p); owner != nil && owner.Kind == "EtcdMember" {
			out = append(out, p)
		}
	}
	return out, nil
}

func (l *fixture) onlyMember(ctx context.Context) (*etcdv1alpha2.EtcdMember, error) {
	ms, err := l.members(ctx)
	if err != nil || len(ms) != 1 {
		return nil, fmt.Errorf("%d members: %w", len(ms), err)
	}
	return &ms[0], nil
}

func (l *fixture) podsReady(ctx context.Context, want int) error {
	pods, err := l.memberPods(ctx)
	if err != nil {
		return err
	}
	n := 0
	for i := range pods {
		for _, cond := range pods[i].Status.Conditions {
			if cond.Type == corev1.PodReady && cond.Status == corev1.ConditionTrue {
				n++
			}
		}
	}
	if n != want {
		return fmt.Errorf("%d of %d member Pods are ready, not %d", n, len(pods), want)
	}
	return nil
}

func memberReady(m *etcdv1alpha2.EtcdMember) bool {
	return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
}

func (l *fixture) condition(ctx context.Context, c *etcdv1alpha2.EtcdCluster, kind, reason string) error {
	if err := l.Client.Get(ctx, client.ObjectKeyFromObject(c), c); err != nil {
		return err
	}
	cond := meta.FindStatusCondition(c.Status.Conditions, kind)
	if cond == nil || cond.Reason != reason {
		return fmt.Errorf("%s is not %s but %s", kind, reason, describe(cond))
	}
	return nil
}

// watchUntil starts a watch in the namespace, calls begin, and passes each state to visit until it returns stop or Patience expires.
func (l *fixture) watchUntil(ctx context.Context, list client.ObjectList, begin func() error,
	visit func(client.Object) (stop bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	w, err := l.Client.Watch(ctx, list, client.InNamespace(l.ns))
	if err != nil {
		return err
	}
	defer w.Stop()
	if err := begin(); err != nil {
		return err
	}
	for e := range w.ResultChan() {
		obj, ok := e.Object.(client.Object)
		if !ok {
			return apierrors.FromObject(e.Object)
		}
		if stop, err := visit(obj); stop || err != nil {
			return err
		}
	}
	return errors.New("the watch ended before the expected state")
}
