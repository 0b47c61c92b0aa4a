package goodstate

import "slices"

// Fallback is the newest good state of a control plane that is half restored in the newest state of its etcd.
type Fallback struct {
	ControlPlane string
	Last         State
}

// fallbacks expects the states newest first. A fallback has no time limit, because the control plane still exists and
// may need it. The UID is ignored, since a recreated control plane is restored from the data of its predecessor.
func fallbacks(states []State) []Fallback {
	flawless := slices.DeleteFunc(slices.Clone(states), func(s State) bool { return s.Flaw != "" })
	newest := slices.IndexFunc(flawless, func(s State) bool { return s.ControlPlanes != nil })
	if newest < 0 {
		return nil
	}
	var found []Fallback
	for _, controlPlane := range flawless[newest].HalfRestored {
		last := slices.IndexFunc(flawless, func(s State) bool { return s.hasComplete(controlPlane) })
		if last < 0 {
			// A state that does not record its control planes may still hold this one.
			last = slices.IndexFunc(flawless, func(s State) bool { return s.ControlPlanes == nil })
		}
		if last >= 0 {
			found = append(found, Fallback{ControlPlane: controlPlane, Last: flawless[last]})
		}
	}
	return found
}

// FallbackIn returns a half-restored control plane whose newest good state has this name, or "".
func (c Choice) FallbackIn(name string) string {
	for _, f := range c.HalfRestored {
		if f.Last.Name == name {
			return f.ControlPlane
		}
	}
	return ""
}
