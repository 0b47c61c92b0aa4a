// Package specdiff compares an EtcdCluster's spec with what its members run. The two can differ, because the operator
// applies only spec.replicas to a running cluster. It applies all other fields only to members that it creates later.
//
// Each difference is an Edit, which an EtcdOpsRequest rolls out. Several requests can share one rolling restart. The
// request that runs the restart is then the carrier, and it lists the other requests in status.carries.
package specdiff

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Member is an EtcdMember with its Pod and its volume claim.
type Member struct {
	*etcdv1alpha2.EtcdMember
	// Pod is nil if the member has no Pod.
	Pod *corev1.Pod
	// Claim is nil if the member has no claim.
	Claim *corev1.PersistentVolumeClaim

	// Only preflight.Checks.Members sets the following fields.

	// Adjusted means that the Pod's resources differ from the member's spec because admission has changed them.
	Adjusted bool
	// Equivalent holds other resources than the member's spec has. Admission would produce the same Pod from both. It
	// is nil if none are known.
	Equivalent *corev1.ResourceRequirements
}

// Members returns a cluster's members, sorted by name. Use an uncached reader if the result leads to a change.
func Members(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) ([]Member, error) {
	etcdMembers := &etcdv1alpha2.EtcdMemberList{}
	pods := &corev1.PodList{}
	claims := &corev1.PersistentVolumeClaimList{}
	ofCluster := client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name}
	for _, list := range []client.ObjectList{etcdMembers, pods, claims} {
		if err := reader.List(ctx, list, client.InNamespace(cluster.Namespace), ofCluster); err != nil {
			return nil, fmt.Errorf("list %T of EtcdCluster %q: %w", list, cluster.Name, err)
		}
	}

	var members []Member
	for i := range etcdMembers.Items {
		member := Member{EtcdMember: &etcdMembers.Items[i]}
		if !metav1.IsControlledBy(member, cluster) {
			continue
		}
		for j := range pods.Items {
			if metav1.IsControlledBy(&pods.Items[j], member) {
				member.Pod = &pods.Items[j]
			}
		}
		for j := range claims.Items {
			if metav1.IsControlledBy(&claims.Items[j], member) {
				member.Claim = &claims.Items[j]
			}
		}
		members = append(members, member)
	}

	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return members, nil
}
