package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// LiveFacts are those of a restore into the running etcd.
type LiveFacts struct {
	// Loaded tells that the snapshot is at hand and compared, so that writing can begin at any moment, and Writing that it has begun.
	Loaded, Writing bool
	// Planes are the control planes whose keys are restored, as far as they are there.
	Planes []observed.ControlPlane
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
func AnyPlane(is func(observed.ControlPlane) bool) func(Observed) bool {
	return func(s Observed) bool { return slices.ContainsFunc(s.Live.Planes, is) }
}

// WritingBack tells that a restore into the running etcd has begun to write. From there on it goes on to its end: half a state is worse than either.
func WritingBack(s Observed) bool {
	return s.Checkpoint != nil && !Decided(s) && s.Checkpoint.WriteIntended
}

// HalfRestored tells that the restore ends after its first write and before its last. Its control planes sleep on, as their controllers would delete the disks of
// claims that are not back yet. Whichever restore writes all keys wakes them.
func (s Observed) HalfRestored() bool {
	return Decided(s) && s.Checkpoint.WriteIntended && s.Checkpoint.Written == nil
}

// LeavesHalfRestored reports that the restore ends with only some of a control plane's keys in etcd: the write is unfinished, or the
// Backup has only some.
func (s Observed) LeavesHalfRestored(p observed.ControlPlane) bool {
	if !Decided(s) {
		return false
	}
	restored := s.Checkpoint.Written != nil || (s.Checkpoint.DeleteIntended && s.Checkpoint.Outcome.Reason != backupsv1alpha1.ReasonRolledBack)
	return s.HalfRestored() || (restored && slices.Contains(s.Live.HalfInBackup, p.Name))
}

// Asleep reports that no control plane has an API server left, and that none can start.
func (s Observed) Asleep() bool {
	return !AnyPlane(func(p observed.ControlPlane) bool { return !p.Stopped() })(s)
}

const (
	// WakeTime is how long API servers may take to stop, and how long they are waited for after scaling up.
	WakeTime = 5 * time.Minute
	// MaxDowntime is how long control planes may be scaled down before the first write.
	MaxDowntime = 10 * time.Minute
)

// Restless reports that API servers have not stopped in time, and that no key is written yet.
func (s Observed) Restless() bool { return s.scaledDownFor(WakeTime) && !s.Asleep() }

// DowntimeExceeded reports that control planes have waited too long for the first write.
func (s Observed) DowntimeExceeded() bool { return s.scaledDownFor(MaxDowntime) }

func (s Observed) scaledDownFor(d time.Duration) bool {
	since := s.Checkpoint.SleepAt
	if s.Awake.After(since) { // no controller was running
		since = s.Awake
	}
	return s.Checkpoint.SleepIntended && !s.Checkpoint.WriteIntended && !s.Now.Before(since.Add(d))
}

// Dozes reports that a control plane was scaled up, and that none of its API servers is ready yet. An aborted job does not wait for that.
func (s Observed) Dozes() bool {
	aborted := s.Job.Deleting && !s.Checkpoint.WriteIntended
	return s.slept() && !aborted && AnyPlane(observed.ControlPlane.Dozes)(s) && s.Now.Before(s.Checkpoint.DecidedAt.Add(WakeTime))
}

// Stirs tells that all control planes may start their API servers again, and that it is not noted yet how long they were kept from that.
func (s Observed) Stirs() bool {
	return s.slept() && !s.Checkpoint.AsleepAt.IsZero() && s.Checkpoint.Kept == 0
}

// Woke reports that all control planes serve again, and that their downtime is not recorded yet.
func (s Observed) Woke() bool {
	return s.slept() && AnyPlane(func(p observed.ControlPlane) bool { return p.Ready > 0 })(s) && !AnyPlane(observed.ControlPlane.Dozes)(s)
}

// slept reports that control planes were scaled down and are to come back, and that their downtime is not recorded yet.
func (s Observed) slept() bool {
	return s.Checkpoint.SleepIntended && s.Checkpoint.SleptSeconds == 0 && !s.HalfRestored()
}

// sleptNote ends the final message with what the restore did to control planes, whether it succeeded or not.
func (s Observed) sleptNote() string {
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

func (s Observed) downtimeNote() string {
	r := s.Checkpoint
	switch {
	case r.SleptSeconds > 0 && r.Written == nil:
		return fmt.Sprintf("; %s was scaled to zero and back up, with a downtime of up to %ds", r.Subject(), r.SleptSeconds)
	case r.SleptSeconds > 0 && r.Kept > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds, of which all but %.1fs was their own stop and start",
			r.Subject(), r.SleptSeconds, r.Kept.Seconds())
	case r.SleptSeconds > 0:
		return fmt.Sprintf("; the API servers of %s were back after %ds", r.Subject(), r.SleptSeconds)
	case r.SleepIntended && (s.HalfRestored() || AnyPlane(observed.ControlPlane.Dozes)(s)):
		return fmt.Sprintf("; downtime of %s: %ds when the job ended, and no API server was ready yet",
			r.Subject(), int64(s.Now.Sub(r.SleepAt).Seconds()))
	}
	return ""
}

// ConflictNote names the field manager that has set the replicas of a control plane back.
func (s Observed) ConflictNote() string {
	if s.Live.ScaledBy == "" {
		return ""
	}
	return fmt.Sprintf("; field manager %q set spec.controlPlane.deployment.replicas back during the restore", s.Live.ScaledBy)
}

// SeeksSleepers tells that a restore which has made the etcd anew is at its first step after the success, or at the last before it restarts API servers. Each look lists
// all control planes of the platform, and the second is for a first one that has failed.
func (s Observed) SeeksSleepers() bool {
	fenced := s.Lock.Mine && s.Lock.Fence
	return s.Forgets() || !fenced && !s.Consumers.Listed
}
