package report

import (
	"cmp"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func (s *Scope) writeSelection(line linePrinter) {
	switch {
	case s.Selection.AddOnly:
		line("Selection: %s, only where they are missing", s.Selection.Objects())
	case s.Selection.Partial():
		line("Selection: %s", s.Selection.Objects())
	}
}

func (s *Scope) writeNeeds(line linePrinter) {
	if len(s.Needs) == 0 {
		return
	}
	line("Needs from outside the selection:")

	listed := firstItems(s.Needs, maxTextNames)
	for _, need := range listed {
		name := need.Name
		if detail := cmp.Or(need.UID, need.Version, need.TakenBy); detail != "" {
			name += " (" + detail + ")"
		}

		neededBy := need.NeededBy
		if need.Others > 0 {
			neededBy += " and " + text.Count(need.Others, "other")
		}
		line("  %-11s %s %s, for %s", need.State, need.Type, name, neededBy)
	}

	if unlisted := len(s.Needs) - len(listed) + s.UnlistedNeeds; unlisted > 0 {
		line("  %s", text.Count(unlisted, "other"))
	}
}
