package goodstate_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
)

// of returns a state as a snapshot of the EtcdCluster with a UID.
func of(cluster string, s goodstate.State) goodstate.State {
	s.ClusterUID = cluster
	return s
}

func asSafety(s goodstate.State) goodstate.State {
	s.Flaw = goodstate.Safety
	return s
}

func TestARecoveryIsToldFromADeletion(t *testing.T) {
	before := of("old", on(1, "a:1", "b:1"))
	for name, c := range map[string]struct {
		later []goodstate.State
		// want describes the losses of control plane a, newest first.
		want []string
	}{
		"recovered": {
			later: []goodstate.State{of("new", on(2, "a:2"))},
			want:  []string{"recovered after 1"},
		},
		"recovered, and first seen in a safety snapshot": {
			later: []goodstate.State{asSafety(of("new", on(2, "a:2"))), of("restored", on(3, "a:2"))},
			want:  []string{"recovered after 1"},
		},
		"last seen in a safety snapshot, and recovered": {
			later: []goodstate.State{asSafety(of("old", on(2, "a:1"))), of("new", on(3, "a:2"))},
			want:  []string{"recovered after 1"},
		},
		"last seen in a safety snapshot, and recreated on that cluster": {
			later: []goodstate.State{asSafety(of("new", on(2, "a:1"))), of("new", on(3, "a:2"))},
			want:  []string{"deleted after 1"},
		},
		"recovered twice": {
			later: []goodstate.State{of("new", on(2, "a:2")), of("newer", on(3, "a:3"))},
			want:  []string{"recovered after 2", "recovered after 1"},
		},
		"recovered, backed up and recreated": {
			later: []goodstate.State{of("new", on(2, "a:2")), of("new", on(3, "a:3"))},
			want:  []string{"deleted after 2", "recovered after 1"},
		},
		"recovered, backed up and deleted": {
			later: []goodstate.State{of("new", on(2, "a:2")), of("new", on(3))},
			want:  []string{"deleted after 2", "recovered after 1"},
		},
		"recovered, seen only in a safety snapshot, and recreated": {
			later: []goodstate.State{asSafety(of("new", on(2, "a:2"))), of("new", on(3, "a:3"))},
			want:  []string{"deleted after 1"},
		},
		"recovered, seen only half restored, and recreated": {
			later: []goodstate.State{of("new", on(2, "a:2~", "b:2")), of("new", on(3, "a:3"))},
			want:  []string{"deleted after 1"},
		},
		"missing after the recovery, and then created": {
			later: []goodstate.State{of("new", on(2, "b:2")), of("new", on(3, "a:2"))},
			want:  []string{"deleted after 1"},
		},
		"missing from a safety snapshot, and then created": {
			later: []goodstate.State{asSafety(of("new", on(2, "b:2"))), of("new", on(3, "a:2"))},
			want:  []string{"deleted after 1"},
		},
		"recreated on the old cluster": {
			later: []goodstate.State{of("old", on(2, "a:2")), of("new", on(3, "a:2"))},
			want:  []string{"deleted after 1"},
		},
		"recreated, and then the cluster is replaced": {
			later: []goodstate.State{asSafety(of("old", on(2, "a:2"))), of("new", on(3, "a:2"))},
			want:  []string{"deleted after 1"},
		},
		"the cluster is unknown": {
			later: []goodstate.State{on(2, "a:2")},
			want:  []string{"deleted after 1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, loss := range goodstate.Choose(append(c.later, before)).Lost {
				if loss.ControlPlane != "t/a" {
					continue
				}
				cause := "deleted"
				if loss.Recovered {
					cause = "recovered"
				}
				got = append(got, fmt.Sprintf("%s after %s", cause, loss.Last.Name))
			}
			require.Equal(t, c.want, got)
		})
	}
}
