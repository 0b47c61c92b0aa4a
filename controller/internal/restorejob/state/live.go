package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/seen"
)

// LiveFacts are those of a restore into the running etcd.
type LiveFacts struct {
	// Loaded tells that the snapshot is at hand and compared, so that writing can begin at any moment, and Writing that it has begun.
	Loaded, Writing bool
	// Planes are the control planes whose keys are restored, as far as they are there.
	Planes []seen.Plane
}

// AnyPlane tells that one of the control planes is so.
func AnyPlane(is func(seen.Plane) bool) func(Seen) bool {
	return func(s Seen) bool { return slices.ContainsFunc(s.Live.Planes, is) }
}

// WritingBack tells that a restore into the running etcd has begun to write. From there on it goes on to its end: half a state is worse than either.
func WritingBack(s Seen) bool { return s.Record != nil && !Decided(s) && s.Record.WriteIntended }

// HalfRestored tells that the restore ends after its first write and before its last. Its control planes sleep on, as their controllers would delete the disks of
// claims that are not back yet. Whichever restore writes all keys wakes them.
func (s Seen) HalfRestored() bool {
	return Decided(s) && s.Record.WriteIntended && s.Record.Written == nil
}

// Asleep tells that no control plane has an API server left, and that nobody starts one.
func (s Seen) Asleep() bool {
	return !AnyPlane(func(p seen.Plane) bool { return !p.Asleep() })(s)
}

// WakeTime is how long API servers that start again are waited for before the restore ends without them; and how long those that are to stop.
const WakeTime = 5 * time.Minute

// Restless tells that API servers do not stop, as on a node that does not answer. Nothing is written yet, and their control planes must not stay away for that.
func (s Seen) Restless() bool {
	since := s.Record.SleepAt
	if s.Awake.After(since) { // nobody was there to put them to sleep
		since = s.Awake
	}
	return !s.Record.WriteIntended && !s.Asleep() && !s.Now.Before(since.Add(WakeTime))
}

// Dozes tells that a control plane was woken, and that none of its API servers serves yet.
func (s Seen) Dozes() bool {
	return s.slept() && AnyPlane(seen.Plane.Dozes)(s) && s.Now.Before(s.Record.DecidedAt.Add(WakeTime))
}

// Stirs tells that all control planes may start their API servers again, and that it is not noted yet how long they were kept from that.
func (s Seen) Stirs() bool { return s.slept() && !s.Record.AsleepAt.IsZero() && s.Record.Kept == 0 }

// Woke tells that all control planes serve again after their keys were written, and that it is not noted yet how long that took.
func (s Seen) Woke() bool {
	return s.slept() && AnyPlane(func(p seen.Plane) bool { return p.Ready > 0 })(s) && !AnyPlane(seen.Plane.Dozes)(s)
}

// slept tells that control planes slept while their keys were written, and that it is not noted yet for how long.
func (s Seen) slept() bool {
	return s.Record.WriteIntended && s.Record.Pauses() && s.Record.SleptSeconds == 0
}

// sleptNote says how long they were away.
func (s Seen) sleptNote() string {
	if s.Record.SleptSeconds == 0 {
		return ""
	}
	kept := ""
	if s.Record.Kept > 0 {
		kept = fmt.Sprintf(", of which all but %.1fs was their own stop and start", s.Record.Kept.Seconds())
	}
	return fmt.Sprintf("; the API servers of %s were back after %ds%s", s.Record.Subject(), s.Record.SleptSeconds, kept)
}

// SeeksSleepers tells that a restore which has made the etcd anew is at its first step after the success, or at the last before it restarts API servers. Each look lists
// all control planes of the platform, and the second is for a first one that has failed.
func (s Seen) SeeksSleepers() bool {
	fenced := s.Lock.Mine && s.Lock.Fence
	return s.Forgets() || !fenced && !s.Consumers.Listed
}
