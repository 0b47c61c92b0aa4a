package live

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A control plane that was created after the snapshot is not restored. It keeps running, or stays scaled to zero if another restore left it
// so.
func TestControlPlaneCreatedAfterTheSnapshotIsNotInTheRestore(t *testing.T) {
	controlPlane := &kamajiv1alpha1.TenantControlPlane{}
	controlPlane.Status.Storage.Setup.Schema = "b"
	for _, c := range []struct {
		found *checkpoint.Findings
		late  bool
	}{
		{nil, false}, {&checkpoint.Findings{Roots: []string{"a", "b"}}, false}, {&checkpoint.Findings{Roots: []string{"a", "c"}}, true},
		{&checkpoint.Findings{MoreRoots: true}, false},
	} {
		require.Equal(t, c.late, steps.NotInRestore(&checkpoint.Checkpoint{Findings: c.found}, controlPlane))
	}
}

func TestResolveScope(t *testing.T) {
	controlPlane := func(name, store, schema string) kamajiv1alpha1.TenantControlPlane {
		p := kamajiv1alpha1.TenantControlPlane{
			Namespace: "a",
			Name:      name}
		p.Status.Storage.DataStoreName = store
		p.Status.Storage.Setup.Schema = schema
		return p
	}
	controlPlanes := []kamajiv1alpha1.TenantControlPlane{
		controlPlane("kube", "here", "a_kube"), controlPlane("moved", "there", "a_moved"), controlPlane("young", "", ""),
		controlPlane("kube.b", "here", "a_kube.b"), controlPlane("twin", "here", "a_twin"), controlPlane("twin", "here", "b_twin"),
	}
	controlPlanes[5].Namespace = "b"
	for _, c := range []struct {
		ask, want   checkpoint.Options
		wantMessage string
	}{
		{checkpoint.Options{ControlPlane: "a/kube"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{ControlPlane: "kube"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{ControlPlane: "b/twin"}, checkpoint.Options{ControlPlane: "b/twin", Prefix: "/b_twin/"}, ""},
		{checkpoint.Options{Prefix: "/a_kube.b/"}, checkpoint.Options{ControlPlane: "a/kube.b", Prefix: "/a_kube.b/"}, ""},
		{checkpoint.Options{Prefix: "/a_kube/"}, checkpoint.Options{ControlPlane: "a/kube", Prefix: "/a_kube/"}, ""},
		{checkpoint.Options{Prefix: "/apps/config/"}, checkpoint.Options{Prefix: "/apps/config/"}, ""},
		{checkpoint.Options{Prefix: "/a/"}, checkpoint.Options{Prefix: "/a/"}, ""},
		{ask: checkpoint.Options{ControlPlane: "a/moved"}, wantMessage: "available: a/kube, a/kube.b, a/twin, b/twin"},
		{
			ask:         checkpoint.Options{ControlPlane: "twin"},
			wantMessage: "more than one control plane on this etcd is named twin: give one of a/twin, b/twin",
		},
		{ask: checkpoint.Options{ControlPlane: "a/kub"}, wantMessage: "spec.options.controlPlane: a/kub is not a TenantControlPlane"},
		{ask: checkpoint.Options{Prefix: "/a_kube/configmaps/"}, wantMessage: "Give controlPlane: a/kube instead"},
		{ask: checkpoint.Options{Prefix: "/a_young/"}, wantMessage: "TenantControlPlane a/young has its keys below /a_young/"},
	} {
		o := c.ask
		problem := resolveScope(&o, []string{"here"}, controlPlanes)
		if c.wantMessage != "" {
			require.NotNil(t, problem, "%+v", c.ask)
			require.Contains(t, problem.Message, c.wantMessage)
			continue
		}
		require.Nil(t, problem)
		require.Equal(t, c.want, o)
	}
}

func TestAPartialRestoreOfNodesSaysThatExistingOnesWereKept(t *testing.T) {
	for selected, kept := range map[string]bool{"crd,nodes,hpa": true, "No": true, "csinodes": true, "crd,hpa": false} {
		cp := &checkpoint.Checkpoint{Written: &checkpoint.WriteResult{}}
		cp.OnlyResources = strings.Split(selected, ",")
		message := partWrittenOutcome(cp, "").Message
		require.Equal(t, kept, strings.Contains(message, "Existing Nodes and CSINodes were kept"), "%s: %s", selected, message)
	}
}

func TestAnUnfinishedRestoreOfLatestIsRepeatedByRevision(t *testing.T) {
	cp := &checkpoint.Checkpoint{RecoveryTime: checkpoint.RecoveryLatest, Revision: 42}
	s := state.Observed{Checkpoint: cp}
	require.Contains(t, unfinishedOutcome(s, "etcd is down").Message, "recoveryRevision 42 in place of recoveryTime")
}
