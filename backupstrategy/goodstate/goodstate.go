// Package goodstate decides which stored state of an etcd is the newest good one. All code that picks a state for a
// user, or deletes states, calls Choose, so that retention keeps what a recovery needs.
//
// A state is a snapshot, with the control planes whose data it holds. It is good for a control plane if it has no Flaw
// and holds all of that control plane's data.
package goodstate

import (
	"cmp"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Grace is how long the deletion of a control plane counts as a possible accident. The etcd must serve other control
// planes for that long before the deletion counts as intended.
const Grace = 7 * 24 * time.Hour

// Flaw is why an intact snapshot is not a good state. Its values are stored in mirrors.
type Flaw string

// Values of Flaw.
const (
	// Safety marks a safety snapshot. It holds the data that a user decided to replace with a restore.
	Safety Flaw = "safety"
	// HalfRestored marks a state in which every control plane is half restored: a restore had written some of its keys,
	// but not all. A state that also has a complete control plane has no flaw.
	HalfRestored Flaw = "half-restored"
)

// Describe completes the sentence "it is …".
func (f Flaw) Describe() string {
	if f == Safety {
		return "the safety snapshot of a restore"
	}
	return "half restored"
}

// State describes one snapshot.
type State struct {
	// Name identifies the snapshot to the caller.
	Name string
	Time time.Time
	Flaw Flaw
	// ControlPlanes maps namespace/name to the UID of each control plane in the snapshot. It is nil if the control
	// planes were not recorded.
	ControlPlanes map[string]string
	// HalfRestored lists, in sorted order, the keys of ControlPlanes that are half restored in this state.
	HalfRestored []string
	// NotWhole lists, in sorted order, the other keys of ControlPlanes that have no whole control plane in this state.
	NotWhole []string
	// ClusterUID is the UID of the EtcdCluster that the snapshot was taken of. It may be empty. New does not set it.
	ClusterUID string

	// Restored means that Time is that of a restore of the snapshot. Only AsRestored sets it.
	Restored bool

	restores backupstrategy.Restores
	// listed has the manifest's entries for the control planes.
	listed backupstrategy.ControlPlanes
}

// New describes a snapshot from the fields of its manifest.
func New(name string, at time.Time, safetyFor string, controlPlanes backupstrategy.ControlPlanes) State {
	s := State{Name: name, Time: at, listed: controlPlanes}
	if controlPlanes != nil {
		s.ControlPlanes = make(map[string]string, len(controlPlanes))
	}

	for _, p := range controlPlanes {
		if p.Deleting {
			continue
		}
		controlPlane := p.QualifiedName()
		s.ControlPlanes[controlPlane] = p.UID
		if p.HalfRestored {
			s.HalfRestored = append(s.HalfRestored, controlPlane)
		} else if p.NotWhole {
			s.NotWhole = append(s.NotWhole, controlPlane)
		}
	}

	slices.Sort(s.HalfRestored)
	slices.Sort(s.NotWhole)
	switch {
	case safetyFor != "":
		s.Flaw = Safety
	case s.OnlyHalfRestored():
		s.Flaw = HalfRestored
	}
	return s
}

// OnlyHalfRestored reports whether the state has control planes, and all of them are half restored.
func (s State) OnlyHalfRestored() bool {
	return len(s.HalfRestored) > 0 && len(s.HalfRestored) == len(s.ControlPlanes)
}

// hasComplete reports whether the state holds all the data of a control plane.
func (s State) hasComplete(controlPlane string) bool {
	_, listed := s.ControlPlanes[controlPlane]
	return listed && !slices.Contains(s.Incomplete(), controlPlane)
}

// Incomplete returns the keys of ControlPlanes that are half restored or not whole in this state.
func (s State) Incomplete() []string { return slices.Concat(s.HalfRestored, s.NotWhole) }

// OfBackup describes a Backup, under its name.
func OfBackup(b *backupsv1alpha1.Backup) State {
	state := New(b.Name, b.Spec.TakenAt.Time, backupstrategy.SafetyFor(b), backupstrategy.ControlPlanesIn(b))
	state.restores = backupstrategy.RestoresOf(b)
	state.ClusterUID = b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]
	if backupstrategy.KindOf(b).OfOneControlPlane() {
		state.Flaw = Safety // even if a user has removed the name of its RestoreJob
	}
	return state
}

// Loss is a deleted control plane: an earlier state has its data, and the newest state does not. Kamaji deletes the
// data together with the control plane.
type Loss struct {
	ControlPlane string
	// Last is the newest good state of that control plane.
	Last State
	// Recreated means that the newest state has another control plane of the same name.
	Recreated bool
	// Recovered means that a later control plane continued the data of this one, as after a disaster recovery. Users
	// need no warning then. Retention still keeps Last, because this is inferred from the snapshots' descriptions.
	Recovered bool
}

