// Package preflight checks that an operation could finish, before it stops or deletes anything. It tries the writes that
// must follow in dry runs, and checks the quotas, storage and nodes of new members.
package preflight

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Checks runs the preflight checks.
type Checks struct {
	Reader deps.Uncached
	// Writer makes the dry runs. Without it, only ResourceQuotas and LimitRanges are checked.
	Writer client.Client
	// Images, if set, returns the images that the operator uses. Otherwise they are taken from running members.
	Images func(context.Context) (etcdoperator.Images, error)
	// Warn, if set, is called for a dry run that is skipped because the controller lacks its RBAC permission.
	Warn func(message string)
}

// +kubebuilder:rbac:groups="",resources=resourcequotas;limitranges,verbs=list

// For returns the checks for an EtcdCluster with these annotations. An annotation can turn the dry runs off.
func (c *Checks) For(annotations map[string]string) *Checks {
	if SkipsDryRuns(annotations) {
		return c.WithoutDryRuns()
	}
	return c
}

// SkipsDryRuns reports whether the annotations of an EtcdCluster turn the dry runs off.
func SkipsDryRuns(annotations map[string]string) bool {
	return spelling.IsTrue(annotations[opsv1alpha1.AnnotationSkipPodDryRun])
}

// WithoutDryRuns returns checks that only read.
func (c *Checks) WithoutDryRuns() *Checks { return &Checks{Reader: c.Reader, Images: c.Images} }

// IsRefusal reports whether an error says that successors would not be admitted, rather than that the check failed.
func IsRefusal(err error) bool {
	return fault.ReasonOf(err, "") == backupsv1alpha1.ReasonMembersNotAdmitted
}

// CheckRecreation checks that a cluster could be restored after its current members are gone. live is true if the
// EtcdCluster exists. size is the size of the largest snapshot that the cluster may have to start from. The check
// covers admission, quotas, and the memory that the first member needs to unpack that snapshot.
func (c *Checks) CheckRecreation(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, live bool, size int64) error {
	recreation, err := c.planRecreation(ctx, cluster, live)
	if err != nil {
		return err
	}

	checks := c.For(cluster.Annotations)
	if !live {
		// Without a cluster, the restore takes nothing down. The images may also be a guess, because no Pod shows them,
		// and a policy could refuse a wrong guess.
		checks = checks.WithoutDryRuns()
	}
	verdicts, err := checks.checkAdmission(ctx, plannedChange{
		namespace:    cluster.Namespace,
		subject:      "new members",
		replacements: []replacement{recreation},
		newClaim:     claimOf(etcdoperator.NewMember(cluster)),
	})
	if err != nil {
		return err
	}
	if len(verdicts) == 0 {
		return nil
	}

	// Only the first member unpacks the snapshot.
	if problem := memoryProblem(&verdicts[0].pod, size); problem != "" {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", problem)
	}
	return nil
}

// planRecreation returns the objects that the cluster has now, and the objects that it would have after a restore.
func (c *Checks) planRecreation(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, live bool,
) (replacement, error) {
	pods := &corev1.PodList{}
	claims := &corev1.PersistentVolumeClaimList{}
	members := &etcdv1alpha2.EtcdMemberList{}
	for _, list := range []client.ObjectList{pods, claims, members} {
		if err := c.Reader.List(ctx, list, inCluster(cluster.Namespace, cluster.Name)...); err != nil {
			return replacement{}, fmt.Errorf("list %T: %w", list, err)
		}
	}

	old := Objects{
		Pods:   keepMemberPods(pods.Items, cluster.Name),
		Claims: keepMemberClaims(claims.Items, cluster.Name),
	}
	if live {
		old.Counts = objectCounts(len(members.Items))
	}

	template, err := c.templateOf(ctx, cluster.Spec.Storage, old)
	if err != nil {
		return replacement{}, err
	}
	return replacement{old: old, successors: template.restoredCluster(cluster)}, nil
}

// CheckRestart checks that members could be restarted in the given order. The spec of each member must describe its
// next Pod.
func (c *Checks) CheckRestart(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members ...rolloutdiff.Member,
) error {
	template, err := c.podTemplateOf(ctx, objectsOf(members...).Pods)
	if err != nil {
		return err
	}

	change := plannedChange{namespace: cluster.Namespace, subject: "restarted members"}
	for _, member := range members {
		change.replacements = append(change.replacements, replacement{
			old:        Objects{Pods: objectsOf(member).Pods},
			successors: Objects{Pods: []corev1.Pod{template.pod(member.EtcdMember)}},
		})
	}
	_, err = c.For(cluster.Annotations).checkAdmission(ctx, change)
	return err
}

