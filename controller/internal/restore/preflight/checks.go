// Package preflight checks that the successors of Pods could start, before those are evicted or deleted. It covers admission, quotas,
// storage and scheduling.
package preflight

import (
	"cmp"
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
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// Checks runs the preflight checks.
type Checks struct {
	Reader client.Reader // uncached
	// Writer creates Pods in dry runs. Without it, only ResourceQuotas and LimitRanges are checked.
	Writer client.Writer
	// Images, if set, returns the images that the operator uses. Otherwise they are taken from running members.
	Images func(context.Context) (etcdoperator.Images, error)
}

// +kubebuilder:rbac:groups="",resources=resourcequotas;limitranges,verbs=list

// For returns the checks without dry runs if the annotations of an EtcdCluster turn those off.
func (c *Checks) For(annotations map[string]string) *Checks {
	if !strings.EqualFold(strings.TrimSpace(annotations[opsv1alpha1.AnnotationSkipPodDryRun]), "true") {
		return c
	}
	return c.withoutDryRuns()
}

func (c *Checks) withoutDryRuns() *Checks { return &Checks{Reader: c.Reader, Images: c.Images} }

// IsRefusal reports whether an error says that successors would not be admitted, rather than that the check failed.
func IsRefusal(err error) bool {
	return fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMembersNotAdmitted
}

// CheckRecreation checks that a cluster could be restored after its current members are gone. live is true if the EtcdCluster exists,
// and size is that of the largest snapshot that it may have to start from.
func (c *Checks) CheckRecreation(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, live bool, size int64) error {
	s, err := c.recreation(ctx, cluster, live)
	if err != nil {
		return err
	}
	if !live {
		// Nothing is taken down, and without a running Pod the images may be a guess that a policy refuses.
		c = c.withoutDryRuns()
	}
	verdicts, err := c.For(cluster.Annotations).admit(ctx, change{cluster.Namespace, "new members", []step{s}})
	if err != nil || len(verdicts) == 0 {
		return err
	}
	if problem := memoryProblem(&verdicts[0].pod, size); problem != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", problem)
	}
	return nil
}

func (c *Checks) recreation(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, live bool) (step, error) {
	pods, claims, members := &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}, &etcdv1alpha2.EtcdMemberList{}
	for _, list := range []client.ObjectList{pods, claims, members} {
		if err := c.Reader.List(ctx, list, inCluster(cluster.Namespace, cluster.Name)...); err != nil {
			return step{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	old := Objects{
		Pods:   slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !ownedByMember(&p, cluster.Name) }),
		Claims: slices.DeleteFunc(claims.Items, func(c corev1.PersistentVolumeClaim) bool { return !ownedByMember(&c, cluster.Name) }),
	}
	if live {
		old.Counts = objectCounts(len(members.Items))
	}
	t, err := c.templateOf(ctx, cluster.Spec.Storage, old)
	return step{old, t.restored(cluster)}, err
}

// CheckRestart checks that members could be restarted in the given order. Their specs are those of their next Pods.
func (c *Checks) CheckRestart(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members ...specdiff.Member) error {
	t, err := c.podTemplateOf(ctx, objectsOf(members...).Pods)
	if err != nil {
		return err
	}
	ch := change{namespace: cluster.Namespace, subject: "restarted members"}
	for _, m := range members {
		ch.steps = append(ch.steps, step{Objects{Pods: objectsOf(m).Pods}, Objects{Pods: []corev1.Pod{t.pod(m.EtcdMember)}}})
	}
	_, err = c.For(cluster.Annotations).admit(ctx, ch)
	return err
}

// CheckResources checks that the members could be restarted with other resources.
func (c *Checks) CheckResources(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member, resources corev1.ResourceRequirements,
) error {
	var changed []specdiff.Member
	for _, m := range members {
		if !m.HasResources(resources) {
			m.EtcdMember = m.DeepCopy()
			m.Spec.Resources, m.Spec.AdditionalMetadata = resources, cluster.Spec.AdditionalMetadata // the restart copies both
			changed = append(changed, m)
		}
	}
	return c.CheckRestart(ctx, cluster, changed...)
}

