package cluster

import (
	"fmt"
	"slices"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// turn is one of several ways to do the same thing.
type turn struct {
	name   string
	rounds int
	run    func(*testing.T)
}

// inOrderOf starts each round with the next turn, so that periodic work such as a compaction does not always hit the
// same one.
func inOrderOf[T any](round int, turns []T) []T {
	first := round % len(turns)
	return slices.Concat(turns[first:], turns[:first])
}

// takeTurns runs each turn of each round as a subtest. A turn that fails is left out of later rounds.
func takeTurns(t *testing.T, turns ...turn) {
	rounds := 0
	for _, next := range turns {
		rounds = max(rounds, next.rounds)
	}
	failed := map[string]bool{}
	for round := range rounds {
		for _, next := range inOrderOf(round, turns) {
			if round < next.rounds && !failed[next.name] {
				failed[next.name] = !t.Run(fmt.Sprint(next.name, "-", round+1), next.run)
			}
		}
	}
}

// inTurn returns the tenant for a subtest. If that fails, its RestoreJobs are deleted, so that they block no other turn.
func (tn *tenant) inTurn(t *testing.T) *tenant {
	own := *tn
	own.t = t
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		if err := tn.DeleteAllOf(tn.t.Context(), &backupsv1alpha1.RestoreJob{}, client.InNamespace(tn.namespace)); err != nil {
			t.Logf("delete the RestoreJobs: %v", err)
		}
	})
	return &own
}

// reportRatio prints the ratio of two medians, and keeps it for the end. It needs rounds of both lines.
func (r *speedRun) reportRatio(t *testing.T, title string, line, peer speedLine, goal float64) {
	if len(line.rounds) == 0 || len(peer.rounds) == 0 {
		return
	}
	figures := fmt.Sprintf("%s of %s; %d and %d rounds",
		formatSeconds(line.median()), formatSeconds(peer.median()), len(line.rounds), len(peer.rounds))
	r.addRatio(t, title, line.median().Seconds()/peer.median().Seconds(), figures, goal)
}

// reportBytes is reportRatio for sizes.
func (r *speedRun) reportBytes(t *testing.T, title string, sizes, peer []int64, goal float64) {
	if len(sizes) == 0 || len(peer) == 0 {
		return
	}
	median := func(all []int64) int64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	figures := fmt.Sprintf("%s of %s; %d and %d rounds",
		formatSize(median(sizes)), formatSize(median(peer)), len(sizes), len(peer))
	r.addRatio(t, title, float64(median(sizes))/float64(median(peer)), figures, goal)
}

func (r *speedRun) addRatio(t *testing.T, title string, ratio float64, figures string, goal float64) {
	text := fmt.Sprintf("%s: %.3f (%s), goal %g%s", title, ratio, figures, goal, goalOutcome(ratio <= goal))
	r.ratios = append(r.ratios, text)
	t.Logf("RESULT ratio: %s", text)
}
