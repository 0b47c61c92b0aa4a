package state

import (
	"fmt"
)

// Held tells that the HelmRelease is as this job needs it: suspended, by us unless somebody else did so before, and with our finalizer.
func (s Observed) Held() bool {
	return s.Release.Suspended && s.Release.Finalizer && (s.Release.Marked || s.Checkpoint.WasSuspended)
}

// ReleaseGoing tells that the release, and with it the application, is being deleted or gone.
func (s Observed) ReleaseGoing() bool {
	if s.Release == nil {
		return s.Checkpoint.HasRelease
	}
	return s.Release.Deleting
}

// MayResume tells that the release can go back to work. Without a latched cluster it would bring up an empty one, at once or as soon as the one that somebody
// deletes is gone; a release that is being deleted brings up nothing, however the restore ended.
func (s Observed) MayResume() bool {
	return s.Release.Deleting || s.Namespace.Terminating || (s.Checkpoint.Outcome.Resume && s.Latched())
}

// Uninstalls tells that Flux has still to uninstall a release that is being deleted. It lets go of a suspended one at once, without an uninstall, and makes up
// for that when it is resumed, but only while our finalizer keeps the object. An administrator's suspension stays, and with it what is installed.
func (s Observed) Uninstalls() bool {
	if !Decided(s) || s.Release == nil || !s.Release.Deleting || !s.Release.Finalizer || s.Release.Helm == "" || !s.MayResume() {
		return false
	}
	return s.Release.Marked || !s.Release.Suspended
}

// Stays says what is not put back although the outcome would have it: nobody expects that of a restore that deleted nothing, or succeeded.
func (s Observed) Stays() string {
	note := ""
	if s.Checkpoint.Outcome.Resume && s.Release != nil && s.Release.Suspended && !s.MayResume() {
		note = SuspendedNote(s) + ": create a new RestoreJob"
	}
	if s.Checkpoint.Left != "" {
		note += ". " + s.Checkpoint.Left
	}
	return s.sleptNote() + note + s.fenceNote()
}

// SuspendedNote speaks of the end of the restore: what a person does later must not make it wrong.
func SuspendedNote(s Observed) string {
	if s.Release == nil {
		return ""
	}
	return fmt.Sprintf("; HelmRelease %q was left suspended, as it would have brought up an empty cluster", s.Release.Name)
}

// LastPlace tells that the captured cluster is neither there nor on purpose on its way out with its application, so that its spec is in the record only.
func (s Observed) LastPlace() bool {
	return s.Checkpoint.FromLive && !s.Checkpoint.DryRun && !s.Latched() && !s.Namespace.Terminating && !s.ReleaseGoing()
}
