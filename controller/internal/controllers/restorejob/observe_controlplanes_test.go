package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Of a control plane that was made since the snapshot nothing is written back: it runs on, and one that another restore has left asleep sleeps on.
func TestALaterControlPlaneIsLeftAlone(t *testing.T) {
	plane := &kamajiv1alpha1.TenantControlPlane{}
	plane.Status.Storage.Setup.Schema = "b"
	for _, c := range []struct {
		found *checkpoint.Findings
		late  bool
	}{{nil, false}, {&checkpoint.Findings{Roots: []string{"a", "b"}}, false}, {&checkpoint.Findings{Roots: []string{"a", "c"}}, true}, {&checkpoint.Findings{MoreRoots: true}, false}} {
		require.Equal(t, c.late, notInRestore(&checkpoint.Checkpoint{Findings: c.found}, plane))
	}
}

func TestWhoseKeysAreRestored(t *testing.T) {
	plane := func(name, store, schema string) kamajiv1alpha1.TenantControlPlane {
		p := kamajiv1alpha1.TenantControlPlane{}
		p.Namespace, p.Name = "a", name
		p.Status.Storage.DataStoreName, p.Status.Storage.Setup.Schema = store, schema
		return p
	}
	planes := []kamajiv1alpha1.TenantControlPlane{plane("kube", "here", "a_kube"), plane("moved", "there", "a_moved"), plane("young", "", ""), plane("kube.b", "here", "a_kube.b"), plane("twin", "here", "a_twin"), plane("twin", "here", "b_twin")}
	planes[5].Namespace = "b"
	for _, c := range []struct {
		ask, want checkpoint.Options
		say       string
	}{
		{checkpoint.Options{ControlPlane: "a/kube"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{ControlPlane: "kube"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{ControlPlane: "b/twin"}, checkpoint.Options{ControlPlane: "b/twin", Prefix: "/b_twin/"}, ""},
		{checkpoint.Options{Prefix: "/a_kube.b/"}, checkpoint.Options{ControlPlane: "a/kube.b", Prefix: "/a_kube.b/"}, ""},
		{checkpoint.Options{Prefix: "/a_kube/"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{Prefix: "/apps/config/"}, checkpoint.Options{Prefix: "/apps/config/"}, ""},
		{checkpoint.Options{Prefix: "/a/"}, checkpoint.Options{Prefix: "/a/"}, ""},
		{ask: checkpoint.Options{ControlPlane: "a/moved"}, say: "available: a/kube, a/kube.b, a/twin, b/twin"},
		{ask: checkpoint.Options{ControlPlane: "twin"}, say: "more than one control plane on this etcd is named twin: give one of a/twin, b/twin"},
		{ask: checkpoint.Options{ControlPlane: "a/kub"}, say: "spec.options.controlPlane: a/kub is not a TenantControlPlane"},
		{ask: checkpoint.Options{Prefix: "/a_kube/configmaps/"}, say: "Give controlPlane: a/kube instead"},
		{ask: checkpoint.Options{Prefix: "/a_young/"}, say: "TenantControlPlane a/young has its keys below /a_young/"},
	} {
		o := c.ask
		problem := resolveScope(&o, []string{"here"}, planes)
		if c.say != "" {
			require.NotNil(t, problem, "%+v", c.ask)
			require.Contains(t, problem.Message, c.say)
			continue
		}
		require.Nil(t, problem)
		require.Equal(t, c.want, o)
	}
}
