package restorejob

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func TestNoMethodReplacesAWholeControlPlaneWithAStateThatIsNot(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	r.artifacts = r
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, "/a_kube/namespaces/kube-system", "/a_kube/configmaps/kube-system/kubeadm-config",
		"/a_kube/configmaps/kube-system/cluster-autoscaler-status")
	r.backUp(nil, ns)
	r.put(`{"metadata":{"uid":"2"}}`, adminRoleOf("a_kube"), "/a_kube/secrets/shop/password")
	before := r.values()

	for options, ready := range map[string]string{
		`"controlPlane":"kube"`: "False/PrefixNotFound",
		`"method":"Live"`:       "False/PrefixNotFound",
		dryReplace:              "False/ControlPlaneAtRisk",
	} {
		job, _ := r.restore(options)
		require.Equal(t, ready, condition(job, "Ready"), "%s: %s", options, job.Status.Message)
	}
	require.Equal(t, before, r.values())
}

// backUpWhileOneStarts takes the Backup before the control plane "a" is whole. Both control planes change afterwards.
func backUpWhileOneStarts(t *testing.T) (_ *reviewFixture, starting string) {
	r := newReviewFixture(t)
	r.artifacts = r
	starting, _ = r.createKube("a", 0)
	running, _ := r.createKube("b", 0)
	r.put(`{"metadata":{"uid":"1"}}`, "/a_kube/ranges/serviceips", adminRoleOf("b_kube"), "/b_kube/configmaps/shop/settings")
	// The record of "b" is outdated, as that of a change log's base can be.
	r.backUp(map[string]any{"notWhole": true}, starting, running)
	r.put(`{"metadata":{"uid":"2"}}`, adminRoleOf("a_kube"), "/a_kube/secrets/shop/password", "/b_kube/configmaps/shop/later")
	return r, starting
}

func TestALiveRestoreOfAllSkipsAControlPlaneThatIsNotWholeInTheBackup(t *testing.T) {
	t.Parallel()
	r, starting := backUpWhileOneStarts(t)
	want := r.values()
	delete(want, "/b_kube/configmaps/shop/later")

	job, _ := r.restore(`"method":"Live"`)

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "not restored, because the Backup has no whole state of "+starting+"/kube")
	require.Equal(t, want, r.values())
}

func TestAReplaceWithoutAQuorumEmptiesNoControlPlaneThatWasStartingInTheBackup(t *testing.T) {
	t.Parallel()
	r, starting := backUpWhileOneStarts(t)
	r.crashMembers(2)
	r.listError = errors.New("connection refused")
	r.keySync.DialKeySpace = func(etcd.Target) (etcd.KeySpace, error) { return nil, r.listError }

	name := r.start(dryReplace)
	r.liveKeys = nil
	job := r.finish(name)

	require.Equal(t, "False/ControlPlaneAtRisk", condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "all data of "+starting+"/kube, because")
}
