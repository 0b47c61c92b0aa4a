package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Checks look whether the members of a cluster that is made anew could start.
type Checks struct {
	Reader client.Reader // uncached
}

// +kubebuilder:rbac:groups="",resources=resourcequotas;limitranges,verbs=list

// CheckLimits asks whether the namespace takes new members once the present ones are gone. Those were let in under the limits of their time, and without the init
// container that restores. Live tells that the EtcdCluster is there, and size is that of the largest copy that a cluster may have to start from.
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
		return fault.Terminalf(backupsv1alpha1.ReasonMembersNotAdmitted, "the namespace would not let new members in: %s", problem)
	}
	if problem := limits.Cramped(size); problem != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", problem)
	}
	return nil
}

// Refusal says why the namespace would not let the members of a cluster in once the present ones are gone; empty where it would.
func (c *Checks) Refusal(ctx context.Context, limits Limits, cluster *etcdv1alpha2.EtcdCluster, live bool) (string, error) {
	if len(limits.Quotas)+len(limits.Ranges) == 0 {
		return "", nil
	}
	own, others, err := c.present(ctx, cluster.Namespace, cluster.Name)
	if err != nil {
		return "", err
	}
	if live {
		members, err := c.ownMembers(ctx, cluster)
		if err != nil {
			return "", err
		}
		own.Counts = Counts(members)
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
	return limits.Refusal(Members(cluster.Spec, class, priority), own, others), nil
}

// LimitsOf are those of a namespace, as far as they may be read: a role that is older than these rights stops no restore.
func (c *Checks) LimitsOf(ctx context.Context, namespace string) (Limits, error) {
	quotas, ranges := &corev1.ResourceQuotaList{}, &corev1.LimitRangeList{}
	for _, list := range []client.ObjectList{quotas, ranges} {
		if err := c.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil && !apierrors.IsForbidden(err) {
			return Limits{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	return Limits{Quotas: quotas.Items, Ranges: ranges.Items}, nil
}

// present are the Pods and claims of a namespace: those of the cluster's members, and all others.
func (c *Checks) present(ctx context.Context, namespace, cluster string) (own, others Objects, err error) {
	pods, claims := &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{pods, claims} {
		if err := c.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return own, others, fmt.Errorf("list %T: %w", list, err)
		}
	}
	for _, pod := range pods.Items {
		if ofMember(&pod, cluster) {
			own.Pods = append(own.Pods, pod)
		} else {
			others.Pods = append(others.Pods, pod)
		}
	}
	for _, claim := range claims.Items {
		if ofMember(&claim, cluster) {
			own.Claims = append(own.Claims, claim)
		} else {
			others.Claims = append(others.Claims, claim)
		}
	}
	return own, others, nil
}

func ofMember(o metav1.Object, cluster string) bool {
	owner := metav1.GetControllerOf(o)
	return owner != nil && owner.Kind == "EtcdMember" && o.GetLabels()[etcdv1alpha2.LabelCluster] == cluster
}

func (c *Checks) ownMembers(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (int, error) {
	list := &etcdv1alpha2.EtcdMemberList{}
	err := c.Reader.List(ctx, list, client.InNamespace(cluster.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name})
	if err != nil {
		return 0, fmt.Errorf("list EtcdMembers: %w", err)
	}
	return len(list.Items), nil
}

// WhyPodless says why the operator cannot make a member's Pod. The room that the deletion made may have gone to somebody else; the operator tries again and again.
func (c *Checks) WhyPodless(ctx context.Context, m *etcdv1alpha2.EtcdMember) (string, error) {
	limits, err := c.LimitsOf(ctx, m.Namespace)
	if err != nil {
		return "", err
	}
	own, others, err := c.present(ctx, m.Namespace, m.Spec.ClusterName)
	if err != nil {
		return "", err
	}
	wanted := Members(etcdv1alpha2.EtcdClusterSpec{Replicas: ptr.To(int32(1)), Resources: m.Spec.Resources, Storage: m.Spec.Storage}, "", "")
	wanted.Counts = nil
	if m.Spec.Restore == nil {
		wanted.Pods[0].Spec.InitContainers = nil
	}
	if slices.ContainsFunc(own.Claims, func(c corev1.PersistentVolumeClaim) bool { return metav1.IsControlledBy(&c, m) }) {
		wanted.Claims = nil
	}
	others.Pods, others.Claims = append(others.Pods, own.Pods...), append(others.Claims, own.Claims...)
	if problem := limits.Refusal(wanted, Objects{}, others); problem != "" {
		return problem + "; it starts by itself once there is room", nil
	}
	return "a ResourceQuota, a LimitRange or an admission policy may refuse the Pod or its volume claim; the etcd-operator's log has the refusal", nil
}

// RefusedByQuota tells a ResourceQuota's refusal from any other.
func RefusedByQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}
