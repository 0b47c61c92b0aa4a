package checkpoint

import (
	"slices"
	"strconv"
)

// Moment is a recovery target. The zero value stands for the Backup itself.
type Moment struct {
	RecoveryTime     string `json:"recoveryTime,omitempty"`
	RecoveryRevision int64  `json:"recoveryRevision,omitempty"`
}

// Option describes the option that selects the moment, with its value.
func (m Moment) Option() string {
	if m.RecoveryRevision > 0 {
		return "spec.options.recoveryRevision " + strconv.FormatInt(m.RecoveryRevision, 10)
	}
	return "spec.options.recoveryTime " + m.RecoveryTime
}

// MaxSelected bounds each list of a selection, which the checkpoint and the messages repeat.
const MaxSelected = 100

// Extent describes a set of objects by their namespaces and types. Each list is sorted, and has at most MaxSelected+1
// entries. The extra entry shows that the list is too long for a selection.
type Extent struct {
	Namespaces []string `json:"namespaces,omitempty"`
	Resources  []string `json:"resources,omitempty"`
	// ClusterScoped is true if one of the objects is in no namespace.
	ClusterScoped bool `json:"clusterScoped,omitempty"`
}

// Add adds an object to the extent. For a Namespace, pass its name as the namespace. For any other cluster-scoped
// object, pass an empty namespace.
func (e *Extent) Add(resource, namespace string) {
	e.Resources = insertBounded(e.Resources, resource)
	if namespace == "" {
		e.ClusterScoped = true
		return
	}
	e.Namespaces = insertBounded(e.Namespaces, namespace)
}

func (e *Extent) merge(other Extent) {
	for _, resource := range other.Resources {
		e.Resources = insertBounded(e.Resources, resource)
	}
	for _, namespace := range other.Namespaces {
		e.Namespaces = insertBounded(e.Namespaces, namespace)
	}
	e.ClusterScoped = e.ClusterScoped || other.ClusterScoped
}

// insertBounded adds a name to a sorted list, unless the list has the name or is already longer than MaxSelected.
func insertBounded(sorted []string, name string) []string {
	i, found := slices.BinarySearch(sorted, name)
	if found || len(sorted) > MaxSelected {
		return sorted
	}
	return slices.Insert(sorted, i, name)
}

// Remainder is the part of a deletion that an undelete does not bring back. An undelete restores one object or one
// Namespace, but the same deletion may have removed more.
type Remainder struct {
	// Before is the moment before the first step of the deletion. Only the change log shows it.
	Before Moment `json:"before,omitzero"`
	// Extent covers the deleted objects.
	Extent Extent `json:"extent,omitzero"`
	// Incomplete is true if the undelete has warned that something is missing. Objects of the snapshot may not return
	// or may lack their CRD, or a part of the deletion could not be read from the change log.
	Incomplete bool `json:"incomplete,omitempty"`
	// Missing is true if some deleted objects stay absent, and a wider selection would create them.
	Missing bool `json:"missing,omitempty"`
	// NeedsUndelete is true if the undelete brings back objects that the wider selection would not. That selection then
	// cannot be restored in its place.
	NeedsUndelete bool `json:"needsUndelete,omitempty"`
	// Replaced is true if other objects have taken the names of deleted objects in the undeleted namespace.
	Replaced bool `json:"replaced,omitempty"`
	// Releases covers the records of Helm releases that stay marked as uninstalled.
	Releases Extent `json:"releases,omitzero"`
	// Terminating are the first few objects that are left out because their own deletion had begun.
	Terminating []Object `json:"terminating,omitempty"`
	// Earlier are other deletions that came shortly before, newest first. Their objects were already gone at the moment
	// Before.
	Earlier []EarlierSteps `json:"earlier,omitempty"`
	// OfLaterDeletion is true if the undelete restores a Namespace that was recreated, and objects in the new Namespace
	// were deleted too. The other fields then describe that later deletion.
	OfLaterDeletion bool `json:"ofLaterDeletion,omitempty"`
}

// EarlierSteps is a group of deletes in one namespace that preceded the main deletion. One restore can undo the whole
// group.
type EarlierSteps struct {
	Namespace string `json:"namespace"`
	// Before is the moment before the first of these steps.
	Before Moment `json:"before"`
}

// isEmpty reports whether nothing remains.
func (r Remainder) isEmpty() bool {
	hasObjects := r.Incomplete || r.Missing || r.Replaced
	staysUninstalled := len(r.Releases.Namespaces) > 0
	return !hasObjects && !staysUninstalled && len(r.Earlier) == 0
}

// LeavesRemainder reports whether an undelete is known not to bring back all of its deletion.
func (cp *Checkpoint) LeavesRemainder() bool {
	warnedAboutObjects := cp.Findings != nil && cp.Findings.Remainder.Incomplete
	return warnedAboutObjects || !cp.Remainder.isEmpty() || cp.PartOfDeletion
}
