package impact

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

var taken = time.Unix(1_800_000_000, 0)

func tenantControlPlane(ns, name string, created time.Time,
	change func(*kamajiv1alpha1.TenantControlPlane)) kamajiv1alpha1.TenantControlPlane {
	p := kamajiv1alpha1.TenantControlPlane{
		Namespace:         ns,
		Name:              name,
		CreationTimestamp: metav1.NewTime(created)}
	change(&p)
	return p
}

// Every kind of reference to a DataStore counts. The snapshot's keys and a control plane's age decide what happens to it.
func TestControlPlanesAreClassified(t *testing.T) {
	old := taken.Add(-time.Hour)
	young := taken.Add(time.Hour)
	bySpec := func(p *kamajiv1alpha1.TenantControlPlane) { p.Spec.DataStore = "ds" }
	all := []kamajiv1alpha1.TenantControlPlane{
		tenantControlPlane("a", "kept", old, bySpec),
		tenantControlPlane("a", "by-status", old, func(p *kamajiv1alpha1.TenantControlPlane) { p.Status.Storage.DataStoreName = "ds" }),
		tenantControlPlane("a", "by-override", old, func(p *kamajiv1alpha1.TenantControlPlane) {
			p.Spec.DataStore = "other"
			p.Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: "ds"}}
		}),
		tenantControlPlane("b", "own-schema", old, func(p *kamajiv1alpha1.TenantControlPlane) {
			p.Spec.DataStore = "ds"
			p.Spec.DataStoreSchema = "mine"
		}),
		tenantControlPlane("b", "reported", old, func(p *kamajiv1alpha1.TenantControlPlane) {
			p.Spec.DataStore = "ds"
			p.Spec.DataStoreSchema = "wrong"
			p.Status.Storage.Setup.Schema = "right"
		}),
		tenantControlPlane("b", "young", young, bySpec),
		tenantControlPlane("b", "again", young, bySpec),
		tenantControlPlane("c", "elsewhere", young, func(p *kamajiv1alpha1.TenantControlPlane) { p.Spec.DataStore = "other" }),
	}
	f := &checkpoint.Findings{Roots: []string{"a_by_override", "a_by_status", "a_kept", "b_again", "gone_1", "mine", "right"}}
	cp := &checkpoint.Checkpoint{TakenAt: metav1.NewTime(taken)}
	c := NewSurvey(nil, cp, f, []string{"ds"}, all).ControlPlanes()
	require.Equal(t, 7, c.Affected.Count)
	require.Equal(t, []string{"b/young"}, c.Lost.Names)
	require.Equal(t, []string{"b/again"}, c.Replaced.Names)
	require.Equal(t, []string{"gone_1"}, c.Deleted.Names)
	require.Zero(t, c.Unknown.Count)

	f.MoreRoots = true
	c = NewSurvey(nil, cp, f, []string{"ds"}, all).ControlPlanes()
	require.Equal(t, []string{"b/young"}, c.Unknown.Names)
	require.Zero(t, c.Lost.Count, "a control plane that may be unlisted is not reported as lost")
	require.Zero(t, NewSurvey(nil, cp, f, nil, nil).ControlPlanes().Deleted.Count, "without a DataStore the keys have no known owner")
}
