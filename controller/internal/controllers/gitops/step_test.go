package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

func combinedCommit(e *gitopsv1alpha1.Etcd) {
	e.Spec.Resources.Limits = memory("1Gi")
	e.Spec.Version = "3.6.16"
	e.Spec.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: new(int64(1 << 30))}
}

// unapplied returns the edits that are on the EtcdCluster, but not on the members.
func (p *fakePlatform) unapplied() (edits []rolloutdiff.Edit, types []opsv1alpha1.Type) {
	members, err := rolloutdiff.Members(p.Context(), p, p.cluster())
	require.NoError(p, err)
	edits = rolloutdiff.Edits(p.cluster().Spec, members)
	for _, e := range edits {
		types = append(types, e.Type)
	}
	return edits, types
}

func TestPartsThatShareARestartAreWrittenTogether(t *testing.T) {
	all := []opsv1alpha1.Type{opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion}
	for name, c := range map[string]struct {
		edit    func(*gitopsv1alpha1.Etcd)
		unready bool
		want    []opsv1alpha1.Type
	}{
		"a patch version":                   {func(*gitopsv1alpha1.Etcd) {}, false, all},
		"a minor version waits":             {func(e *gitopsv1alpha1.Etcd) { e.Spec.Version = "3.7.0" }, false, all[:2]},
		"a version waits for the scaling":   {scaleTo(5), false, all[:2]},
		"a version waits for ready members": {func(*gitopsv1alpha1.Etcd) {}, true, all[:2]},
	} {
		t.Run(name, func(t *testing.T) {
			p := running(t, newEtcd(3, nil))
			if c.unready {
				m := &etcdv1alpha2.EtcdMember{}
				require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: etcdKey.Namespace, Name: "etcd-0"}, m))
				m.Status.Conditions = nil
				require.NoError(t, p.Update(t.Context(), m))
			}
			ready := p.commit(func(e *gitopsv1alpha1.Etcd) { combinedCommit(e); c.edit(e) })
			require.Equal(t, gitopsv1alpha1.ReasonWaitingForRequest, ready.Reason)
			_, types := p.unapplied()
			require.Equal(t, c.want, types)
			require.EqualValues(t, 3, *p.cluster().Spec.Replicas)
		})
	}
}

func TestAFailedSharedRestartIsRevertedUntilAValueIsCorrected(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	p.commit(combinedCommit)
	edits, _ := p.unapplied()
	var requests []*opsv1alpha1.EtcdOpsRequest
	for i, edit := range edits {
		r := edit.Request(p.cluster())
		require.NoError(t, p.Create(t.Context(), r))
		r.Status.Phase = opsv1alpha1.Failed
		requests = append(requests, r)
		if carrier := requests[0]; i > 0 {
			r.Status.CarriedBy = carrier.Name
			carrier.Status.Carries = append(carrier.Status.Carries, opsv1alpha1.CarriedRequest{Name: r.Name, UID: r.UID, Type: r.Spec.Type})
		}
	}
	for _, r := range requests {
		require.NoError(t, p.Status().Update(t.Context(), r))
		require.Equal(t, gitopsv1alpha1.ReasonRequestFailed, p.settle().Reason)
		edits, _ = p.unapplied()
		require.Empty(t, edits, "new members get the previous values")
	}

	ready := p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Version = "3.6.17" })
	require.Equal(t, gitopsv1alpha1.ReasonWaitingForRequest, ready.Reason)
	edits, _ = p.unapplied()
	require.Len(t, edits, 3)
}