// CheckResources checks that the members could be restarted with other resources.
func (c *Checks) CheckResources(
	ctx context.Context,
	cluster *etcdv1alpha2.EtcdCluster,
	members []rolloutdiff.Member,
	resources corev1.ResourceRequirements,
) error {
	var changed []rolloutdiff.Member
	for _, member := range members {
		if member.HasResources(resources) {
			continue
		}
		// The restart gives the member both the resources and the cluster's additional metadata.
		member.EtcdMember = member.DeepCopy()
		member.Spec.Resources = resources
		member.Spec.AdditionalMetadata = cluster.Spec.AdditionalMetadata
		changed = append(changed, member)
	}
	return c.CheckRestart(ctx, cluster, changed...)
}

// CheckNewMembers checks that n members could be added to the existing members, after the leaving members are gone.
func (c *Checks) CheckNewMembers(
	ctx context.Context,
	cluster *etcdv1alpha2.EtcdCluster,
	existing []rolloutdiff.Member,
	n int,
	leaving ...rolloutdiff.Member,
) error {
	template, err := c.templateOf(ctx, cluster.Spec.Storage, objectsOf(existing...))
	if err != nil {
		return err
	}

	old := objectsOf(leaving...)
	old.Counts = map[corev1.ResourceName]int64{memberCountResource: int64(len(leaving))}
	successors := template.members(etcdoperator.NewMember(cluster), n)
	_, err = c.For(cluster.Annotations).checkAdmission(ctx, plannedChange{
		namespace:    cluster.Namespace,
		subject:      "new members",
		replacements: []replacement{{old: old, successors: successors}},
		newClaim:     claimOf(etcdoperator.NewMember(cluster)),
	})
	return err
}

// ExplainMissingPod returns why the operator cannot create a member's Pod, or "" if no cause is known.
func (c *Checks) ExplainMissingPod(ctx context.Context, member *etcdv1alpha2.EtcdMember) (string, error) {
	return c.ExplainMissingPodWith(ctx, member, "it starts automatically once the cause is gone")
}

// ExplainMissingPodWith is ExplainMissingPod with another outlook, which says what lets the member start.
func (c *Checks) ExplainMissingPodWith(
	ctx context.Context, member *etcdv1alpha2.EtcdMember, outlook string,
) (string, error) {
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: member.Spec.ClusterName}
	existing, err := c.listObjects(ctx, member.Namespace, ofCluster)
	if err != nil {
		return "", err
	}
	template, err := c.templateOf(ctx, member.Spec.Storage, existing)
	if err != nil {
		return "", err
	}

	// The EtcdMember exists already, and its claim may too. The quotas must not count them twice.
	missing := template.members(member, 1)
	missing.Counts = nil
	hasClaim := slices.ContainsFunc(existing.Claims, func(claim corev1.PersistentVolumeClaim) bool {
		return metav1.IsControlledBy(&claim, member)
	})
	newClaim := claimOf(member)
	if hasClaim {
		missing.Claims = nil
		newClaim = nil
	}

	if lostData := newClaim != nil && member.Status.MemberID != ""; lostData {
		outlook = "the claim with its data is gone, so also replace the member, or restore the etcd if it has no other"
	}
	verdicts, err := c.checkAdmission(ctx, plannedChange{
		namespace:    member.Namespace,
		subject:      "its Pod",
		replacements: []replacement{{successors: missing}},
		newClaim:     newClaim,
	})
	if IsRefusal(err) {
		return err.Error() + "; " + outlook, nil
	}
	if err != nil {
		return "", err
	}
	// The member has no old Pod that the quota still counts, so the API server's denial is final.
	if verdicts[0].outcome == overQuota {
		return verdicts[0].message + "; " + outlook, nil
	}
	return "", nil
}

// Refusal returns why the limits would not admit the members of a restored cluster after the current members are gone,
// or "".
func (c *Checks) Refusal(
	ctx context.Context, limits Limits, cluster *etcdv1alpha2.EtcdCluster, live bool,
) (string, error) {
	if len(limits.Quotas) == 0 && len(limits.Ranges) == 0 {
		return "", nil
	}
	recreation, err := c.planRecreation(ctx, cluster, live)
	if err != nil {
		return "", err
	}
	existing, err := c.listObjects(ctx, cluster.Namespace)
	if err != nil {
		return "", err
	}
	return limits.Refusal(recreation.successors, recreation.old, existing.without(recreation.old)), nil
}

// LimitsOf returns the limits of a namespace. It treats a Forbidden error as an empty list. An older RBAC role lacks
// this permission, which must not block a restore.
func (c *Checks) LimitsOf(ctx context.Context, namespace string) (Limits, error) {
	quotas := &corev1.ResourceQuotaList{}
	ranges := &corev1.LimitRangeList{}
	for _, list := range []client.ObjectList{quotas, ranges} {
		err := c.Reader.List(ctx, list, client.InNamespace(namespace))
		if apierrors.IsForbidden(err) {
			continue
		}
		if err != nil {
			return Limits{}, fmt.Errorf("list %T: %w", list, err)
		}
	}
	return Limits{Quotas: quotas.Items, Ranges: ranges.Items}, nil
}
