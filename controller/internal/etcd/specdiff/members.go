// Package specdiff compares an EtcdCluster's spec with what its members run. The operator applies replicas itself, but everything else
// only to members that it creates later.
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
	Pod   *corev1.Pod                   // nil if there is none
	Claim *corev1.PersistentVolumeClaim // nil if there is none
	// Adjusted means that admission is why the Pod's resources differ from the member's spec. Only preflight.Checks.Members sets it.
	Adjusted bool
	// Equivalent are other resources that admission would turn into those of the Pod too, or nil. It has the same source.
	Equivalent *corev1.ResourceRequirements
}

// Members returns a cluster's members, sorted by name. Use an uncached reader if the result leads to a change.
func Members(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) ([]Member, error) {
	in := []client.ListOption{client.InNamespace(cluster.Namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster.Name}}
	members, pods, claims := &etcdv1alpha2.EtcdMemberList{}, &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{members, pods, claims} {
		if err := reader.List(ctx, list, in...); err != nil {
			return nil, fmt.Errorf("list %T of EtcdCluster %q: %w", list, cluster.Name, err)
		}
	}
	var found []Member
	for i := range members.Items {
		m := Member{EtcdMember: &members.Items[i]}
		if !metav1.IsControlledBy(m, cluster) {
			continue
		}
		for j := range pods.Items {
			if metav1.IsControlledBy(&pods.Items[j], m) {
				m.Pod = &pods.Items[j]
			}
		}
		for j := range claims.Items {
			if metav1.IsControlledBy(&claims.Items[j], m) {
				m.Claim = &claims.Items[j]
			}
		}
		found = append(found, m)
	}
	slices.SortFunc(found, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return found, nil
}
