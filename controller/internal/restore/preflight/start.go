package preflight

import (
	"context"
	"fmt"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// Successor is a member whose spec describes its next Pod.
type Successor struct {
	rolloutdiff.Member
	// Crashing means that the member is down already, so it loses nothing if its node is gone.
	Crashing bool
	// Corrected means that the member cannot start, and that this spec may change that. It then needs no existing node,
	// because a cluster autoscaler may add one for the next Pod.
	Corrected bool
}

// CannotStart reports whether an error says that a member's Pod would not start, rather than that the check failed.
func CannotStart(err error) bool {
	return IsRefusal(err) || fault.ReasonOf(err, "") == opsv1alpha1.ReasonNodeUnavailable
}

// NodeRemedy returns the advice for a member whose node is unavailable.
func NodeRemedy(member *etcdv1alpha2.EtcdMember) string {
	return "Make the node available (if it is cordoned, uncordon it), or " + moveRemedy(member)
}

func moveRemedy(member *etcdv1alpha2.EtcdMember) string {
	return fmt.Sprintf("move the member: kubectl cozy-etcd ops replace-member %s -n %s", member.Name, member.Namespace)
}

// CheckStart checks that members could start with new Pods, in the given order. Each Pod must be admitted, fit the
// quotas, and have a node that reaches its volume, and that neither its own rules nor those of the other Pods exclude.
func (c *Checks) CheckStart(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []rolloutdiff.Member, successors ...Successor,
) error {
	layout := c.layoutOf(ctx, all)
	var toAdmit []rolloutdiff.Member
	for _, successor := range successors {
		if err := layout.schedule(ctx, successor); err != nil {
			return err
		}

		// A Pod that has ended never runs again, so deleting it loses nothing.
		if !pods.Ended(successor.Pod) {
			toAdmit = append(toAdmit, successor.Member)
		}
	}
	return c.CheckRestart(ctx, cluster, toAdmit...)
}

// schedule checks that a member's next Pod would get a node, and assumes that it has.
func (l *memberLayout) schedule(ctx context.Context, next Successor) error {
	found, err := l.findNode(ctx, next.Member)
	if err != nil {
		return err
	}
	l.restart(next.Member, found.node)
	if next.Crashing {
		return nil
	}
	// If no member has a Pod, a cluster autoscaler may have removed the nodes.
	if l.model == nil {
		return l.checkKeepsVolume(ctx, l.members[next.Name], next.Member)
	}
	if found.obstacle == "" {
		return nil
	}

	waits, err := l.waitsForANode(ctx, next.Member)
	if err != nil {
		return err
	}
	remedy := "Correct the values, or " + moveRemedy(next.EtcdMember)
	switch {
	case waits:
		remedy = NodeRemedy(next.EtcdMember)
	case next.Corrected:
		return l.checkKeepsVolume(ctx, l.members[next.Name], next.Member)
	}
	return noNode("member %s could not be scheduled again after a restart: %s. %s", next.Name, found.obstacle, remedy)
}

// CheckRace checks that a restarted member would start even if a waiting member takes its node or its share of a quota
// first. Neither Kubernetes nor the operator reserves them.
func (c *Checks) CheckRace(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []rolloutdiff.Member, restarted, waiting rolloutdiff.Member,
) error {
	layout := c.layoutOf(ctx, all)
	if old := layout.placed[restarted.Name]; old != nil {
		layout.place(waiting, old.Spec.NodeName)
		layout.reserve(requestsOf(waiting), old.Spec.NodeName)
	}
	found, err := layout.findNode(ctx, restarted)
	if err != nil {
		return err
	}
	if found.obstacle != "" {
		return noNode("%s", found.obstacle)
	}
	return c.CheckRestart(ctx, cluster, restarted, waiting)
}

// CheckCorrection checks that another spec would not take away the chance of a stuck member to start. Unlike CheckStart,
// it does not require that the member could start now: a node may return, or a cluster autoscaler may add one.
func (c *Checks) CheckCorrection(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []rolloutdiff.Member, stuck, corrected rolloutdiff.Member,
) error {
	if nothingToLose := stuck.Pod == nil && stuck.Joining(); nothingToLose {
		return nil
	}
	if err := c.layoutOf(ctx, all).checkKeepsVolume(ctx, stuck, corrected); err != nil {
		return err
	}
	return c.CheckRestart(ctx, cluster, corrected)
}

// NeedsPlacement reports whether a member's Pod is refused, and would be admitted with the placement and the metadata
// of the cluster.
func (c *Checks) NeedsPlacement(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, member *etcdv1alpha2.EtcdMember,
) (bool, error) {
	corrected := etcdoperator.WithPlacement(member, cluster)
	if etcdoperator.SamePod(member, corrected) {
		return false, nil
	}
	if err := c.CheckRestart(ctx, cluster, rolloutdiff.MemberOf(member, nil)); !IsRefusal(err) {
		return false, err
	}
	err := c.CheckRestart(ctx, cluster, rolloutdiff.MemberOf(corrected, nil))
	if IsRefusal(err) {
		return false, nil
	}
	return err == nil, err
}

// CheckReplacementNode checks that a node could run a new member in the place of one that leaves.
func (c *Checks) CheckReplacementNode(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []rolloutdiff.Member, leaving string,
) error {
	layout := c.layoutOf(ctx, all)
	delete(layout.placed, leaving)
	found, err := layout.findNode(ctx, rolloutdiff.MemberOf(etcdoperator.NewMember(cluster), nil))
	if err != nil || found.obstacle == "" {
		return err
	}
	return noNode("a replacement for member %s could not be scheduled: %s. Make one of the nodes available, or add one",
		leaving, found.obstacle)
}

func noNode(format string, args ...any) error {
	return fault.Terminalf(opsv1alpha1.ReasonNodeUnavailable, format, args...)
}
