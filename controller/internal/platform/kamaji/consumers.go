// Package kamaji finds the API servers that live on an etcd, and tells which of them is to be restarted next.
package kamaji

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// Finder finds the control planes that use an etcd, and their API servers.
type Finder struct {
	Reader client.Reader // uncached
	// MayLag takes DataStores and control planes from the API server's cache as it is. After any write, a current list waits up to 0.1 s for that cache.
	MayLag bool
}

func (f *Finder) list(ctx context.Context, list client.ObjectList) error {
	if f.MayLag {
		return f.Reader.List(ctx, list, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}})
	}
	return f.Reader.List(ctx, list)
}

// APIServers finds the Pods of a control plane's API server: those that its Deployment controls, directly or through a ReplicaSet. Labels are anybody's to
// set, so they only narrow the search.
func (f *Finder) APIServers(ctx context.Context, namespace, name string, owner types.UID) ([]corev1.Pod, error) {
	d := &appsv1.Deployment{}
	err := f.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, d)
	if err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if c := metav1.GetControllerOf(d); c == nil || c.Kind != "TenantControlPlane" || (owner != "" && c.UID != owner) {
		return nil, nil
	}
	selector, err := metav1.LabelSelectorAsSelector(d.Spec.Selector)
	if err != nil {
		return nil, fmt.Errorf("deployment %s/%s: spec.selector: %w", namespace, name, err)
	}
	list := &corev1.PodList{}
	if err := f.Reader.List(ctx, list, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return nil, fmt.Errorf("list Pods of %s/%s: %w", namespace, name, err)
	}
	sets := map[types.UID]bool{d.UID: true}
	var pods []corev1.Pod
	for i := range list.Items {
		c := metav1.GetControllerOf(&list.Items[i])
		if c == nil {
			continue
		}
		mine, known := sets[c.UID]
		if !known && c.Kind == "ReplicaSet" {
			if mine, err = f.controls(ctx, namespace, d.UID, c); err != nil {
				return nil, err
			}
			sets[c.UID] = mine
		}
		if mine {
			pods = append(pods, list.Items[i])
		}
	}
	return pods, nil
}

// controls tells whether a Deployment controls the ReplicaSet that a Pod names.
func (f *Finder) controls(ctx context.Context, namespace string, deployment types.UID, set *metav1.OwnerReference) (bool, error) {
	rs := &metav1.PartialObjectMetadata{}
	rs.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	err := f.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: set.Name}, rs)
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	c := metav1.GetControllerOf(rs)
	return rs.UID == set.UID && c != nil && c.UID == deployment, nil
}

// ControlPlanes finds those that refer to a DataStore on this cluster, in whatever namespace. Without Kamaji there are none.
func (f *Finder) ControlPlanes(ctx context.Context, namespace, application string) ([]string, []kamajiv1alpha1.TenantControlPlane, error) {
	stores, err := f.DataStores(ctx, namespace, application)
	if err != nil || len(stores) == 0 {
		return nil, nil, err
	}
	all, err := f.AllControlPlanes(ctx)
	return DataStoreNames(stores), UsersOf(all, DataStoreNames(stores)), err
}

// AllControlPlanes lists the control planes of all DataStores. Without Kamaji there are none.
func (f *Finder) AllControlPlanes(ctx context.Context) ([]kamajiv1alpha1.TenantControlPlane, error) {
	planes := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := f.list(ctx, planes); err != nil && !meta.IsNoMatchError(err) && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("list TenantControlPlanes: %w", err)
	}
	return planes.Items, nil
}

// DataStoreNames returns the names of the DataStores.
func DataStoreNames(stores []kamajiv1alpha1.DataStore) (names []string) {
	for i := range stores {
		names = append(names, stores[i].Name)
	}
	return names
}

// DataStores are those whose endpoints are this cluster's. Without Kamaji there are none.
func (f *Finder) DataStores(ctx context.Context, namespace, application string) ([]kamajiv1alpha1.DataStore, error) {
	list := &kamajiv1alpha1.DataStoreList{}
	if err := f.list(ctx, list); meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("list DataStores: %w", err)
	}
	return DataStoresOf(list.Items, namespace, application), nil
}

// PodReady tells that a Pod serves.
func PodReady(pod *corev1.Pod) bool {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}
