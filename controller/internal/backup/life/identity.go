// Package life answers the questions about a control plane's life that restores, exports and recoveries share: whose
// prefix is this, is this its successor, is this state whole, and what was its last whole state?
package life

import (
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Identity says who a control plane is, and where its keys are.
type Identity struct {
	// Name is namespace/name.
	Name string
	// UID may be empty in stored data.
	UID    string
	Schema backupstrategy.Schema
}

// Of returns the Identity of a TenantControlPlane.
func Of(p *kamajiv1alpha1.TenantControlPlane) Identity {
	return Identity{Name: kamaji.QualifiedName(p), UID: string(p.UID), Schema: kamaji.SchemaOf(p)}
}

// OfEntry returns the Identity of a control plane that a Backup lists.
func OfEntry(p backupstrategy.ManifestControlPlane) Identity {
	return Identity{Name: p.QualifiedName(), UID: p.UID, Schema: p.DataStoreSchema}
}

// Listed returns the Identity of each control plane that a Backup lists.
func Listed(entries backupstrategy.ControlPlanes) []Identity {
	identities := make([]Identity, len(entries))
	for i, entry := range entries {
		identities[i] = OfEntry(entry)
	}
	return identities
}

// Is reports whether both are the same TenantControlPlane.
func (i Identity) Is(other Identity) bool { return i.Name == other.Name && i.UID == other.UID }

// Succeeds reports whether the control plane was created again under the name of an earlier one. If the earlier one has
// no recorded UID, the two count as the same.
func (i Identity) Succeeds(earlier Identity) bool {
	return i.Name == earlier.Name && earlier.UID != "" && i.UID != earlier.UID
}

// PredecessorIn returns the listed control plane of the same name whose keys are below another prefix. A restore has to
// move those keys, because nothing reads that prefix.
func (i Identity) PredecessorIn(listed []Identity) (Identity, bool) {
	for _, earlier := range listed {
		if earlier.Name == i.Name && earlier.Schema != i.Schema {
			return earlier, true
		}
	}
	return Identity{}, false
}

// HasDerivedSchema reports whether Kamaji has derived the schema from the control plane's UID or name.
func (i Identity) HasDerivedSchema() bool {
	namespace, name, _ := strings.Cut(i.Name, "/")
	return i.Schema.IsDerivedFrom(namespace, name, i.UID)
}

// OwnerOf returns the first listed control plane with a schema, or an empty Identity. If several share the schema, it
// prefers the one with preferredName.
func OwnerOf(schema backupstrategy.Schema, listed []Identity, preferredName string) Identity {
	var owner Identity
	for _, candidate := range listed {
		isBetter := owner.Name == "" || candidate.Name == preferredName
		if candidate.Schema == schema && isBetter {
			owner = candidate
		}
	}
	return owner
}

// Owns reports whether the keys below the control plane's prefix are its own. recorded is the OwnerOf that prefix.
//
// An equal prefix proves nothing, because anyone can choose a schema such as "registry". Without a recorded UID, only a
// schema that Kamaji has derived from the control plane does.
func (i Identity) Owns(recorded Identity) bool {
	if recorded.UID != "" {
		return recorded.UID == i.UID
	}
	return i.HasDerivedSchema()
}
