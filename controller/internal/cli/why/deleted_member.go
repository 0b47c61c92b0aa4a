package why

import (
	"context"
	"slices"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// memberBlockingDeletion returns a broken member that keeps etcd from removing a healthy one, whose EtcdMember was
// deleted. It returns "" unless the broken member is safe to delete: the others have a quorum, and one of them stays.
func (w *walker) memberBlockingDeletion(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, unreadyMembers []*Finding,
) string {
	if !slices.ContainsFunc(unreadyMembers, func(m *Finding) bool { return m.State == stateBeingDeleted }) {
		return ""
	}
	all, err := members.List(ctx, w.Reader, cluster)
	w.noteReadError(err)

	var staying, leaving int
	var broken string
	for _, m := range all {
		switch {
		case m.Serving():
			staying++
		case m.ServesWhileDeleted():
			leaving++
		case m.DeletionTimestamp.IsZero():
			broken = m.Name
		}
	}
	needed := quorum.Of(len(all))
	quorumNeedsLeaving := staying < needed && staying+leaving >= needed
	if staying == 0 || !quorumNeedsLeaving {
		return ""
	}
	return broken
}

// adviseDeletingMember does not suggest a ReplaceMember, because that request would wait for the deleted member.
func (w *walker) adviseDeletingMember(f *Finding, broken string) {
	f.addLastStep("The member that is being deleted still serves, and the quorum needs it: keep its Pod. "+
		"If member "+broken+" cannot be repaired, delete it and its volume. The operator then replaces both members:",
		w.Hints.Kubectl("delete", "etcdmember", broken))
}
