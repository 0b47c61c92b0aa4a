package goodstate_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// on returns the state of a day, named after it. A control plane is NAME or NAME:UID, followed by ! if it is being deleted, or by ~ if it
// is half restored.
func on(day int, controlPlanes ...string) goodstate.State {
	listed := backupstrategy.ControlPlanes{}
	for _, p := range controlPlanes {
		name, uid, _ := strings.Cut(strings.TrimRight(p, "!~"), ":")
		listed = append(listed, backupstrategy.ManifestControlPlane{
			Namespace:       "t",
			Name:            name,
			UID:             uid,
			DataStoreSchema: backupstrategy.Schema(name),
			Deleting:        strings.Contains(p, "!"),
			HalfRestored:    strings.Contains(p, "~"),
		})
	}
	return goodstate.New(fmt.Sprint(day), time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), "", listed)
}

func TestNewestGoodState(t *testing.T) {
	safety := goodstate.New("safety", on(9).Time, "job", nil)
	unrecorded := goodstate.New("unrecorded", on(9).Time, "", nil)
	for name, c := range map[string]struct {
		states []goodstate.State
		want   string
	}{
		"no state":                         {nil, ""},
		"the newest":                       {[]goodstate.State{on(2, "a"), on(3, "a", "b"), on(1)}, "3"},
		"not a safety snapshot":            {[]goodstate.State{on(1, "a"), safety}, "1, not safety"},
		"not half restored":                {[]goodstate.State{on(1, "a"), on(2, "a~")}, "1, not 2"},
		"only flawed ones":                 {[]goodstate.State{on(2, "a~")}, ", not 2"},
		"emptied":                          {[]goodstate.State{on(1, "a"), on(2, "a"), on(3)}, "3, t/a in 2"},
		"taken during the deletion":        {[]goodstate.State{on(1, "a"), on(2, "a!")}, "2, t/a in 1"},
		"emptied long ago, one by one":     {[]goodstate.State{on(1, "a", "b"), on(2, "b"), on(3), on(50), on(90)}, "90, t/b in 2, t/a in 1"},
		"half restored, then deleted":      {[]goodstate.State{on(1, "a"), on(2, "a~"), on(3)}, "3, t/a in 1"},
		"one of two is deleted":            {[]goodstate.State{on(1, "a", "b"), on(2, "b"), on(8, "b")}, "8, t/a in 1"},
		"the other has gone on for a week": {[]goodstate.State{on(1, "a", "b"), on(2, "b"), on(9, "b")}, "9"},
		"rare backups":                     {[]goodstate.State{on(1, "a", "b"), on(30, "b")}, "30, t/a in 1"},
		"recreated":                        {[]goodstate.State{on(1, "a:1"), on(2, "a:1"), on(3, "a:2")}, "3, recreated t/a in 2"},
		"an earlier release has no UID":    {[]goodstate.State{on(1, "a"), on(2, "a:1")}, "2"},
		"no record is not a deletion":      {[]goodstate.State{on(1, "a"), unrecorded}, "unrecorded"},
		"and does not hide one":            {[]goodstate.State{on(1, "a"), on(2), unrecorded}, "unrecorded, t/a in 1"},

		"a neighbor is half restored": {
			[]goodstate.State{on(1, "a", "b"), on(2, "a~", "b"), on(50, "a~", "b"), on(90, "a~", "b")},
			"90, half-restored t/a in 1",
		},
		"two neighbors, one after the other": {
			[]goodstate.State{on(1, "a", "b", "c"), on(2, "a~", "b", "c"), on(3, "a~", "b~", "c")},
			"3, half-restored t/a in 1, half-restored t/b in 2",
		},
		"the neighbor is repaired": {[]goodstate.State{on(1, "a", "b"), on(2, "a~", "b"), on(3, "a", "b")}, "3"},
		"the neighbor is deleted":  {[]goodstate.State{on(1, "a", "b"), on(2, "a~", "b"), on(3, "b")}, "3, t/a in 1"},
		"the neighbor may be in an unrecorded state": {
			[]goodstate.State{unrecorded, on(10, "a~", "b")}, "10, half-restored t/a in unrecorded",
		},
		"half restored and being deleted": {[]goodstate.State{on(1, "a"), on(2, "a~!")}, "2, t/a in 1"},
		"half restored for weeks, then deleted": {
			[]goodstate.State{on(1, "a", "b"), on(2, "a~", "b"), on(20, "a~", "b"), on(21, "b"), on(27, "b")},
			"27, t/a in 1",
		},
		"and a week has passed since": {
			[]goodstate.State{on(1, "a", "b"), on(2, "a~", "b"), on(20, "a~", "b"), on(21, "b"), on(28, "b")},
			"28",
		},
		"the only one is half restored for weeks, then recreated": {
			[]goodstate.State{on(1, "a:1"), on(2, "a:1~"), on(20, "a:1~"), on(21, "a:2"), on(22, "a:2")},
			"22, recreated t/a in 1",
		},
		"repaired, then deleted": {
			[]goodstate.State{on(1, "a", "b"), on(19, "a~", "b"), on(20, "a", "b"), on(21, "b"), on(22, "b")},
			"22, t/a in 20",
		},
	} {
		choice := goodstate.Choose(c.states)
		got := ""
		if choice.Newest != nil {
			got = choice.Newest.Name
			require.True(t, choice.Needs(got), name)
		}
		for _, s := range choice.PassedOver {
			got += ", not " + s.Name
			require.False(t, choice.Needs(s.Name), name)
		}
		for _, l := range choice.Lost {
			got += ", " + map[bool]string{true: "recreated "}[l.Recreated] + l.ControlPlane + " in " + l.Last.Name
			require.True(t, choice.Needs(l.Last.Name), name)
		}
		for _, f := range choice.HalfRestored {
			got += ", half-restored " + f.ControlPlane + " in " + f.Last.Name
			require.True(t, choice.Needs(f.Last.Name), name)
		}
		require.Equal(t, c.want, got, name)
	}
}
