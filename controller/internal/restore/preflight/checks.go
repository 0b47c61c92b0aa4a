// Package preflight checks that the members of a recreated cluster could start, before the running ones are deleted.
// It covers ResourceQuotas, LimitRanges, storage and scheduling.
package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Checks runs the preflight checks.
type Checks struct {
	Reader client.Reader // uncached
}

// +kubebuilder:rbac:groups="",resources=resourcequotas;limitranges,verbs=list

// CheckLimits checks that the namespace would admit new members after the current ones are gone. Those were admitted under earlier
// limits, and without the restore init container. live is true if the EtcdCluster exists, and size is that of the largest snapshot
// that it may have to start from.
func (c *Checks) CheckLimits(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, live bool, size int64) error {
	limits, err := c.LimitsOf(ctx, cluster.Namespace)
	if err != nil {
		return err
	}
	problem, err := c.Refusal(ctx, limits, cluster, live)
	if err != nil {
		return err
	}
	if problem != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonMembersNotAdmitted, "the namespace would not admit new members: %s", problem)
	}
	if problem := limits.MemoryProblem(size); problem != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", problem)
	}
	return nil
}

// Refusal returns why the namespace would not admit a cluster's members after the current ones are gone, or "".
func (c *Checks) Refusal(ctx context.Context, limits Limits, cluster *etcdv1alpha2.EtcdCluster, live bool) (string, error) {
	if len(limits.Quotas)+len(limits.Ranges) == 0 {
		return "", nil
	}
	own, others, err := c.listObjects(ctx, cluster.Namespace, cluster.Name)
	if err != nil {
		return "", err
	}
	if live {
		members, err := c.countMembers(ctx, cluster)
		if err != nil {
			return "", err
		}
		own.Counts = objectCounts(members)
	}
	class, priority := "", ""
	if len(own.Pods) > 0 {
		priority = own.Pods[0].Spec.PriorityClassName
	}
	if cluster.Spec.Storage.StorageClassName == nil && cluster.Spec.Storage.Medium == "" {
		if class, err = c.defaultClass(ctx, classOf(own.Claims)); err != nil {
			return "", err
		}
	}
	return limits.Refusal(ClusterObjects(cluster.Spec, class, priority), own, others), nil
}

// LimitsOf returns the limits of a namespace. A Forbidden error is ignored, so that an older RBAC role blocks no restore.
func (c *Checks) LimitsOf(ctx context.Context, namespace string) (Limits, error) {
	quotas, ranges := &corev1.ResourceQuotaList{}, &corev1.LimitRangeList{}
	for _, list := range []client.ObjectList{quotas, ranges} {
		if err := c.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil && !apierrors.IsForbidden(err) {
			return Limits{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	return Limits{Quotas: quotas.Items, Ranges: ranges.Items}, nil
}

// listObjects returns the Pods and claims of a namespace, split into those of the cluster's members and all others.
func (c *Checks) listObjects(ctx context.Context, namespace, cluster string) (own, others Objects, err error) {
	pods, claims := &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{pods, claims} {
		if err := c.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return own, others, fmt.Errorf("list %T: %w", list, err)
		}
	}
	for _, pod := range pods.Items {
		if ownedByMember(&pod, cluster) {
			own.Pods = append(own.Pods, pod)
		} else {
			others.Pods = append(others.Pods, pod)
		}
	}
	for _, claim := range claims.Items {
		if ownedByMember(&claim, cluster) {
			own.Claims = append(own.Claims, claim)
		} else {
			others.Claims = append(others.Claims, claim)
		}
	}
	return own, others, nil
}

func ownedByMember(o metav1.Object, cluster string) bool {
	owner := metav1.GetControllerOf(o)
	return owner != nil && owner.Kind == "EtcdMember" && o.GetLabels()[etcdv1alpha2.LabelCluster] == cluster
}

func (c *Checks) countMembers(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (int, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	if err := c.Reader.List(ctx, list, inCluster(cluster.Namespace, cluster.Name)...); err != nil {
		return 0, fmt.Errorf("list EtcdMembers: %w", err)
	}
	return len(list.Items), nil
}

// ExplainMissingPod returns why the operator cannot create a member's Pod. Another workload may have taken the quota that the
// deletion freed. The operator keeps retrying.
func (c *Checks) ExplainMissingPod(ctx context.Context, m *etcdv1alpha2.EtcdMember) (string, error) {
	limits, err := c.LimitsOf(ctx, m.Namespace)
	if err != nil {
		return "", err
	}
	own, others, err := c.listObjects(ctx, m.Namespace, m.Spec.ClusterName)
	if err != nil {
		return "", err
	}
	spec := etcdv1alpha2.EtcdClusterSpec{Replicas: new(int32(1)), Resources: m.Spec.Resources, Storage: m.Spec.Storage}
	wanted := ClusterObjects(spec, "", "")
	wanted.Counts = nil
	if m.Spec.Restore == nil {
		wanted.Pods[0].Spec.InitContainers = nil
	}
	if slices.ContainsFunc(own.Claims, func(c corev1.PersistentVolumeClaim) bool { return metav1.IsControlledBy(&c, m) }) {
		wanted.Claims = nil
	}
	others.Pods, others.Claims = append(others.Pods, own.Pods...), append(others.Claims, own.Claims...)
	if problem := limits.Refusal(wanted, Objects{}, others); problem != "" {
		return problem + "; it starts automatically once there is capacity", nil
	}
	return "a ResourceQuota, a LimitRange or an admission policy may refuse the Pod or its volume claim; " +
		"see the etcd-operator's log", nil
}

// RefusedByQuota reports whether err is a denial by a ResourceQuota.
func RefusedByQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

func inCluster(namespace, name string) []client.ListOption {
	return []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: name}}
}
