package checkpoint

import (
	"cmp"
	"encoding/json"
)

// Suggestion is a further restore of the same control plane. It brings back objects that an undelete leaves out.
type Suggestion struct {
	// Purpose is the start of a sentence, such as "To bring back the whole deletion".
	Purpose string `json:"purpose"`
	// Moment is the recovery target. The zero value stands for the Backup that the report names. If the suggestion is
	// itself an undelete, it then searches for its own moment.
	Moment
	Selection Selection `json:"selection"`
	// Afterwards is true if the restore only adds to the undelete, and so cannot run in its place.
	Afterwards bool `json:"afterwards,omitempty"`
}

// Options encodes the suggestion as the spec.options of a RestoreJob, without the control plane.
func (s Suggestion) Options() string {
	options := struct {
		Moment
		Selection
		Undelete string `json:"undelete,omitempty"`
	}{Moment: s.Moment, Selection: s.Selection, Undelete: s.Selection.Undelete.String()}
	encoded, _ := json.Marshal(options) // Strings, a number and a boolean always encode.
	return string(encoded)
}

const (
	purposeWhole    = "To bring back everything that this deletion took"
	purposeLater    = "To undo the later deletion instead, in the namespace that exists now"
	purposeEarlier  = "To bring back the objects that were deleted shortly before"
	purposeReplaced = "To put the deleted objects in place of those that have their names now. " +
		"This also reverts all later changes in the namespace and deletes its newer objects, " +
		"so first set the volumes of new claims to Retain"
	purposeReleases = "To mark the Helm release as deployed again. " +
		"This reverts all objects of that type in its namespace, and deletes the newer ones"
)

// Suggestions returns the restores that complete an undelete, in the order in which to run them. A restore that only
// creates objects comes first, so that users need not overwrite a namespace for objects that are merely missing.
func (cp *Checkpoint) Suggestions() []Suggestion {
	if !cp.Undeletes() || cp.Findings == nil {
		return nil
	}
	// Two sources show what the undelete does not bring back: the search in the change log, and the inspection of the
	// snapshot.
	inLog := cp.Remainder
	inSnapshot := cp.Findings.Remainder
	moment := cmp.Or(inLog.Before, cp.restoredMoment())

	purposeMissing := purposeWhole
	if inLog.OfLaterDeletion {
		// The snapshot has the earlier namespace. Its state must not be offered as a replacement for the current one.
		inSnapshot = Remainder{}
		purposeMissing = purposeLater
	}

	var suggestions []Suggestion
	if inLog.Missing || inSnapshot.Missing {
		suggestions = append(suggestions, Suggestion{
			Purpose:    purposeMissing,
			Moment:     moment,
			Selection:  selectMissing(cp.deletionExtent(inSnapshot)),
			Afterwards: inLog.NeedsUndelete,
		})
	}

	switch {
	case inLog.Replaced || inSnapshot.Replaced:
		selection := Selection{OnlyNamespaces: []string{cp.Undelete.Name}}
		suggestions = append(suggestions, Suggestion{Purpose: purposeReplaced, Moment: moment, Selection: selection})
	case len(inLog.Releases.Namespaces) > 0:
		suggestions = append(suggestions, Suggestion{
			Purpose:    purposeReleases,
			Moment:     moment,
			Selection:  Selection{OnlyNamespaces: inLog.Releases.Namespaces, OnlyResources: inLog.Releases.Resources},
			Afterwards: true,
		})
	}

	// The remaining suggestions only create objects. They come after the restores that overwrite, which would delete
	// those objects again.
	for _, earlier := range inLog.Earlier {
		suggestions = append(suggestions, Suggestion{
			Purpose:    purposeEarlier,
			Moment:     earlier.Before,
			Selection:  undeleteNamespace(earlier.Namespace),
			Afterwards: true,
		})
	}
	for _, object := range inSnapshot.Terminating {
		suggestions = append(suggestions, Suggestion{
			Purpose:    "To bring back " + object.String() + " from before its own deletion",
			Selection:  Selection{Undelete: object},
			Afterwards: true,
		})
	}
	return suggestions
}

func undeleteNamespace(name string) Selection {
	return Selection{Undelete: Object{Type: "namespaces", Name: name}}
}

// restoredMoment returns the recovery target with which another restore would reach the same state as this restore.
func (cp *Checkpoint) restoredMoment() Moment {
	switch {
	case cp.Source.Log == nil:
		return Moment{}
	case cp.RecoveryTime != "" && cp.RecoveryTime != RecoveryLatest:
		return Moment{RecoveryTime: cp.RecoveryTime}
	}
	return Moment{RecoveryRevision: cp.Source.Log.Revision}
}

// deletionExtent returns the extent of the whole deletion. It also covers what the undelete itself creates, so that a
// user can run a suggestion in place of the undelete.
func (cp *Checkpoint) deletionExtent(inSnapshot Remainder) Extent {
	var extent Extent
	extent.merge(cp.Remainder.Extent)
	extent.merge(inSnapshot.Extent)

	searchedInLog := cp.Remainder.Before != Moment{}
	if searchedInLog || cp.Findings.Scope == nil {
		return extent
	}
	for _, group := range cp.Findings.Scope.Groups {
		// A Namespace needs no entry, because it returns with the objects in it.
		if group.Resource != "namespaces" {
			extent.Add(group.Resource, group.Namespace)
		}
	}
	return extent
}

// selectMissing returns the narrowest selection that creates the missing objects of an extent. A list that is too long
// for a selection is left out, which widens the selection.
func selectMissing(extent Extent) Selection {
	inOneNamespace := len(extent.Namespaces) == 1 && !extent.ClusterScoped
	if inOneNamespace {
		return undeleteNamespace(extent.Namespaces[0])
	}

	selection := Selection{AddOnly: true}
	tooManyResources := len(extent.Resources) > MaxSelected
	if extent.ClusterScoped && tooManyResources {
		return selection
	}
	if extent.ClusterScoped {
		selection.OnlyResources = extent.Resources
	}
	if len(extent.Namespaces) <= MaxSelected {
		selection.OnlyNamespaces = extent.Namespaces
	}
	return selection
}
