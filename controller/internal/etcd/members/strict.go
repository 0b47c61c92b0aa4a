package members

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
)

// Whole lists EtcdMembers only if all of each could be read: one without its conditions would count as not ready, and a cluster with data as one that needs no
// safety copy.
type Whole struct{ client.Reader }

// List implements client.Reader.
func (r Whole) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := r.Reader.List(ctx, list, opts...); err != nil {
		return err
	}
	members, ok := list.(*etcdv1alpha2.EtcdMemberList)
	if !ok {
		return nil
	}
	for i := range members.Items {
		if problem := readable.Problem(&members.Items[i]); problem != "" {
			return fmt.Errorf("EtcdMember %q: %s", members.Items[i].Name, problem)
		}
	}
	return nil
}
