package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

type requestTypes = []opsv1alpha1.Type

// sharing reconciles, and returns the types of the requests that may be carried.
func (p *platform) sharing() (types requestTypes) {
	p.reconcileCluster("etcd")
	for _, r := range p.requests() {
		if r.SharesSlot() {
			types = append(types, r.Spec.Type)
		}
	}
	return types
}

func (p *platform) editCluster(edit func(*etcdv1alpha2.EtcdCluster)) {
	update(p, "etcd", "etcd", &etcdv1alpha2.EtcdCluster{}, edit)
}

func TestLaterRequestsShareTheSlotOfTheFirst(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	p.MaxChanging = 0
	require.Empty(t, p.sharing(), "the first has no slot")
	p.MaxChanging = 1
	require.Equal(t, requestTypes{opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion}, p.sharing())
	require.Len(t, p.approved(), 1, "the others do not run on their own")

	p.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Version = "3.7.0" })
	require.Equal(t, requestTypes{opsv1alpha1.Reconfigure}, p.sharing(), "a minor upgrade rolls alone")
	p.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Version = "3.6.17" })
	require.Equal(t, requestTypes{opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion}, p.sharing(), "a later edit joins")
	p.editCluster(func(c *etcdv1alpha2.EtcdCluster) {
		c.Annotations[opsv1alpha1.AnnotationChanges] = opsv1alpha1.ChangesManual
	})
	require.Empty(t, p.sharing())
}

func TestADenialStopsTheRestOfACommit(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	p.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Annotations[gitopsv1alpha1.AnnotationWrapper] = "" })
	p.reconcileCluster("etcd")
	p.end(p.approved()[0], opsv1alpha1.Denied)
	require.Empty(t, p.sharing())
	require.Empty(t, p.approved())
}

// failedTogether returns a platform on which one rolling restart for three edits has failed.
func failedTogether(t *testing.T) *platform {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	p.reconcileCluster("etcd")
	carrier := p.approved()[0]
	for _, r := range p.requests() {
		if r.SharesSlot() {
			carrier.Status.Carries = append(carrier.Status.Carries, opsv1alpha1.CarriedRequest{Name: r.Name, UID: r.UID, Type: r.Spec.Type})
			r.Status.CarriedBy = carrier.Name
			r.Status.Conditions = nil
			p.end(r, opsv1alpha1.Failed)
		}
	}
	p.end(carrier, opsv1alpha1.Failed)
	p.reconcileCluster("etcd")
	require.Len(t, p.requests(), 3)
	require.Empty(t, p.approved())
	return p
}

func TestRequestsThatFailedTogetherAreRetriedTogether(t *testing.T) {
	remove := func(i int) func(*platform) {
		return func(p *platform) { require.NoError(p, p.Delete(p.Context(), &p.requests()[i])) }
	}
	for name, remedy := range map[string]func(*platform){
		"one value is corrected": func(p *platform) {
			p.editCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Version = "3.6.17" })
		},
		"a carried request is deleted": remove(0),
		"the carrier is deleted":       remove(2),
	} {
		t.Run(name, func(t *testing.T) {
			p := failedTogether(t)
			remedy(p)
			require.Equal(t, requestTypes{opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion}, p.sharing())
			require.Equal(t, opsv1alpha1.VerticalScaling, p.approved()[0].Spec.Type)
			before := p.writes
			p.reconcileCluster("etcd")
			require.Equal(t, before, p.writes)
		})
	}
}
