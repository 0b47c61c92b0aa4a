package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Objects are the objects that ResourceQuotas and LimitRanges apply to.
type Objects struct {
	Pods   []corev1.Pod
	Claims []corev1.PersistentVolumeClaim
	// Counts are the numbers of other objects, by their quota resource names.
	Counts map[corev1.ResourceName]int64
	// who, if set, names the objects in a message about a quota, with the verb "need".
	who string
}

// with returns both sets of objects together. It changes neither set.
func (o Objects) with(more Objects) Objects {
	counts := map[corev1.ResourceName]int64{}
	maps.Copy(counts, o.Counts)
	for name, n := range more.Counts {
		counts[name] += n
	}
	return Objects{
		Pods:   slices.Concat(o.Pods, more.Pods),
		Claims: slices.Concat(o.Claims, more.Claims),
		Counts: counts,
	}
}

// without returns the Pods and claims that are not among the others. It compares them by name.
func (o Objects) without(others Objects) Objects {
	var remaining Objects
	for _, pod := range o.Pods {
		if !others.hasPod(pod.Name) {
			remaining.Pods = append(remaining.Pods, pod)
		}
	}
	for _, claim := range o.Claims {
		if !others.hasClaim(claim.Name) {
			remaining.Claims = append(remaining.Claims, claim)
		}
	}
	return remaining
}

func (o Objects) hasPod(name string) bool {
	return slices.ContainsFunc(o.Pods, func(pod corev1.Pod) bool { return pod.Name == name })
}

func (o Objects) hasClaim(name string) bool {
	return slices.ContainsFunc(o.Claims, func(claim corev1.PersistentVolumeClaim) bool { return claim.Name == name })
}

// listObjects returns the Pods and claims of a namespace.
func (c *Checks) listObjects(ctx context.Context, namespace string, options ...client.ListOption) (Objects, error) {
	options = append(options, client.InNamespace(namespace))
	pods := &corev1.PodList{}
	claims := &corev1.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{pods, claims} {
		if err := c.Reader.List(ctx, list, options...); err != nil {
			return Objects{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	return Objects{Pods: pods.Items, Claims: claims.Items}, nil
}

// inCluster returns the options that list the objects with the label of an EtcdCluster.
func inCluster(namespace, name string) []client.ListOption {
	return []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: name}}
}

// keepMemberPods removes the Pods that belong to no member of the cluster. It reuses the slice.
func keepMemberPods(pods []corev1.Pod, cluster string) []corev1.Pod {
	return slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !ownedByMember(&pod, cluster) })
}

// keepMemberClaims removes the claims that belong to no member of the cluster. It reuses the slice.
func keepMemberClaims(claims []corev1.PersistentVolumeClaim, cluster string) []corev1.PersistentVolumeClaim {
	return slices.DeleteFunc(claims, func(claim corev1.PersistentVolumeClaim) bool {
		return !ownedByMember(&claim, cluster)
	})
}

func ownedByMember(object metav1.Object, cluster string) bool {
	owner := metav1.GetControllerOf(object)
	if owner == nil || owner.Kind != "EtcdMember" {
		return false
	}
	return object.GetLabels()[etcdv1alpha2.LabelCluster] == cluster
}
