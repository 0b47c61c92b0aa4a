// Package kamaji finds the Kamaji control planes that use an etcd cluster, scales them to zero and back up, plans the
// restart of their API servers, and reads their encryption configuration.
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
	"sigs.k8s.io/controller-runtime/pkg/log"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Finder finds the control planes that use an etcd, and their API servers.
type Finder struct {
	Reader deps.Uncached
	// AllowStale lists DataStores and control planes from the API server's watch cache without waiting for it to catch
	// up, which takes up to 0.1s after any write.
	AllowStale bool
	// Index, if set, lets ControlPlanes read by name instead of listing. The result can then lack a control plane that
	// has only just begun to use the etcd, so restores and deletions must not set it.
	Index *Index
}

func (f *Finder) list(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if f.AllowStale {
		opts = append(opts, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}})
	}
	return f.Reader.List(ctx, list, opts...)
}

// APIServers returns the Pods that a control plane's Deployment controls, directly or through a ReplicaSet. Any user
// can set labels, so the labels only narrow the search. owner is the UID of the control plane, or empty to accept any.
func (f *Finder) APIServers(ctx context.Context, namespace, name string, owner types.UID) ([]corev1.Pod, error) {
	deployment := &appsv1.Deployment{}
	if err := f.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, deployment); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	controlPlane := metav1.GetControllerOf(deployment)
	if controlPlane == nil || controlPlane.Kind != "TenantControlPlane" {
		return nil, nil
	}
	if owner != "" && controlPlane.UID != owner {
		return nil, nil
	}

	selector, err := metav1.LabelSelectorAsSelector(deployment.Spec.Selector)
	if err != nil {
		return nil, fmt.Errorf("deployment %s/%s: spec.selector: %w", namespace, name, err)
	}
	list := &corev1.PodList{}
	matching := client.MatchingLabelsSelector{Selector: selector}
	if err := f.Reader.List(ctx, list, client.InNamespace(namespace), matching); err != nil {
		return nil, fmt.Errorf("list Pods of %s/%s: %w", namespace, name, err)
	}

	// The keys are the UIDs of the Pods' controllers. A value is true for the Deployment and for its ReplicaSets.
	partOfDeployment := map[types.UID]bool{deployment.UID: true}
	var pods []corev1.Pod
	for i := range list.Items {
		controller := metav1.GetControllerOf(&list.Items[i])
		if controller == nil {
			continue
		}
		owned, known := partOfDeployment[controller.UID]
		if !known && controller.Kind == "ReplicaSet" {
			if owned, err = f.controlsReplicaSet(ctx, namespace, deployment.UID, controller); err != nil {
				return nil, err
			}
			partOfDeployment[controller.UID] = owned
		}
		if owned {
			pods = append(pods, list.Items[i])
		}
	}
	return pods, nil
}

// controlsReplicaSet reports whether a Deployment controls the referenced ReplicaSet.
func (f *Finder) controlsReplicaSet(
	ctx context.Context,
	namespace string,
	deployment types.UID,
	set *metav1.OwnerReference,
) (bool, error) {
	rs := apis.Metadata(appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	err := f.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: set.Name}, rs)
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	if rs.UID != set.UID {
		return false, nil // The ReplicaSet was recreated under the same name.
	}
	controller := metav1.GetControllerOf(rs)
	return controller != nil && controller.UID == deployment, nil
}

// ControlPlanes returns the DataStores on a cluster and the control planes that use them, in all namespaces.
func (f *Finder) ControlPlanes(
	ctx context.Context,
	namespace, application string,
) ([]string, []kamajiv1alpha1.TenantControlPlane, error) {
	if f.Index != nil {
		names, controlPlanes, err := f.indexedControlPlanes(ctx, namespace, application)
		if err == nil {
			return names, controlPlanes, nil
		}
		log.FromContext(ctx).V(1).Info("listing Kamaji's objects", "cause", err.Error())
	}

	stores, err := f.DataStores(ctx, namespace, application)
	if err != nil {
		return nil, nil, err
	}
	if len(stores) == 0 {
		return nil, nil, nil
	}

	names := DataStoreNames(stores)
	all, err := f.AllControlPlanes(ctx)
	return names, UsersOf(all, names), err
}

// AllControlPlanes lists the control planes of all DataStores. Without Kamaji there are none.
func (f *Finder) AllControlPlanes(ctx context.Context) ([]kamajiv1alpha1.TenantControlPlane, error) {
	list := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := f.list(ctx, list); err != nil && !isAbsent(err) {
		return nil, fmt.Errorf("list TenantControlPlanes: %w", err)
	}
	return list.Items, nil
}

// isAbsent reports whether an error means that an object or its whole kind does not exist.
func isAbsent(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsNotFound(err)
}

// DataStoreNames returns the names of the DataStores.
func DataStoreNames(stores []kamajiv1alpha1.DataStore) (names []string) {
	for i := range stores {
		names = append(names, stores[i].Name)
	}
	return names
}

// DataStores returns the DataStores that point at a cluster. Without Kamaji there are none.
func (f *Finder) DataStores(
	ctx context.Context, namespace, application string, opts ...client.ListOption,
) ([]kamajiv1alpha1.DataStore, error) {
	all, err := f.AllDataStores(ctx, opts...)
	return DataStoresOf(all, namespace, application), err
}

// AllDataStores lists the DataStores of all databases. Without Kamaji there are none.
func (f *Finder) AllDataStores(ctx context.Context, opts ...client.ListOption) ([]kamajiv1alpha1.DataStore, error) {
	list := &kamajiv1alpha1.DataStoreList{}
	err := f.list(ctx, list, opts...)
	if isAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list DataStores: %w", err)
	}
	return list.Items, nil
}

// PodReady reports whether a Pod is ready.
func PodReady(pod *corev1.Pod) bool {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// ControlledBy reports whether a Pod's controller is of the given kind.
func ControlledBy(pod *corev1.Pod, kind string) bool {
	controller := metav1.GetControllerOf(pod)
	return controller != nil && controller.Kind == kind
}
