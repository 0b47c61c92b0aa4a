package report

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

var taken = time.Unix(1_800_000_000, 0)

func TestFindingsAreBounded(t *testing.T) {
	facts := database.Facts{
		Roots: map[string]int64{}, Difference: &database.Difference{
			Vanish: database.Change{Prefixes: map[string]int64{"": 5, "/bin\x00\xff/x": 9}},
		},
	}
	for i := range 1200 {
		facts.Roots[fmt.Sprintf("t%04d", i)] = 1
		facts.Difference.Vanish.Prefixes[fmt.Sprintf("/p/%04d", i)] = 2
	}
	facts.Difference.Vanish.Keys = 2414
	f := NewFindings(facts, Live{Member: "m"})
	require.Len(t, f.Roots, maxRoots)
	require.True(t, f.MoreRoots)
	require.Len(t, f.Deleted.Prefixes, maxPrefixes)
	require.Equal(t, checkpoint.PrefixCount{Prefix: `/bin\x00\xff/x`, Keys: 9}, f.Deleted.Prefixes[0])
	require.Equal(t, int64(2414-9-99*2), f.Deleted.Unlisted)
	require.Zero(t, f.Created.Keys)

	f = NewFindings(facts, Live{Error: "no member responds"})
	require.Nil(t, f.Deleted, "a list that ended early compares nothing")
}

func TestDowntimeIsMeasured(t *testing.T) {
	require.Equal(t, Downtime{}, SummarizeDowntime(nil))
	past := []PastRestore{{taken.Add(2 * time.Hour), 30 * time.Second}, {taken, 10 * time.Second}, {taken.Add(time.Hour), 20 * time.Second}}
	require.Equal(t, Downtime{Restores: 3, LastSeconds: 30, MedianSeconds: 20, MaxSeconds: 30}, SummarizeDowntime(past))
}

// The largest possible report fits a ConfigMap, even with names of the maximum length.
func TestTheLargestReportFits(t *testing.T) {
	long := strings.Repeat("n", 253)
	r := Report{RestoreJob: long, Deleted: &checkpoint.KeyCounts{}, Created: &checkpoint.KeyCounts{}}
	for i := range 100 {
		p := checkpoint.PrefixCount{Prefix: Printable(fmt.Sprintf("/%d/%s", i, strings.Repeat("\x00", 1000))), Keys: 1}
		r.Deleted.Prefixes = append(r.Deleted.Prefixes, p)
		r.Created.Prefixes = append(r.Created.Prefixes, p)
	}
	c := &kamaji.Restart{Omitted: 7}
	for i := range 1000 {
		for _, n := range append(r.ControlPlanes.lists(), &r.Nodes.Removed, &r.Nodes.Returning) {
			n.Add(long + "/" + long)
		}
		c.Errors = append(c.Errors, strings.Repeat("t", 400))
		c.Pods = append(c.Pods, kamaji.APIServerPod{
			Namespace: long, Name: long, UID: types.UID(fmt.Sprint(i)), State: kamaji.RestartFailed, Message: strings.Repeat("m", 400),
		})
	}
	r.ControlPlanes.DataStores = []string{"ds"}
	summary := SummarizeRestart(c)
	r.APIServerRestart = &summary
	data, err := r.Data()
	require.NoError(t, err)
	require.Less(t, len(data[KeyJSON])+len(data[KeyText]), 1<<20)
	var decoded Report
	require.NoError(t, json.Unmarshal([]byte(data[KeyJSON]), &decoded))
	require.Equal(t, 1000, decoded.ControlPlanes.Lost.Count)
	require.Equal(t, 1007, decoded.APIServerRestart.Pods)
	require.Contains(t, data[KeyText], "and 980 more")
}

func TestTextSaysWhenNoControlPlaneIsAffected(t *testing.T) {
	r := Report{ControlPlanes: ControlPlanes{DataStores: []string{"tenant-a"}}}
	require.Contains(t, r.Text(), "Control planes on DataStore tenant-a: none affected\n")

	r.ControlPlanes.Lost.Count = 1
	require.Contains(t, r.Text(), "Control planes on DataStore tenant-a:\n")
}

func TestTextHasReadableSizes(t *testing.T) {
	var r Report
	r.Snapshot.Bytes = 9032
	r.Snapshot.ObjectBytes = 81952
	f := &r.Compatibility
	f.Compatible = true
	f.InUseBytes = 3 << 19
	f.QuotaBytes = 2 << 30
	f.VolumeBytes = 4 << 30
	require.Contains(t, r.Text(), "8.8 KiB of data, 80.0 KiB in S3")
	require.Contains(t, r.Text(), "uses 1.5 MiB; the cluster has a quota of 2.0 GiB and a volume of 4.0 GiB\n")
	require.Contains(t, r.Text(), "etcd authentication: unknown in the snapshot, unknown in the running etcd\n")
}

func TestTextOfAnUndeleteExplainsItsTimesAndNextSteps(t *testing.T) {
	shop := checkpoint.Selection{Undelete: checkpoint.Object{Type: "namespaces", Name: "shop"}}
	roles := checkpoint.Selection{OnlyResources: []string{"roles"}, AddOnly: true}
	r := Report{
		Recovery: &Recovery{Requested: "revision 7", Revision: 7, Time: time.Date(2026, 3, 1, 12, 0, 0, 5e8, time.UTC)},
		Scope: &Scope{Suggestions: []checkpoint.Suggestion{
			{Purpose: "To do A", Selection: shop, RecoveryTime: "2026-03-01T12:00:09Z"},
			{Purpose: "To do B", Selection: shop},
			{Purpose: "To do C", Selection: roles, RecoveryRevision: 6},
			{Purpose: "To do D", Selection: checkpoint.Selection{OnlyNamespaces: []string{"shop"}}},
		}},
	}
	require.Contains(t, r.Text(), "Target:    2026-03-01T12:00:00.5Z, revision 7; ")
	require.Contains(t, r.Text(), `Next:      To do A:
  undelete namespaces/shop, as of 2026-03-01T12:00:09Z (the last moment before that deletion began)
Next:      To do B:
  undelete namespaces/shop
Next:      To do C:
  restore roles, only where they are missing, as of revision 6
Next:      To do D:
  restore all objects in namespace shop, from the same Backup
`)
}

func TestCountsOfOneAreSingular(t *testing.T) {
	r := Report{Snapshot: Snapshot{Keys: 1}, Live: Live{Keys: 1}, RevisionDistance: new(int64(1)), Deleted: &checkpoint.KeyCounts{Keys: 1}}
	text := r.Text()
	r.Scope = &Scope{Deleted: 1, Created: 1, Updated: 1, Unlisted: 1}
	text += r.Text()
	require.NotRegexp(t, `\b1 (keys|revisions|objects|others)`, text)
	require.Contains(t, text, "1 object to delete, 1 to create, 1 to update")
}
