package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// testOwnEtcdMembers repairs one own etcd of three members after each of several incidents.
func testOwnEtcdMembers(t *testing.T) {
	shared := newOwnEtcdIncident(t, 3)
	incidents := []struct {
		name string
		run  func(*ownEtcdIncident)
	}{
		{"defragment", (*ownEtcdIncident).defragment},
		{"corrupt", (*ownEtcdIncident).replaceCorruptMember},
		{"deleted-claim", (*ownEtcdIncident).replaceMemberOfDeletedClaim},
		{"ended-pods", (*ownEtcdIncident).awaitEndedPods},
		{"node-lost", (*ownEtcdIncident).replaceMemberOfLostNode},
	}
	for _, incident := range incidents {
		passed := t.Run(incident.name, func(t *testing.T) {
			i, own, neighbor := *shared, *shared.tenant, *shared.neighbor
			own.t, neighbor.t = t, t
			i.tenant, i.neighbor = &own, &neighbor

			incident.run(&i)
			eventually(t, "all members to serve", i.intact)
			i.requireNeighborUntouched()
		})
		if !passed {
			return
		}
	}
}

// defragment frees pages with the controller, and then without it.
func (i *ownEtcdIncident) defragment() {
	manually := slices.Concat(
		commands(i.t, isolationPage, "Run etcdctl"),
		commands(i.t, incidentsPage, "Defragment without the controller"),
	)
	for _, blocks := range [][]string{commands(i.t, incidentsPage, "Delete keys"), manually} {
		i.fragment()
		i.newShell().paste(blocks...)
		checkDefragmented(&cell{tenant: i.tenant}, job{})
	}
}

// replacement returns a shell in which MEMBER is the broken one, and the runbook of a section that replaces it.
func (i *ownEtcdIncident) replacement(member, heading string) (*shell, runbook) {
	sh := i.newShell()
	sh.variables["MEMBER"] = member
	return sh, runbook{
		blocks:  commands(i.t, incidentsPage, heading),
		step:    `kubectl cozy-etcd ops replace-member .*`,
		symptom: "is still a member",
		repaired: func(ctx context.Context) error {
			return errors.Join(i.lacksMember(ctx, member), i.intact(ctx))
		},
	}
}

// lacksMember asks etcd, because the Pod of a removed member stays for as long as its node is down.
func (tn *tenant) lacksMember(ctx context.Context, member string) error {
	pods, err := tn.memberPods(ctx)
	other := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name != member && pod.Status.Phase == corev1.PodRunning })
	if other < 0 {
		return errors.Join(err, errors.New("no other member runs"))
	}
	return tn.onMember(ctx, pods[other].Name, func(etcd *clientv3.Client) error {
		list, err := etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		exists := slices.ContainsFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name == member })
		return unless(!exists, "%s is still a member", member)
	})
}

func (i *ownEtcdIncident) replaceCorruptMember() {
	member := i.follower()
	raiseCorrupt(&cell{tenant: i.tenant, member: member})
	i.newPlugin().awaitExit(exitFailed, "CORRUPT", "status", "--etcd="+i.etcdName())

	sh, replacement := i.replacement(member, "Corrupt member (CORRUPT)")
	sh.follow(replacement)
}

func (i *ownEtcdIncident) replaceMemberOfDeletedClaim() {
	member := i.follower()
	claim := &corev1.PersistentVolumeClaim{}
	require.NoError(i.t, i.Get(i.t.Context(), i.key("data-"+member), claim))
	volume := &corev1.PersistentVolume{Name: claim.Spec.VolumeName}

	require.NoError(i.t, i.Delete(i.t.Context(), claim))
	eventually(i.t, "the volume to be retained", func(ctx context.Context) error {
		err := i.Get(ctx, client.ObjectKeyFromObject(volume), volume)
		policy := volume.Spec.PersistentVolumeReclaimPolicy
		return errors.Join(err, unless(policy == corev1.PersistentVolumeReclaimRetain, "its policy is %s", policy))
	})

	sh, replacement := i.replacement(member, "A volume claim is being deleted")
	sh.follow(replacement)
	i.awaitGone(volume)
}

// awaitEndedPods pastes nothing, because the operator repairs that.
func (i *ownEtcdIncident) awaitEndedPods() { endPods(&cell{tenant: i.tenant}) }

// Cozystack's members must be on different nodes. With three nodes, the request removes no member until that one is back.
func (i *ownEtcdIncident) replaceMemberOfLostNode() {
	needSetting(i.t, "STOP_NODE")
	node := needSetting(i.t, "NODE")
	pods := i.members()
	lost := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == node })
	require.NotEqual(i.t, -1, lost, "node %s has no member", node)
	member := pods[lost].Name

	startNode := sync.OnceFunc(func() { switchNodes(i.t, i.cluster, false, node) })
	i.t.Cleanup(startNode)
	switchNodes(i.t, i.cluster, true, node)
	awaitMemberDown(&cell{tenant: i.tenant, member: member})

	owner := i.newPlugin()
	owner.mustRun("ops", "replace-member", member, "--etcd="+i.etcdName(), "--name=node-lost", "--wait=false")
	eventually(i.t, "the request to ask for a node", func(ctx context.Context) error {
		request := &opsv1alpha1.EtcdOpsRequest{}
		err := i.Get(ctx, i.key("node-lost"), request)
		message := request.Status.Message
		return errors.Join(err, unless(strings.Contains(message, "could not be scheduled"), "%s", message))
	})
	require.ErrorContains(i.t, i.lacksMember(i.t.Context(), member), "is still a member")
	require.Equal(i.t, keptValue, i.get(keptName))

	startNode()
	owner.mustRun("follow", "etcdopsrequest/node-lost")
	require.NoError(i.t, i.lacksMember(i.t.Context(), member))
	i.neighbor.awaitHealthy()
}
