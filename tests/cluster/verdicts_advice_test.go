package cluster

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

var hasNewCAKey = hasProblem(protectionv1alpha1.AreaCertificates, protectionv1alpha1.ProblemCAKeyChanged)

// testAdviceUnderControlPlane breaks one member in ways that take its control plane down.
func testAdviceUnderControlPlane(t *testing.T, c *cluster) {
	c.needKamaji(t)
	owner := c.installLight(t, map[string]any{"replicas": 1}).newPlugin()
	plane := owner.startControlPlane()
	owner.protect()

	owner.followAdvice("new-ca-key", plane, func() {
		owner.deleteCASecret("etcd-ca-tls")
		owner.restartWithNewCAKey()
		owner.awaitVerdict(hasHealth(protectionv1alpha1.Healthy, protectionv1alpha1.ControlPlaneDown), hasNewCAKey)

		dataStore := &kamajiv1alpha1.DataStore{Name: owner.namespace}
		owner.patch(dataStore, `{"metadata":{"annotations":{"cozy-etcd.io/revalidate":"now"}}}`)
		plane.restartWithCA(owner.secret("etcd-ca-tls").Data[corev1.TLSCertKey])
	})
	owner.followAdvice("scaled-to-zero", plane, func() {
		owner.upgrade("replicas", 0)
		eventually(t, "the member to stop", func(context.Context) error {
			return unless(len(owner.members()) == 0, "it has a Pod")
		})
		down := hasProblem(protectionv1alpha1.AreaService, string(protectionv1alpha1.ControlPlaneDown))
		owner.awaitVerdict(down, hasReady(metav1.ConditionFalse))
		owner.awaitExit(exitFailed, "Raise replicas", "status")
		owner.upgrade("replicas", 1)
	})
}

// testAdviceOnMembers has the faults that need three members.
func testAdviceOnMembers(t *testing.T, c *cluster) {
	owner := c.installLight(t, map[string]any{"replicas": 3}).newPlugin()
	owner.protect()

	owner.followAdvice("new-peer-ca-key", owner, func() {
		owner.deleteCASecret("etcd-peer-ca-tls")
		owner.restartWithNewCAKey()
	})
	owner.followAdvice("member-down", owner, func() {
		makePending(&cell{tenant: owner.tenant, member: owner.follower()})
		why := owner.awaitAdvice("why etcdcluster", "status")
		owner.mustRun(owner.awaitAdvice("ops replace-member", why...)...)
	})
	owner.followAdvice("corrupt", owner, func() {
		raiseCorrupt(&cell{tenant: owner.tenant, member: owner.follower()})
		owner.mustRun(owner.awaitAdvice("ops replace-member", "status")...)
	})
	owner.followAdvice("no-quorum", owner, func() {
		owner.put("last", "") // the survivor may lack the newest write
		members := owner.members()
		for _, member := range members[1:] {
			owner.destroyVolume(member.Name)
		}
		owner.awaitExit(exitFailed, "RecoverFromQuorumLoss", "status")
		owner.mustSucceed(owner.recoverQuorumFrom(members[0].Name))
	})
}

// followAdvice runs one fault with its repair, if OPERATION selects it. Afterwards the etcd must have its data, accept
// writes, and have no problem. The faults of one test share an etcd, so the first failure ends them all.
func (p pluginUser) followAdvice(name string, data store, breakAndRepair func()) {
	parent := p.t
	passed := parent.Run(name, func(t *testing.T) {
		p.t = t
		defer func() { p.t = parent }()

		data.put(name, "before")
		breakAndRepair()
		p.awaitHealthy()
		require.Equal(t, "before", data.get(name))
		data.put(name, "after")
		p.awaitAllWell()
	})
	if !passed {
		parent.FailNow()
	}
}

// awaitAdvice repeats a command of the plugin until it prints another that starts with the given words. It returns the
// arguments of that other command.
func (p pluginUser) awaitAdvice(words string, args ...string) []string {
	p.t.Helper()
	pattern := regexp.MustCompile(`kubectl cozy-etcd (` + words + `[^&\n]*)`)
	var match []string
	eventually(p.t, "the advice to run "+words, func(context.Context) error {
		output, _ := p.run(args...) // A command that finds a problem fails.
		match = pattern.FindStringSubmatch(output)
		return unless(match != nil, "%s", output)
	})
	return strings.Fields(match[1])
}

// deleteCASecret makes cert-manager generate a new key, and waits until the status links to the recovery.
func (p pluginUser) deleteCASecret(name string) {
	p.t.Helper()
	require.NoError(p.t, p.Delete(p.t.Context(), p.secret(name)))
	eventually(p.t, "a new Secret "+name, func(ctx context.Context) error {
		return p.Get(ctx, p.key(name), &corev1.Secret{})
	})
	p.refreshMemberSecrets() // A change of a Pod also starts the next inspection.
	p.awaitVerdict(hasNewCAKey)
	p.awaitExit(exitFailed, "#recover-from-a-new-ca-key", "status")
}

// restartWithNewCAKey does the first two steps of "Recover from a new CA key" in the chart's README.
func (p pluginUser) restartWithNewCAKey() {
	p.t.Helper()
	p.renew("etcd-server", "etcd-peer", "etcd-client")
	members := client.MatchingLabels{etcdv1alpha2.LabelCluster: release}
	require.NoError(p.t, p.DeleteAllOf(p.t.Context(), &corev1.Pod{}, client.InNamespace(p.namespace), members))
	p.awaitHealthy()
}
