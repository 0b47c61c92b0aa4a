package restorejob

import (
	"math/rand/v2"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// shaken changes a few facts at random.
func shaken(rng *rand.Rand, s state.Observed) state.Observed {
	if s.Checkpoint != nil {
		rec := *s.Checkpoint
		s.Checkpoint = &rec
		choose(rng, &rec.StagedKey, "", "p/x.prepared-1.db")
		flip(rng, &rec.ZeroReplicas, &rec.DryRun, &rec.SkipAPIServerRestart, &rec.DeleteIntended, &rec.SuspendIntended, &rec.WasSuspended, &rec.HasRelease, &rec.FromLive)
		if rng.IntN(8) == 0 {
			rec.RollbackAt = now.Add(-time.Second)
		}
	}
	if s.Cluster != nil {
		c := *s.Cluster
		s.Cluster = &c
		flip(rng, &c.CreatedByJob, &c.Failed, &c.FieldsOwned, &c.Deleting, &c.Captured, &c.DeadlineRaised, &c.Reconciled)
		choose(rng, &c.UID, "old", "new")
		choose(rng, &c.ClusterID, "", "a1", "b2")
		c.Failed = c.Failed && !c.CreatedByJob && s.RollingBack()
		choose(rng, &c.SourceKey, "", "p/x.prepared-1.db", "p/s.prepared-1.db")
		choose(rng, &c.BootstrapFailed, "", "late")
	}
	if s.Release != nil {
		r := *s.Release
		s.Release = &r
		refusedLate(rng, &r)
		flip(rng, &r.Suspended, &r.Finalizer, &r.SuspendedByJob, &r.Deleting, &r.Busy)
	}
	shakePlane(rng, &s)
	flip(rng, &s.Job.Deleting, &s.Job.Reconciling, &s.Job.Finalizer, &s.Job.CozystackFinalizer, &s.Job.Serving, &s.Namespace.Terminating)
	choose(rng, (*string)(&s.Job.Phase), string(s.Job.Phase), string(badPhase))
	if rng.IntN(8) == 0 {
		s.Refusal = &observed.Problem{Reason: "x", Message: "y"}
	}
	flip(rng, &s.Working, &s.Reported, &s.APIServers.Listed, &s.APIServers.Changed, &s.APIServers.Reported)
	choose(rng, &s.APIServers.Next, "", "a/b")
	flip(rng, &s.Lock.Mine, &s.Lock.Fence, &s.Lock.FenceMine, &s.Lock.Fenced)
	choose(rng, &s.Lock.Ahead, "", "somebody")
	flip(rng, &s.Working, &s.Safety.Off, &s.Safety.Decided, &s.Safety.Exists, &s.Safety.Complete, &s.Safety.Stored, &s.Safety.Verified, &s.Safety.Staged)
	choose(rng, &s.Safety.Key, "", "p/s.prepared-1.db")
	choose(rng, &s.Safety.Problem, "", "it failed")
	if rng.IntN(8) == 0 {
		s.Volumes.Pending = []string{"pv-1"}
	}
	flip(rng, &s.Volumes.Wanted, &s.Volumes.Intended, &s.Job.RollbackShown, &s.Gates.Verified, &s.Gates.Staged, &s.Gates.SafetyCopied, &s.Gates.Fenced)
	if rng.IntN(8) == 0 {
		s.Now = now.Add(3 * time.Hour)
	}
	if rng.IntN(8) == 0 {
		s.Cluster = nil
	}
	if rng.IntN(8) == 0 {
		s.ActiveSince = s.Now
	}
	return s
}

func flip(rng *rand.Rand, facts ...*bool) {
	for _, f := range facts {
		if rng.IntN(6) == 0 {
			*f = !*f
		}
	}
}

func choose(rng *rand.Rand, fact *string, values ...string) {
	if rng.IntN(6) == 0 {
		*fact = values[rng.IntN(len(values))]
	}
}
