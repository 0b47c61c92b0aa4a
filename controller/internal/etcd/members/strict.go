package members

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
)

// StrictReader fails a list of EtcdMembers if any of them could be decoded only in part. A member without its
// conditions would count as not ready, and a cluster with data would then seem to need no safety snapshot.
type StrictReader struct{ client.Reader }

// List implements client.Reader.
func (r StrictReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := r.Reader.List(ctx, list, opts...); err != nil {
		return err
	}
	members, ok := list.(*etcdv1alpha2.EtcdMemberList)
	if !ok {
		return nil
	}

	for i := range members.Items {
		member := &members.Items[i]
		if problem := readable.Problem(member); problem != "" {
			return fmt.Errorf("EtcdMember %q: %s", member.Name, problem)
		}
	}
	return nil
}
