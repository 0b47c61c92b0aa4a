package impact

import (
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// afterBackup is a Replace of a Backup with control plane ns/a, on the DataStore "here".
type afterBackup struct {
	cp       checkpoint.Checkpoint
	findings checkpoint.Findings
	all      []kamajiv1alpha1.TenantControlPlane
}

func newAfterBackup() *afterBackup {
	b := &afterBackup{
		cp:       checkpoint.Checkpoint{Guards: checkpoint.Guards{Neighbors: true}, Lineage: "l", PreviousLineage: "l", Revision: 10},
		findings: checkpoint.Findings{Roots: []string{"a"}, VacantRoots: []string{"a"}, LiveRevision: 20},
	}
	b.cp.Origin.ControlPlanes = []checkpoint.OriginControlPlane{{Name: "ns/a", UID: "old", Schema: "a", DataStore: "before"}}
	return b
}

func (b *afterBackup) add(schema, dataStore string) *kamajiv1alpha1.TenantControlPlane {
	tcp := kamajiv1alpha1.TenantControlPlane{}
	tcp.Namespace, tcp.Name, tcp.UID = "ns", schema, "new"
	tcp.Spec.DataStoreSchema, tcp.Spec.DataStore = schema, dataStore
	b.all = append(b.all, tcp)
	return &b.all[len(b.all)-1]
}

func (b *afterBackup) survey() Survey {
	return NewSurvey(restoreJob(""), &b.cp, &b.findings, []string{"here"}, b.all)
}

func TestOnlyThePrefixOfAControlPlaneThatIsKnownToBeDeletedIsPurged(t *testing.T) {
	b := newAfterBackup()
	b.add("a", "elsewhere")
	require.Equal(t, []checkpoint.DeletedControlPlane{{Name: "ns/a", Prefix: "/a/"}}, b.survey().Purgeable())

	for name, change := range map[string]func(*afterBackup){
		"not recorded":                      func(b *afterBackup) { b.cp.Origin.ControlPlanes = nil },
		"no UID recorded":                   func(b *afterBackup) { b.cp.Origin.ControlPlanes[0].UID = "" },
		"moved away":                        func(b *afterBackup) { b.add("a", "elsewhere").UID = "old" },
		"exists with another schema":        func(b *afterBackup) { b.add("b", "elsewhere").UID = "old" },
		"a namesake":                        func(b *afterBackup) { b.add("a", "here") },
		"a namesake without a DataStore":    func(b *afterBackup) { b.add("a", "") },
		"a namesake on a deleted DataStore": func(b *afterBackup) { b.add("a", "before") },
		"a namesake that migrates away":     func(b *afterBackup) { b.add("a", "elsewhere").Status.Storage.DataStoreName = "here" },
		"a namesake with an override": func(b *afterBackup) {
			b.add("a", "elsewhere").Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{DataStore: "here"}}
		},
		"etcd has its data":      func(b *afterBackup) { b.findings.VacantRoots = nil },
		"included":               func(b *afterBackup) { b.cp.IncludeControlPlanes = []string{"ns/a"} },
		"no guard":               func(b *afterBackup) { b.cp.Guards.Neighbors = false },
		"a rollback":             func(b *afterBackup) { b.cp.Origin.SafetySnapshot = true },
		"a loss of data":         func(b *afterBackup) { b.cp.PreviousLineage = "next" },
		"a loss that is too new": func(b *afterBackup) { b.findings.LiveRevision = 9 },
	} {
		b := newAfterBackup()
		change(b)
		require.Empty(t, b.survey().Purgeable(), name)
	}
}

func TestARollbackEmptiesOnlyAControlPlaneThatWasEmptyBefore(t *testing.T) {
	b := newAfterBackup()
	b.cp.Origin.SafetySnapshot = true
	b.add("b", "here")
	require.Equal(t, map[string]string{"ns/b": "/b/"}, b.survey().AtRisk())

	b.cp.Origin.ControlPlanes = []checkpoint.OriginControlPlane{{Name: "ns/b", UID: "new", Schema: "b"}}
	require.Empty(t, b.survey().AtRisk())
}

func TestANewerControlPlaneIsAtRiskIfTheSnapshotHasTooManyRootsToList(t *testing.T) {
	b := newAfterBackup()
	b.findings.Roots, b.findings.MoreRoots = nil, true
	b.add("a", "here").UID = "old"
	b.add("b", "here")
	require.Equal(t, map[string]string{"ns/b": "/b/"}, b.survey().AtRisk())
}
