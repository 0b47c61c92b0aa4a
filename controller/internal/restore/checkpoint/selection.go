package checkpoint

import "strings"

// Selection limits a live restore to a part of one control plane. The zero value selects everything.
type Selection struct {
	// OnlyNamespaces are namespaces inside the control plane.
	OnlyNamespaces []string `json:"onlyNamespaces,omitempty"`
	// OnlyResources are types in any of kubectl's spellings. They are resolved against the snapshot.
	OnlyResources []string `json:"onlyResources,omitempty"`
	// AddOnly creates what is missing, and neither updates nor deletes.
	AddOnly bool `json:"addOnly,omitempty"`
}

// Partial reports whether the restore leaves a part of its control plane unchanged.
func (s Selection) Partial() bool { return len(s.OnlyNamespaces)+len(s.OnlyResources) > 0 || s.AddOnly }

// Objects describes the selected objects for messages, such as "configmaps, secrets in namespace shop".
func (s Selection) Objects() string {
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