// Choice is the result of Choose.
type Choice struct {
	// Newest is the newest state without a flaw, or nil. It is good for all control planes but the lost and the
	// half-restored ones.
	Newest *State
	// PassedOver are the flawed states that are newer than Newest, newest first.
	PassedOver []State
	// Lost are the control planes whose deletion may be an accident, the most recent first.
	Lost []Loss
	// HalfRestored are the control planes that are half restored or not whole in the newest state, and complete in an
	// earlier one.
	HalfRestored []Fallback
	// Settled is the time of the newest state beyond the Grace, or zero if there is none. A control plane that was last
	// seen at or before this time counts as deleted on purpose.
	Settled time.Time

	// unjudged is the Choice for which each control plane counts as whole. It is nil if they all are.
	unjudged *Choice
}

// Choose finds the good states among the intact states of one lineage. The states may be in any order.
//
// A deleted control plane counts as lost until its deletion counts as intended. That takes at least two later states
// that have other control planes. The newest of them must also be more than Grace newer than the last state with the
// deleted control plane, complete or half restored. So the last control planes of an etcd stay lost, however many
// snapshots of the emptied etcd follow.
func Choose(states []State) Choice {
	c := choose(states)
	if slices.ContainsFunc(states, func(s State) bool { return len(s.NotWhole) > 0 }) {
		unjudged := slices.Clone(states)
		for i := range unjudged {
			unjudged[i].NotWhole = nil
		}
		c.unjudged = new(choose(unjudged))
	}
	return c
}

func choose(states []State) Choice {
	states = slices.SortedFunc(slices.Values(states), newestFirst)
	c := Choice{HalfRestored: fallbacks(states)}

	// current has the control planes of the newest flawless state that records them.
	var current map[string]string
	// servingTimes has the times of the flawless states so far that have control planes, newest first.
	var servingTimes []time.Time
	// unfinished has the control planes that were deleted while half restored, and are not complete in any state so
	// far.
	unfinished := map[string]bool{}

	for i, s := range states {
		deletionsIntended := len(servingTimes) >= 2 && servingTimes[0].Sub(s.Time) > Grace
		if deletionsIntended {
			c.Settled = s.Time
			c.addUnfinishedLosses(states[i:], unfinished, current)
			return c
		}

		c.trackUnfinished(unfinished, s, current)
		if s.Flaw != "" {
			if c.Newest == nil {
				c.PassedOver = append(c.PassedOver, s)
			}
			continue
		}

		if c.Newest == nil {
			c.Newest = &s
		}
		if current == nil {
			current = s.ControlPlanes
		}
		c.addLosses(s, states[:i], current)
		if len(s.ControlPlanes) > 0 {
			servingTimes = append(servingTimes, s.Time)
		}
	}
	return c
}

func newestFirst(a, b State) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.Name, a.Name)) }

// addLosses adds the control planes that are complete in a state and no longer exist, sorted by name. It skips those
// that a newer state has already added. newer has all states after s, newest first.
func (c *Choice) addLosses(s State, newer []State, current map[string]string) {
	firstAdded := len(c.Lost)
	for name, uid := range s.ControlPlanes {
		if !s.hasComplete(name) {
			continue
		}
		_, recreated := current[name]
		if !stillExists(name, uid, current) && !c.isLost(name, uid) {
			c.Lost = append(c.Lost, Loss{
				ControlPlane: name,
				Last:         s,
				Recreated:    recreated,
				Recovered:    wasRecovered(name, s, newer),
			})
		}
	}

	slices.SortFunc(c.Lost[firstAdded:], func(a, b Loss) int { return cmp.Compare(a.ControlPlane, b.ControlPlane) })
}

// isLost reports whether Lost has a control plane already.
func (c *Choice) isLost(name, uid string) bool {
	for _, loss := range c.Lost {
		if loss.ControlPlane == name && loss.Last.ControlPlanes[name] == uid {
			return true
		}
	}
	return false
}

// stillExists reports whether a control plane is among the current ones.
func stillExists(name, uid string, current map[string]string) bool {
	currentUID, exists := current[name]
	if !exists {
		return false
	}

	// A stored state may lack the UID. The name alone must do then.
	uidUnknown := currentUID == "" || uid == ""
	return uidUnknown || currentUID == uid
}

// Needs reports whether retention must keep a state. It must keep the newest good state of the etcd, of each lost
// control plane, and of each incomplete control plane. That a state is not whole never lets it go earlier.
func (c Choice) Needs(name string) bool {
	if c.unjudged != nil && c.unjudged.Needs(name) {
		return true
	}
	isNewest := c.Newest != nil && c.Newest.Name == name
	return isNewest || c.LostIn(name) != "" || c.FallbackIn(name) != ""
}

// LostIn takes the name of a state. It returns a lost control plane for which this is the newest good state, or "" if
// there is none.
func (c Choice) LostIn(name string) string {
	for _, l := range c.Lost {
		if l.Last.Name == name {
			return l.ControlPlane
		}
	}
	return ""
}
