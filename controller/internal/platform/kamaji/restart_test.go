package kamaji

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestAdvanceRestart(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	at := func(d time.Duration) *metav1.Time { m := metav1.NewTime(now.Add(-d)); return &m }
	pod := func(controlPlane, uid string, state RestartState, since *metav1.Time) APIServerPod {
		return APIServerPod{Namespace: "n", ControlPlane: controlPlane, Name: uid, UID: types.UID(uid), State: state, Since: since}
	}
	list := func(pods ...APIServerPod) *Restart {
		return &Restart{StartedAt: metav1.NewTime(now.Add(-time.Minute)), Pods: pods}
	}
	states := func(c *Restart) string {
		s := ""
		for _, p := range c.Pods {
			s += string(p.State) + ";"
		}
		return s
	}
	refused := pod("a", "1", RestartPending, at(time.Minute))
	refused.TriedAt = at(time.Second)
	refused.Message = "budget"
	again := refused
	again.TriedAt = at(EvictionRetry)
	timedOut := again
	timedOut.Since = at(PodRestartTimeout + time.Second)
	for _, c := range []struct {
		name    string
		list    *Restart
		pods    []Pod
		next    string
		waiting string
		states  string
	}{
		{"no Pods", list(), nil, "", "", ""},
		{
			"the first Pod is next", list(pod("a", "1", "", nil), pod("a", "2", "", nil)),
			[]Pod{{UID: "1", Ready: true}, {UID: "2", Ready: true}}, "n/1", "", ";;",
		},
		{"the Pod is terminating", list(pod("a", "1", "", nil)), []Pod{{UID: "1", Terminating: true}}, "", "", "Evicted;"},
		{"the Pod is gone", list(pod("a", "1", "", nil)), nil, "", "", "Evicted;"},
		{
			"its replacement is not ready", list(pod("a", "1", "Evicted", at(0)), pod("a", "2", "", nil)),
			[]Pod{{UID: "2", Ready: true}, {UID: "9"}}, "", "ready", "Evicted;;",
		},
		{
			"its replacement is ready", list(pod("a", "1", "Evicted", at(0)), pod("a", "2", "", nil)),
			[]Pod{{UID: "2", Ready: true}, {UID: "9", Ready: true}}, "", "", "Restarted;;",
		},
		{
			"the first replacement does not count twice", list(pod("a", "1", "Restarted", at(0)), pod("a", "2", "Evicted", at(0))),
			[]Pod{{UID: "9", Ready: true}}, "", "ready", "Restarted;Evicted;",
		},
		{
			"a terminating Pod is not a replacement", list(pod("a", "1", "Evicted", at(0))),
			[]Pod{{UID: "9", Ready: true, Terminating: true}}, "", "ready", "Evicted;",
		},
		{
			"a replacement that never gets ready stops the control plane's restart",
			list(pod("a", "1", "Evicted", at(PodRestartTimeout+time.Second)), pod("a", "2", "", nil), pod("b", "3", "", nil)), nil, "",
			"", "Failed;Failed;;",
		},
		{"eviction recently refused", list(refused), []Pod{{UID: "1", Ready: true}}, "", "budget", ";"},
		{"eviction retried", list(again), []Pod{{UID: "1", Ready: true}}, "n/1", "", ";"},
		{
			"eviction refused for too long", list(timedOut, pod("a", "2", "", nil)), []Pod{{UID: "1", Ready: true}}, "", "",
			"Failed;Failed;",
		},
		{
			"overall timeout", &Restart{
				StartedAt: *at(2 * RestartTimeout), Pods: []APIServerPod{pod("a", "1", "Restarted", nil), pod("a", "2", "", nil)},
			}, nil, "", "", "Restarted;Failed;",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			was := states(c.list)
			s := AdvanceRestart(c.list, func(string, string) ([]Pod, error) { return c.pods, nil }, now)
			require.Equal(t, c.next, s.Next)
			require.Contains(t, s.Waiting, c.waiting)
			require.Equal(t, c.waiting == "", s.Waiting == "")
			require.Equal(t, c.states, states(s.Restart))
			require.Equal(t, was, states(c.list), "the input is not modified")
			require.Equal(t, was != c.states, s.Changed)
		})
	}
}

func TestHandoverWaitsForANodeOnlyWhileTheOldPodIsReady(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct {
		waited              time.Duration
		oldReady, scheduled bool
		evicts              bool
	}{
		"not ready, no node yet":      {waited: 14 * time.Second},
		"not ready, no node":          {waited: 15 * time.Second, evicts: true},
		"not ready, a node":           {waited: 59 * time.Second, scheduled: true},
		"not ready, a node, a minute": {waited: time.Minute, scheduled: true, evicts: true},
		"ready again, no node":        {waited: 59 * time.Second, oldReady: true},
	} {
		t.Run(name, func(t *testing.T) {
			handover := &Handover{At: metav1.NewTime(now.Add(-c.waited))}
			restart := &Restart{StartedAt: handover.At, Pods: []APIServerPod{{Name: "old", UID: "1", Handover: handover}}}
			pods := []Pod{{UID: "1", Ready: c.oldReady, Scheduled: true}, {UID: "2", Scheduled: c.scheduled}}
			step := AdvanceRestart(restart, func(string, string) ([]Pod, error) { return pods, nil }, now)
			require.Equal(t, c.evicts, step.Next != "")
		})
	}
}

// A failed read does not mean that the Pod is gone.
func TestUnreadablePodIsNotTreatedAsEvicted(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	list := &Restart{
		StartedAt: metav1.NewTime(now), Pods: []APIServerPod{{Namespace: "n", ControlPlane: "a", Name: "p", UID: "1"}},
	}
	s := AdvanceRestart(list, func(string, string) ([]Pod, error) { return nil, errors.New("no answer") }, now)
	require.False(t, s.Changed)
	require.Empty(t, s.Next)
	require.Contains(t, s.Waiting, "cannot read Pod n/p: no answer")
}
