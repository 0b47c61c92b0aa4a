package checkpoint

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
)

// Selection limits a live restore to a part of one control plane. The zero value selects everything.
type Selection struct {
	// OnlyNamespaces are namespaces inside the control plane.
	OnlyNamespaces []string `json:"onlyNamespaces,omitempty"`
	// OnlyResources are types in any of kubectl's spellings. They are resolved against the snapshot.
	OnlyResources []string `json:"onlyResources,omitempty"`
	// AddOnly creates what is missing, and neither updates nor deletes.
	AddOnly bool `json:"addOnly,omitempty"`
	// Undelete selects one object, or a Namespace with its contents. It implies AddOnly, and cannot be combined with
	// OnlyNamespaces or OnlyResources.
	Undelete Object `json:"undelete,omitzero"`
}

// Object names an object of a control plane.
type Object struct {
	// Type is in any of kubectl's spellings.
	Type string `json:"type"`
	// Namespace is empty for a cluster-scoped object. It may also be empty for an object in the namespace "default".
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// String returns TYPE/NAME or TYPE/NAMESPACE/NAME.
func (o Object) String() string { return path.Join(o.Type, o.Namespace, o.Name) }

// Undeletes reports whether the selection is a deleted object.
func (s Selection) Undeletes() bool { return s.Undelete.Name != "" }

// Partial reports whether the restore leaves a part of its control plane unchanged.
func (s Selection) Partial() bool {
	filtered := len(s.OnlyNamespaces) > 0 || len(s.OnlyResources) > 0
	return filtered || s.AddOnly
}

// Objects describes the selected objects for messages, such as "configmaps, secrets in namespace shop".
func (s Selection) Objects() string {
	if s.Undeletes() {
		return s.Undelete.String()
	}

	what := "all objects"
	if len(s.OnlyResources) > 0 {
		what = strings.Join(s.OnlyResources, ", ")
	}
	switch len(s.OnlyNamespaces) {
	case 0:
		return what
	case 1:
		return what + " in namespace " + s.OnlyNamespaces[0]
	}
	return what + " in namespaces " + strings.Join(s.OnlyNamespaces, ", ")
}

// Part encodes the selection as the JSON options with which another restore would select the same objects. It is empty
// for a whole control plane.
func (s Selection) Part() string {
	if !s.Partial() {
		return ""
	}
	if s.Undeletes() {
		return fmt.Sprintf(`{"undelete":%q}`, s.Undelete)
	}
	encoded, _ := json.Marshal(s) // Strings and a boolean always encode.
	return string(encoded)
}

// Need is something outside the selection that restored objects refer to.
type Need struct {
	Type string `json:"type"`
	Name string `json:"name"`
	// UID is set if the need is an owner. Version is set for a CRD, and is the version in which the objects are stored.
	UID     string `json:"uid,omitempty"`
	Version string `json:"version,omitempty"`
	State   string `json:"state"`
	TakenBy string `json:"takenBy,omitempty"`
	// NeededBy is the first object that has this need. Others counts the other objects that have it.
	NeededBy string `json:"neededBy"`
	Others   int    `json:"others,omitempty"`
}

// Types of a Need.
const (
	NeedOwner      = "Owner"
	NeedDefinition = "CustomResourceDefinition"
	NeedVolume     = "PersistentVolume"
	NeedServiceIP  = "ServiceIP"
	NeedNodePort   = "NodePort"
)

// States of a Need after the restore.
const (
	NeedPresent     = "Present"
	NeedMissing     = "Missing"
	NeedTerminating = "Terminating"
	NeedTaken       = "Taken"
	NeedUnknown     = "Unknown" // The needed object is encrypted at rest.
)