// CheckNewMembers checks that n members could be added to the existing ones, after those that leave are gone.
func (c *Checks) CheckNewMembers(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []specdiff.Member, n int, leaving ...specdiff.Member,
) error {
	t, err := c.templateOf(ctx, cluster.Spec.Storage, objectsOf(existing...))
	if err != nil {
		return err
	}
	s := step{objectsOf(leaving...), t.members(etcdoperator.NewMember(cluster), n)}
	s.old.Counts = map[corev1.ResourceName]int64{memberCount: int64(len(leaving))}
	_, err = c.For(cluster.Annotations).admit(ctx, change{cluster.Namespace, "new members", []step{s}})
	return err
}

// ExplainMissingPod returns why the operator cannot create a member's Pod, or "" if no cause is known.
func (c *Checks) ExplainMissingPod(ctx context.Context, m *etcdv1alpha2.EtcdMember) (string, error) {
	existing, err := c.listObjects(ctx, m.Namespace, client.MatchingLabels{etcdv1alpha2.LabelCluster: m.Spec.ClusterName})
	if err != nil {
		return "", err
	}
	t, err := c.templateOf(ctx, m.Spec.Storage, existing)
	if err != nil {
		return "", err
	}
	wanted := t.members(m, 1)
	wanted.Counts = nil
	if slices.ContainsFunc(existing.Claims, func(c corev1.PersistentVolumeClaim) bool { return metav1.IsControlledBy(&c, m) }) {
		wanted.Claims = nil
	}
	verdicts, err := c.admit(ctx, change{m.Namespace, "its Pod", []step{{successors: wanted}}})
	const next = "; it starts automatically once the cause is gone"
	switch {
	case IsRefusal(err):
		return err.Error() + next, nil
	case err == nil && verdicts[0].outcome == overQuota: // there is no old Pod to discount
		return verdicts[0].message + next, nil
	}
	return "", err
}

// Refusal returns why the limits would not admit the members of a restored cluster after the current ones are gone, or "".
func (c *Checks) Refusal(ctx context.Context, limits Limits, cluster *etcdv1alpha2.EtcdCluster, live bool) (string, error) {
	if len(limits.Quotas)+len(limits.Ranges) == 0 {
		return "", nil
	}
	s, err := c.recreation(ctx, cluster, live)
	if err != nil {
		return "", err
	}
	all, err := c.listObjects(ctx, cluster.Namespace)
	return limits.Refusal(s.successors, s.old, all.without(s.old)), err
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

// podTemplateOf finds what a member's spec does not say about its Pod.
func (c *Checks) podTemplateOf(ctx context.Context, running []corev1.Pod) (t template, err error) {
	if c.Images != nil {
		t.images, err = c.Images(ctx)
	}
	if len(running) > 0 {
		t.priority = running[0].Spec.PriorityClassName
		t.images.EtcdRepository = cmp.Or(t.images.EtcdRepository, etcdoperator.Repository(&running[0]))
	}
	return t, err
}

// templateOf also finds the class of a new claim.
func (c *Checks) templateOf(ctx context.Context, storage etcdv1alpha2.StorageSpec, existing Objects) (template, error) {
	t, err := c.podTemplateOf(ctx, existing.Pods)
	if t.class = ptr.Deref(storage.StorageClassName, ""); err == nil && storage.StorageClassName == nil && storage.Medium == "" {
		t.class, err = c.defaultClass(ctx, classOf(existing.Claims))
	}
	return t, err
}

func ownedByMember(o metav1.Object, cluster string) bool {
	owner := metav1.GetControllerOf(o)
	return owner != nil && owner.Kind == "EtcdMember" && o.GetLabels()[etcdv1alpha2.LabelCluster] == cluster
}

func inCluster(namespace, name string) []client.ListOption {
	return []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: name}}
}
