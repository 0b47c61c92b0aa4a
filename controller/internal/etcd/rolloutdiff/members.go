// Package rolloutdiff compares an EtcdCluster's spec with what its members run. The two can differ, because the operator
// applies only spec.replicas to a running cluster. It applies all other fields only to members that it creates later.
//
// Each difference is an Edit, which an EtcdOpsRequest rolls out. Several requests can share one rolling restart. The
// request that runs the restart is then the carrier, and it lists the other requests in status.carries.
package rolloutdiff

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// Member is a member whose values are compared with a spec.
type Member struct {
	members.Member

	// Only preflight.Checks.Members sets the following fields.

	// Adjusted means that the Pod's resources differ from the member's spec because admission has changed them.
	Adjusted bool
	// Equivalent holds other resources than the member's spec has. Admission would produce the same Pod from both. It
	// is nil if none are known.
	Equivalent *corev1.ResourceRequirements
}

// MemberOf returns a member without a claim. The Pod may be nil.
func MemberOf(member *etcdv1alpha2.EtcdMember, pod *corev1.Pod) Member {
	return Member{EtcdMember: member, Pod: pod}
}

// Members returns the result of members.List, ready to be compared.
func Members(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) ([]Member, error) {
	listed, err := members.List(ctx, reader, cluster)
	var all []Member
	for _, member := range listed {
		all = append(all, Member{Member: member})
	}
	return all, err
}
