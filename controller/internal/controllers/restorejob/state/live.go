package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen"
)

// LiveFacts are those of a restore into the running etcd.
type LiveFacts struct {
	// Loaded tells that the snapshot is at hand and compared, so that writing can begin at any moment, and Writing that it has begun.
	Loaded, Writing bool
	// Planes are the control planes whose keys are restored, as far as they are there.
	Planes []seen.Plane
	// Trouble is the error of etcd that is being retried.
	Trouble string
	// FinalSafety reports that the safety snapshot of the stopped control planes is planned or taken.
	FinalSafety bool
	// ScaledBy is a field manager that has set the replicas of a control plane back.
	ScaledBy string
	// HalfInBackup names the control planes that are half restored in the Backup.
	HalfInBackup []string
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

// LeavesHalfRestored reports that the restore ends with only some of a control plane's keys in etcd: the write is unfinished, or the
// Backup has only some.
func (s Seen) LeavesHalfRestored(p seen.Plane) bool {
	if !Decided(s) {
		return false
	}
	restored := s.Record.Written != nil || (s.Record.DeleteIntended && s.Record.Outcome.Reason != backupsv1alpha1.ReasonRolledBack)
	return s.HalfRestored() || (restored && slices.Contains(s.Live.HalfInBackup, p.Name))
}

// Asleep reports that no control plane has an API server left, and that none can start.
func (s Seen) Asleep() bool {
	return !AnyPlane(func(p seen.Plane) bool { return !p.Stopped() })(s)
}

const (
	// WakeTime is how long API servers may take to stop, and how long they are waited for after scaling up.
	WakeTime = 5 * time.Minute
	// MaxDowntime is how long control planes may be scaled down before the first write.
	MaxDowntime = 10 * time.Minute
)

// Restless reports that API servers have not stopped in time, and that no key is written yet.
func (s Seen) Restless() bool { return s.scaledDownFor(WakeTime) && !s.Asleep() }

// DowntimeExceeded reports that control planes have waited too long for the first write.
func (s Seen) DowntimeExceeded() bool { return s.scaledDownFor(MaxDowntime) }

func (s Seen) scaledDownFor(d time.Duration) bool {
	since := s.Record.SleepAt
	if s.Awake.After(since) { // no controller was running
		since = s.Awake
	}
	return s.Record.SleepIntended && !s.Record.WriteIntended && !s.Now.Before(since.Add(d))
}

// Dozes reports that a control plane was scaled up, and that none of its API servers is ready yet. An aborted job does not wait for that.
func (s Seen) Dozes() bool {
	aborted := s.Job.Deleting && !s.Record.WriteIntended
	return s.slept() && !aborted && AnyPlane(seen.Plane.Dozes)(s) && s.Now.Before(s.Record.DecidedAt.Add(WakeTime))
}

// Stirs tells that all control planes may start their API servers again, and that it is not noted yet how long they were kept from that.
func (s Seen) Stirs() bool { return s.slept() && !s.Record.AsleepAt.IsZero() && s.Record.Kept == 0 }

// Woke reports that all control planes serve again, and that their downtime is not recorded yet.
func (s Seen) Woke() bool {
	return s.slept() && AnyPlane(func(p seen.Plane) bool { return p.Ready > 0 })(s) && !AnyPlane(seen.Plane.Dozes)(s)
}

// slept reports that control planes were scaled down and are to come back, and that their downtime is not recorded yet.
func (s Seen) slept() bool {
	return s.Record.SleepIntended && s.Record.SleptSeconds == 0 && !s.HalfRestored()
}

// sleptNote ends the final message with what the restore did to control planes, whether it succeeded or not.
func (s Seen) sleptNote() string {
	var half []string
	for _, p := range s.Live.Planes {
		if s.LeavesHalfRestored(p) && !s.HalfRestored() {
			half = append(half, p.Name)
		}
	}
	note := s.downtimeNote() + s.ConflictNote()
	if len(half) > 0 {
		note += fmt.Sprintf(". Half restored in the Backup, and therefore left scaled to zero: %s. Restore a complete Backup with "+
			"spec.options.controlPlane to scale each back up", strings.Join(half, ", "))
	}
	return note
}

func (s Seen) downtimeNote() string {
	r := s.Record
	switch {
	case r.SleptSeconds > 0 && r.Written == nil:
		return fmt.Sprintf("; %s was scaled to zero and back up, with a downtime of up to %ds", r.Subject(), r.SleptSeconds)
	case r.SleptSeconds > 0 && r.Kept > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds, of which all but %.1fs was their own stop and start",
			r.Subject(), r.SleptSeconds, r.Kept.Seconds())
	case r.SleptSeconds > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds", r.Subject(), r.SleptSeconds)
	case r.SleepIntended && (s.HalfRestored() || AnyPlane(seen.Plane.Dozes)(s)):
		return fmt.Sprintf("; downtime of %s: %ds when the job ended, and no API server was ready yet",
			r.Subject(), int64(s.Now.Sub(r.SleepAt).Seconds()))
	}
	return ""
}

// ConflictNote names the field manager that has set the replicas of a control plane back.
func (s Seen) ConflictNote() string {
	if s.Live.ScaledBy == "" {
		return ""
	}
	return fmt.Sprintf("; field manager %q set spec.controlPlane.deployment.replicas back during the restore", s.Live.ScaledBy)
}

// SeeksSleepers tells that a restore which has made the etcd anew is at its first step after the success, or at the last before it restarts API servers. Each look lists
// all control planes of the platform, and the second is for a first one that has failed.
func (s Seen) SeeksSleepers() bool {
	fenced := s.Lock.Mine && s.Lock.Fence
	return s.Forgets() || !fenced && !s.Consumers.Listed
}
