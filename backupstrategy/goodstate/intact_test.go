package goodstate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheLastIntactStateIsNeitherReplacedNorPartial(t *testing.T) {
	kube := backupstrategy.ManifestControlPlane{Namespace: "a", Name: "kube"}
	neighbor := backupstrategy.ManifestControlPlane{Namespace: "a", Name: "neighbor"}
	deleting := kube
	deleting.Deleting = true
	halfRestored := kube
	halfRestored.HalfRestored = true
	state := func(name string, second int64, safetyFor string, listed ...backupstrategy.ManifestControlPlane) goodstate.State {
		return goodstate.New(name, time.Unix(second, 0), safetyFor, listed)
	}
	states := []goodstate.State{
		state("deleting", 5, "", deleting, neighbor),
		state("older", 1, "", kube),
		state("intact", 2, "", neighbor, kube),
		state("safety", 3, "job", kube),
		state("half", 4, "", halfRestored, neighbor),
	}
	isKube := func(cp backupstrategy.ManifestControlPlane) bool { return cp.Name == kube.Name }

	last, listed, found := goodstate.LastIntact(states, isKube)
	require.True(t, found)
	require.Equal(t, "intact", last.Name)
	require.Equal(t, kube, listed)

	_, _, found = goodstate.LastIntact(states[:1], isKube)
	require.False(t, found)
}

func TestTheLastIntactStateOfARestoredControlPlaneIsTheRestoredOne(t *testing.T) {
	var states []goodstate.State
	for day, name := range []string{"monday", "tuesday"} {
		backup := builder.Backup("a", name).TakenAt(time.Date(2026, 3, 2+day, 0, 0, 0, 0, time.UTC)).
			WithDriverMetadata("cozy-etcd.io/control-planes", `[{"name":"kube","uid":"1"},{"name":"neighbor","uid":"2"}]`)
		if name == "monday" {
			backup.WithAnnotation("cozy-etcd.io/restored-at", `{"1":"2026-03-04T00:00:00Z"}`)
		}
		states = append(states, goodstate.OfBackup(backup.Build()))
	}

	for name, want := range map[string]string{"kube": "monday", "neighbor": "tuesday"} {
		last, _, _ := goodstate.LastIntact(states, func(p backupstrategy.ManifestControlPlane) bool { return p.Name == name })
		require.Equal(t, want, last.Name, name)
	}
}
