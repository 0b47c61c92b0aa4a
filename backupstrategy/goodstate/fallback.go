package goodstate

import (
	"maps"
	"slices"
)

// Fallback is what an incomplete control plane can go back to. The etcd's newest state has only some of the control
// plane's keys. Last is the newest good state that has all of them.
type Fallback struct {
	ControlPlane string
	Last         State
	// NotWhole means that the cause is no unfinished restore.
	NotWhole bool
}

// fallbacks finds the newest good state of each control plane that is incomplete in the newest state. The states
// must be sorted newest first. A fallback has no time limit, because the control plane still exists and may need it.
// The UID is ignored, since a recreated control plane is restored from the data of its predecessor.
func fallbacks(states []State) []Fallback {
	flawless := slices.DeleteFunc(slices.Clone(states), func(s State) bool { return s.Flaw != "" })
	newest := slices.IndexFunc(flawless, func(s State) bool { return s.ControlPlanes != nil })
	if newest < 0 {
		return nil
	}

	var found []Fallback
	for _, controlPlane := range flawless[newest].Incomplete() {
		last := slices.IndexFunc(flawless, func(s State) bool { return s.hasComplete(controlPlane) })
		if last < 0 {
			// A state that does not record its control planes may still hold this one.
			last = slices.IndexFunc(flawless, func(s State) bool { return s.ControlPlanes == nil })
		}
		if last >= 0 {
			notWhole := slices.Contains(flawless[newest].NotWhole, controlPlane)
			found = append(found, Fallback{ControlPlane: controlPlane, Last: flawless[last], NotWhole: notWhole})
		}
	}
	return found
}

// FallbackIn takes the name of a state. It returns an incomplete control plane that falls back on this state, or ""
// if there is none.
func (c Choice) FallbackIn(name string) string {
	for _, f := range c.HalfRestored {
		if f.Last.Name == name {
			return f.ControlPlane
		}
	}
	return ""
}

// trackUnfinished collects the control planes that were deleted while incomplete. Choose calls it for each state,
// newest first. A control plane enters unfinished at a state that has it incomplete. It leaves at the next older
// good state that holds all of its data.
func (c *Choice) trackUnfinished(unfinished map[string]bool, s State, current map[string]string) {
	if current == nil {
		return
	}

	for _, name := range s.Incomplete() {
		uid := s.ControlPlanes[name]
		if !stillExists(name, uid, current) && !c.isLost(name, uid) {
			unfinished[name] = true
		}
	}
	if s.Flaw == "" {
		maps.DeleteFunc(unfinished, func(name string, _ bool) bool { return s.hasComplete(name) })
	}
}

// addUnfinishedLosses adds the control planes in unfinished to Lost. They were deleted recently, but had been half
// restored for longer. So their last complete data is in the states that are older than the Grace. A user may delete
// such a control plane to start its restore over, so its fallback must last through the Grace.
func (c *Choice) addUnfinishedLosses(older []State, unfinished map[string]bool, current map[string]string) {
	for _, s := range older {
		if s.Flaw != "" {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(unfinished)) {
			if !s.hasComplete(name) {
				continue
			}
			delete(unfinished, name)
			_, recreated := current[name]
			c.Lost = append(c.Lost, Loss{ControlPlane: name, Last: s, Recreated: recreated})
		}
	}
}
