package stagingclaim

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// Cozystack's Tenant sets these on its Namespace.
const (
	// labelTenantClass names the SchedulingClass of all Pods whose application selects none.
	labelTenantClass = "scheduler.cozystack.io/scheduling-class"
	// annotationAllowedClasses lists the classes that an application may select.
	annotationAllowedClasses = "namespace.cozystack.io/allowed-scheduling-classes"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get

// adoptSchedulingClass gives the writer the SchedulingClass that the first member will get. Otherwise a local volume could
// be bound on a node where that member cannot run. Cozystack's webhook finds a Pod's application, and so its class, by the
// label of the HelmRelease.
//
// The label is set only where it is needed, because a class's anti-affinity then keeps the writer off the members' nodes.
func (c *Claims) adoptSchedulingClass(ctx context.Context, pod *corev1.Pod, target Target) error {
	release := target.Cluster.Labels[fluxv2.LabelName]
	if release == "" {
		return nil
	}
	namespace := &corev1.Namespace{}
	if err := c.Reader.Get(ctx, client.ObjectKey{Name: pod.Namespace}, namespace); err != nil {
		return fmt.Errorf("read Namespace %s: %w", pod.Namespace, err)
	}
	if namespace.Annotations[annotationAllowedClasses] == "" {
		return nil
	}

	claim, err := c.find(ctx, pod.Namespace, target.Claims[0].Name)
	if err != nil {
		return err
	}
	// A rollback's volume exists already. Only the tenant's class could keep the writer from its node.
	hasVolume := claim != nil && claim.Status.Phase == corev1.ClaimBound
	if !hasVolume || namespace.Labels[labelTenantClass] != "" {
		pod.Labels[fluxv2.LabelName] = release
	}
	return nil
}
