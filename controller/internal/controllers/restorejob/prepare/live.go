package prepare

import (
	"context"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// liveRevisions asks every member of the cluster that is about to be replaced for its revision. Quorum tells that those who answered are one: whatever
// revision a client has seen, one of them knows it. A member that does not answer is no error.
func (w Preparing) liveRevisions(ctx context.Context) (revisions []int64, quorum bool, err error) {
	answers, quorum, err := w.liveAnswers(ctx)
	for _, a := range answers {
		revisions = append(revisions, a.Revision)
	}
	return revisions, quorum, err
}

func (w Preparing) liveAnswers(ctx context.Context) (live []observed.Answer, quorum bool, err error) {
	if w.Cluster == nil {
		return nil, false, nil
	}
	hosts, err := w.Members().MemberHosts(ctx, w.Cluster)
	if err != nil {
		return nil, false, err
	}
	voters := 0
	for _, a := range w.Members().AskRevisions(ctx, w.Cluster, hosts) {
		if a.Error != "" || a.ClusterID != w.Seen.Cluster.ClusterID {
			continue
		}
		live = append(live, a)
		if !a.Learner {
			voters++
		}
	}
	return live, voters > max(len(hosts), int(w.Seen.Cluster.Replicas))/2, nil
}

// full tells that a quorum answers and complains of a full database alone. Such members are not ready, so no snapshot can be taken of them, but they have all data.
func (w Preparing) full(ctx context.Context) (bool, error) {
	answers, quorum, err := w.liveAnswers(ctx)
	sound := func(a observed.Answer) bool {
		return len(a.Alarms) > 0 && !slices.ContainsFunc(a.Alarms, func(alarm string) bool { return !strings.Contains(alarm, state.NoSpace) })
	}
	return quorum && !slices.ContainsFunc(answers, func(a observed.Answer) bool { return !sound(a) }), err
}
