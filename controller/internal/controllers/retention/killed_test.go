package retention

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// If a controller is killed after any write, the next one marks the same Backups.
func TestKilledAfterEachWrite(t *testing.T) {
	writes := 0
	for dead := true; dead; {
		writes++
		s := newFixture(t, map[string]string{"retention.maxCount": "2"})
		s.backups(5)
		s.converge()
		s.now = s.now.Add(retentionpolicy.NoticePeriod)
		victim := s.reconciler()
		victim.Client = faults.Mortal(platform.Env(t).Client, writes)
		var err error
		for i := 0; i < 10 && err == nil; i++ {
			_, err = victim.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
		}
		if dead = errors.Is(err, faults.ErrDead); !dead {
			require.NoError(t, err)
		}
		require.Equal(t, []string{"b2", "b3", "b4"}, s.converge(), "killed after write %d", writes)
	}
	require.Greater(t, writes, 3, "each mark is a separate write")
}

// Wherever a controller is killed, the end of a pin starts the notice period again, and a new pin does not.
func TestKilledAfterEachWriteOfTheExceptions(t *testing.T) {
	const pin = `{"metadata":{"annotations":{"cozy-etcd.io/remove":"false"}}}`
	for unpins, want := range map[bool][]string{false: {"b1"}, true: nil} {
		for writes := 1; writes <= 3; writes++ {
			s := newFixture(t, keepOne)
			s.backups(5)
			s.patch(s.get("b4"), pin)
			s.converge()

			s.patch(s.get("b3"), pin)
			if unpins {
				s.patch(s.get("b4"), `{"metadata":{"annotations":null}}`)
			}
			s.now = s.now.Add(retentionpolicy.NoticePeriod - time.Minute)
			victim := s.reconciler()
			victim.Client = faults.Mortal(platform.Env(t).Client, writes)
			for range writes {
				_, _ = victim.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
			}

			s.patch(s.get("b2"), pin)
			s.now = s.now.Add(time.Minute)
			require.ElementsMatch(t, want, s.converge(), "killed after write %d", writes)
		}
	}
}
