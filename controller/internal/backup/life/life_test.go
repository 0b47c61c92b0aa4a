package life

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func TestASuccessorHasTheSameNameAndAnotherUID(t *testing.T) {
	earlier := Identity{Name: "a/kube", UID: "1", Schema: "1"}
	later := Identity{Name: "a/kube", UID: "2", Schema: "2"}
	neighbor := Identity{Name: "b/kube", UID: "3", Schema: "3"}

	require.True(t, later.Succeeds(earlier))
	require.False(t, earlier.Succeeds(earlier))
	require.False(t, neighbor.Succeeds(earlier))
	require.False(t, later.Succeeds(Identity{Name: "a/kube", Schema: "2"}), "an old Backup has no UID")

	predecessor, found := later.PredecessorIn([]Identity{neighbor, earlier})
	require.True(t, found)
	require.Equal(t, earlier, predecessor)
	_, found = later.PredecessorIn([]Identity{neighbor, {Name: "a/kube", UID: "1", Schema: "2"}})
	require.False(t, found, "its keys are already below the successor's prefix")
}

func TestAPrefixBelongsToItsRecordedOwnerOrElseToTheOneThatItIsDerivedFrom(t *testing.T) {
	first := Identity{Name: "a/kube", UID: "1", Schema: "registry"}
	second := Identity{Name: "b/kube", UID: "2", Schema: "registry"}
	listed := []Identity{first, second}

	require.Equal(t, first, OwnerOf("registry", listed, ""))
	require.Equal(t, second, OwnerOf("registry", listed, "b/kube"))
	require.Zero(t, OwnerOf("other", listed, "b/kube"))

	require.True(t, first.Owns(first))
	require.False(t, second.Owns(first))
	require.False(t, first.Owns(Identity{}), "anyone can choose that schema")
	derived := Identity{Name: "tenant-a/kube", UID: "4", Schema: "tenant_a_kube"}
	require.True(t, derived.Owns(Identity{}))
	require.False(t, derived.Owns(Identity{Name: derived.Name, UID: "3", Schema: derived.Schema}))
}

func TestTheLastWholeStateKnowsOfALaterUnfinishedRestore(t *testing.T) {
	whole := backupstrategy.ManifestControlPlane{Namespace: "a", Name: "kube", UID: "1", DataStoreSchema: "kube"}
	lastBefore := func(laterUID string) Last {
		half := whole
		half.UID, half.HalfRestored = laterUID, true
		last, found := LastWhole([]goodstate.State{
			goodstate.New("half", noon.Add(time.Hour), "", backupstrategy.ControlPlanes{half}),
			goodstate.New("whole", noon, "", backupstrategy.ControlPlanes{whole}),
		}, func(backupstrategy.ManifestControlPlane) bool { return true })
		require.True(t, found)
		require.Equal(t, "whole", last.State.Name)
		return last
	}

	require.True(t, lastBefore("1").HalfRestoredLater)
	require.False(t, lastBefore("2").HalfRestoredLater, "a successor waits for its data")
}

func TestALifeEndsWithTheFirstDeletionAfterItsLastWholeSnapshot(t *testing.T) {
	searchAfter := func(takenAt time.Time) *DeletionSearch {
		search := &DeletionSearch{Schema: "kube", TakenAt: takenAt}
		wipe := []changelog.Event{{Key: []byte("/kube/namespaces/kube-system"), Deleted: true}}
		search.Observe(changelog.Revision{Number: 10, Received: noon, Events: wipe})
		search.Observe(changelog.Revision{Number: 20, Received: noon.Add(time.Hour), Events: wipe})
		return search
	}

	require.EqualValues(t, 10, searchAfter(time.Time{}).Deletion().Revision)
	require.EqualValues(t, 10, searchAfter(noon.Add(-time.Minute)).Deletion().Revision)
	require.EqualValues(t, 20, searchAfter(noon.Add(time.Minute)).Deletion().Revision)

	wholeAgain := searchAfter(noon.Add(2 * time.Hour))
	require.Nil(t, wholeAgain.Deletion())
	require.EqualValues(t, 20, wholeAgain.Newest().Revision)
	require.Nil(t, (&DeletionSearch{Schema: "kube"}).Newest())
}
