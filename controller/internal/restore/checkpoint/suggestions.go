package checkpoint

import (
	"cmp"
	"encoding/json"
)

// Suggestion is a restore of the same control plane that brings back what an undelete does not.
type Suggestion struct {
	// Purpose is the start of a sentence, such as "To bring back the whole deletion".
	Purpose string `json:"purpose"`
	// Moment is zero for the Backup of the report. An undelete searches for its own moment then.
	Moment
	Selection Selection `json:"selection"`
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
	purposeReplaced = "To put the deleted objects in place of those that have their names now. This also reverts all later changes in the " +
		"namespace and deletes its newer objects, so first set the volumes of new claims to Retain"
	purposeReleases = "To mark the Helm release as deployed again. This reverts all objects of that type in its namespace, " +
		"and deletes the newer ones"
)

// Suggestions returns the restores that complete an undelete, in the order in which to run them. One that only creates
// comes first, so that users need not overwrite a namespace for objects that are merely missing.
func (cp *Checkpoint) Suggestions() []Suggestion {
	if !cp.Undeletes() || cp.Findings == nil {
		return nil
	}
	logged := cp.Remainder
	inspected := cp.Findings.Remainder
	moment := cmp.Or(logged.Before, cp.restoredMoment())
	extent := cp.deletionExtent()
	missing := logged.Missing || inspected.Missing
	replaced := logged.Replaced || inspected.Replaced
	inOneNamespace := len(extent.Namespaces) == 1 && !extent.ClusterScoped

	var all []Suggestion
	switch {
	case missing && !inOneNamespace:
		all = append(all, Suggestion{Purpose: purposeWhole, Moment: moment, Selection: addOnly(extent)})
	case missing:
		namespace := Object{Type: "namespaces", Name: extent.Namespaces[0]}
		all = append(all, Suggestion{Purpose: purposeWhole, Moment: moment, Selection: Selection{Undelete: namespace}})
	}
	switch releases := logged.Releases; {
	case replaced:
		selection := Selection{OnlyNamespaces: []string{cp.Undelete.Name}}
		all = append(all, Suggestion{Purpose: purposeReplaced, Moment: moment, Selection: selection})
	case len(releases.Namespaces) > 0:
		selection := Selection{OnlyNamespaces: releases.Namespaces, OnlyResources: releases.Resources}
		all = append(all, Suggestion{Purpose: purposeReleases, Moment: moment, Selection: selection})
	}
	for _, object := range inspected.Terminating {
		purpose := "To bring back " + object.String() + " from before its own deletion"
		all = append(all, Suggestion{Purpose: purpose, Selection: Selection{Undelete: object}})
	}
	return all
}

func (cp *Checkpoint) restoredMoment() Moment {
	switch {
	case cp.Source.Log == nil:
		return Moment{}
	case cp.RecoveryTime != "" && cp.RecoveryTime != RecoveryLatest:
		return Moment{RecoveryTime: cp.RecoveryTime}
	}
	return Moment{RecoveryRevision: cp.Source.Log.Revision}
}

// deletionExtent also covers what the undelete itself creates, so that a suggestion can be run in its place.
func (cp *Checkpoint) deletionExtent() Extent {
	var extent Extent
	extent.merge(cp.Remainder.Extent)
	extent.merge(cp.Findings.Remainder.Extent)
	searchedInLog := cp.Remainder.Before != Moment{}
	if searchedInLog || cp.Findings.Scope == nil {
		return extent
	}
	for _, g := range cp.Findings.Scope.Groups {
		// A Namespace returns with the objects in it.
		if g.Resource != "namespaces" {
			extent.Add(g.Resource, g.Namespace)
		}
	}
	return extent
}

// addOnly returns the narrowest selection that creates the missing objects of an extent. A list that is too long is left out.
func addOnly(e Extent) Selection {
	s := Selection{AddOnly: true}
	tooManyResources := len(e.Resources) > MaxSelected
	if e.ClusterScoped && tooManyResources {
		return s
	}
	if e.ClusterScoped {
		s.OnlyResources = e.Resources
	}
	if len(e.Namespaces) <= MaxSelected {
		s.OnlyNamespaces = e.Namespaces
	}
	return s
}
