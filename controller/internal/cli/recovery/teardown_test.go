package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

// writes returns the event with which the API server of control plane "kube" stores an object.
func writes(t *testing.T, object kubetest.Stored) changelog.Event {
	key := kubetest.Prefix + object.Key
	const asJSON = false
	return changelogtest.Put(key, string(kubetest.Encode(t, asJSON, kubetest.Objects{object})[key]), 11, 2)
}

// deletedWithItsClaims has an application that deletes a claim at 13:00, and creates one at 14:00:01. That claim is
// deleted at 14:00:02, and the application's data at 14:00:04. The cluster has no record of the deletion.
func deletedWithItsClaims(t *testing.T, substrate string) *logged {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "1"))
	l.document.ControlPlanes[0].HelmRelease = releaseOf("Kubernetes", "kube", `{"substrate":"`+substrate+`"}`)
	l.snapshot("base", true)
	l.write(writes(t, kubetest.Claim("shop/old", "old").Terminating()))
	l.write()
	l.writeAtOnce([][]changelog.Event{
		{writes(t, kubetest.Claim("shop/data", "data"))},
		{writes(t, kubetest.Claim("shop/data", "data").Terminating())},
		{writes(t, kubetest.ConfigMap("shop/late", "v"))},
		{deletes("kube")},
	})
	return l
}

func TestAClusterOnProxmoxReturnsWithTheClaimsThatItsDeletionRemoved(t *testing.T) {
	plan := deletedWithItsClaims(t, "proxmox").plan(command.ExitFailed, options{})

	require.Regexp(t, "kube +2026-03-01T14:00:01Z .* needs a decision", plan)
	require.Regexp(t, `(?s)as it was before the deletion, run:.*--to=2026-03-01T14:00:01Z`, plan)
	require.Contains(t, plan, "For its later writes, use --state a/etcd:a/kube=2026-03-01T14:00:03.999Z")
}

func TestAClusterOnKubeVirtReturnsWithItsLastWrite(t *testing.T) {
	plan := deletedWithItsClaims(t, "kubevirt").plan(command.ExitFailed, options{})

	require.Regexp(t, "kube +2026-03-01T14:00:03Z .* needs a decision", plan)
}

func TestAControlPlaneThatOnlyTheLogHasWholeIsOfferedAsBeforeItsDeletion(t *testing.T) {
	l := newLogged(t)
	starting := plane("kube", "1")
	starting.NotWhole = true
	l.hosts("ca", starting)
	l.snapshot("base", true)
	l.write(creates("kube"))
	require.Contains(t, l.plan(0, options{}), "revision 11, from")

	l.write(deletes("kube"))
	require.Regexp(t, `(?s)as it was before the deletion, run:.*--to=2026-03-01T13:59:59Z`, l.refusal(options{}))
}
