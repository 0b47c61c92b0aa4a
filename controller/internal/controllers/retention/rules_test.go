package retention

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// inEffect has a policy that is in effect, and two expired Backups.
func inEffect(edits ...func(*Observed)) Observed {
	s := Observed{
		Now:           now,
		Supported:     true,
		Policy:        "maxCount=1",
		EffectiveFrom: now.Add(-time.Hour),
		Expired:       []string{"a", "b"},
		Unmarked:      2,
	}
	s.Reported = s.message()
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func TestDecide(t *testing.T) {
	tabletest.Page(t, Table)
	nothingExpired := func(s *Observed) {
		s.Expired = nil
		s.Unmarked = 0
	}
	for _, c := range []struct {
		name         string
		observed     Observed
		rule         string
		verb         statemachine.Verb
		effect       Effect
		requeueAfter time.Duration
	}{
		{
			name:     "the Plan is being deleted",
			observed: inEffect(func(s *Observed) { s.Deleting = true }),
			rule:     "Deleting",
			verb:     statemachine.Idle,
			effect:   Keep,
		},
		{
			name:     "a Plan for another kind of application",
			observed: inEffect(func(s *Observed) { s.Supported = false }),
			rule:     "OtherKind",
			verb:     statemachine.Idle,
			effect:   Keep,
		},
		{
			name: "stale marks are removed even if the policy is invalid",
			observed: inEffect(func(s *Observed) {
				s.StaleMarks = 1
				s.Invalid = "x"
			}),
			rule:         "Unmark",
			verb:         statemachine.Do,
			effect:       Keep,
			requeueAfter: statemachine.Immediately,
		},
		{
			name: "the policy is invalid",
			observed: inEffect(func(s *Observed) {
				s.Invalid = "x"
				s.Policy = ""
			}),
			rule:   "Invalid",
			verb:   statemachine.Fail,
			effect: Pending,
		},
		{
			name:     "the policy was removed",
			observed: inEffect(func(s *Observed) { s.Policy = "" }),
			rule:     "Off",
			verb:     statemachine.Succeed,
			effect:   Drop,
		},
		{
			name: "there is no policy",
			observed: inEffect(func(s *Observed) {
				s.Policy = ""
				s.Reported = ""
			}),
			rule:   "NoPolicy",
			verb:   statemachine.Idle,
			effect: Keep,
		},
		{
			name:         "the cluster is gone",
			observed:     inEffect(func(s *Observed) { s.ClusterGone = true }),
			rule:         "ApplicationGone",
			verb:         statemachine.Wait,
			effect:       Pending,
			requeueAfter: resync,
		},
		{
			name:         "a dry run",
			observed:     inEffect(func(s *Observed) { s.DryRun = true }),
			rule:         "DryRun",
			verb:         statemachine.Wait,
			effect:       Pending,
			requeueAfter: resync,
		},
		{
			name:         "the annotation lacks the fingerprints",
			observed:     inEffect(func(s *Observed) { s.FingerprintsUnsaved = true }),
			rule:         "SaveFingerprints",
			verb:         statemachine.Do,
			effect:       Keep,
			requeueAfter: statemachine.Immediately,
		},
		{
			name:         "the notice period has not ended",
			observed:     inEffect(func(s *Observed) { s.EffectiveFrom = now.Add(time.Minute) }),
			rule:         "Announce",
			verb:         statemachine.Wait,
			effect:       Pending,
			requeueAfter: time.Minute,
		},
		{
			name:         "the status does not name the expired Backups yet",
			observed:     inEffect(func(s *Observed) { s.Reported = "something else" }),
			rule:         "Report",
			verb:         statemachine.Persist,
			effect:       InEffect,
			requeueAfter: statemachine.Immediately,
		},
		{
			name:         "expired Backups are not marked yet",
			observed:     inEffect(),
			rule:         "Mark",
			verb:         statemachine.Do,
			effect:       InEffect,
			requeueAfter: statemachine.Immediately,
		},
		{
			name: "EtcdSnapshots are left to delete",
			observed: inEffect(func(s *Observed) {
				s.Unmarked = 0
				s.Snapshots = 1
			}),
			rule:         "DeleteSnapshots",
			verb:         statemachine.Do,
			effect:       Keep,
			requeueAfter: statemachine.Immediately,
		},
		{
			name:         "all expired Backups are marked",
			observed:     inEffect(func(s *Observed) { s.Unmarked = 0 }),
			rule:         "Removing",
			verb:         statemachine.Wait,
			effect:       InEffect,
			requeueAfter: resync,
		},
		{
			name:         "nothing has expired",
			observed:     inEffect(nothingExpired, func(s *Observed) { s.NextExpiry = now.Add(time.Hour) }),
			rule:         "Idle",
			verb:         statemachine.Succeed,
			effect:       InEffect,
			requeueAfter: time.Hour,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := Table.Decide(c.observed)
			require.Equal(t, c.rule, d.Rule)
			require.Equal(t, c.verb, d.Verb)
			require.Equal(t, c.effect, d.Detail)
			require.Equal(t, c.requeueAfter, d.RequeueAfter)
		})
	}
}

func TestMessageFitsIntoACondition(t *testing.T) {
	s := inEffect()
	for i := range 100 {
		s.Expired = append(s.Expired, fmt.Sprint("backup-", i))
	}
	require.Contains(t, s.message(), "102 Backups to delete: a, b, backup-0, ")
	require.Contains(t, s.message(), " and 82 more")
	for i := range s.Expired {
		s.Expired[i] = strings.Repeat("x", 253)
	}
	require.Less(t, len(s.message()), status.MaxMessage, "a condition must hold all of it")
}
