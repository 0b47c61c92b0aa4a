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
	// Undelete selects one object, or a Namespace with its contents. It implies AddOnly, and excludes the two lists.
	Undelete Object `json:"undelete,omitzero"`
}

// Object names an object of a control plane.
type Object struct {
	// Type is in any of kubectl's spellings.
	Type string `json:"type"`
	// Namespace is empty for a cluster-scoped object, and may be for one in the namespace default.
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// String returns TYPE/NAME or TYPE/NAMESPACE/NAME.
func (o Object) String() string { return path.Join(o.Type, o.Namespace, o.Name) }

// Undeletes reports whether the selection is a deleted object.
func (s Selection) Undeletes() bool { return s.Undelete.Name != "" }

// Partial reports whether the restore leaves a part of its control plane unchanged.
func (s Selection) Partial() bool { return len(s.OnlyNamespaces)+len(s.OnlyResources) > 0 || s.AddOnly }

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

// Part encodes the selection as the options that repeat it. It is empty for a whole control plane.
func (s Selection) Part() string {
	if !s.Partial() {
		return ""
	}
	if s.Undeletes() {
		return fmt.Sprintf(`{"undelete":%q}`, s.Undelete)
	}
	encoded, _ := json.Marshal(s) // strings and a boolean always encode
	return string(encoded)
}

// Need is something outside the selection that restored objects refer to.
type Need struct {
	Type string `json:"type"`
	Name string `json:"name"`
	// UID is that of an owner, and Version the one of a CRD in which the objects are stored.
	UID     string `json:"uid,omitempty"`
	Version string `json:"version,omitempty"`
	State   string `json:"state"`
	TakenBy string `json:"takenBy,omitempty"`
	// NeededBy is the first object that refers to it, and Others counts the rest.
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
	NeedUnknown     = "Unknown" // it is encrypted at rest
)
