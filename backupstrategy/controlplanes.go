package backupstrategy

import (
	"encoding/json"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// QualifiedName returns namespace/name.
func (p ManifestControlPlane) QualifiedName() string { return p.Namespace + "/" + p.Name }

// Prefix returns the prefix of the control plane's keys.
func (p ManifestControlPlane) Prefix() string { return p.DataStoreSchema.Prefix() }

// AwaitsStart reports whether the snapshot lacks data that the control plane should have after its next start.
func (p ManifestControlPlane) AwaitsStart() bool {
	incomplete := p.Starting || p.HalfRestored
	return incomplete && !p.Deleting
}

// HasDerivedSchema reports whether Kamaji has derived the schema from the control plane's UID or name.
func (p ManifestControlPlane) HasDerivedSchema() bool {
	return p.DataStoreSchema.IsDerivedFrom(p.Namespace, p.Name, p.UID)
}

// ControlPlanes lists the control planes that used an etcd when a snapshot was requested. It is nil if they were not
// recorded, which is not the same as an empty list.
type ControlPlanes []ManifestControlPlane

// ControlPlanesIn returns the control planes that a Backup lists.
func ControlPlanesIn(b *backupsv1alpha1.Backup) ControlPlanes {
	var listed ControlPlanes
	if err := json.Unmarshal([]byte(b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes]), &listed); err != nil {
		return nil
	}
	return listed
}

// Recorded reports whether the control planes are known.
func (l ControlPlanes) Recorded() bool { return l != nil }

// Encode returns the value of Facts.ControlPlanes. It is empty if the control planes are not known.
func (l ControlPlanes) Encode() string {
	if !l.Recorded() {
		return ""
	}

	raw, err := json.Marshal(l)
	if err != nil {
		return ""
	}
	return string(raw)
}

// WithUID returns the entry of the TenantControlPlane with this UID.
func (l ControlPlanes) WithUID(uid string) (ManifestControlPlane, bool) {
	return l.find(func(p ManifestControlPlane) bool { return p.UID == uid })
}

// Named returns the entry of the control plane with this namespace/name.
func (l ControlPlanes) Named(qualifiedName string) (ManifestControlPlane, bool) {
	return l.find(func(p ManifestControlPlane) bool { return p.QualifiedName() == qualifiedName })
}

func (l ControlPlanes) find(matches func(ManifestControlPlane) bool) (ManifestControlPlane, bool) {
	if i := slices.IndexFunc(l, matches); i >= 0 {
		return l[i], true
	}
	return ManifestControlPlane{}, false
}

// HasSchema reports whether any of the control planes has this schema.
func (l ControlPlanes) HasSchema(schema Schema) bool {
	return slices.ContainsFunc(l, func(p ManifestControlPlane) bool { return p.DataStoreSchema == schema })
}

// Holds reports whether the snapshot has the data of the TenantControlPlane with this UID. A control plane that was
// being deleted does not count, because the snapshot may lack its data.
func (l ControlPlanes) Holds(uid string) bool {
	return slices.ContainsFunc(l, func(p ManifestControlPlane) bool { return p.UID == uid && !p.Deleting })
}

// HalfRestored returns the half-restored control planes, as namespace/name. A control plane is half restored if a
// restore had written only some of its keys.
func (l ControlPlanes) HalfRestored() []string {
	var names []string
	for _, p := range l {
		if p.HalfRestored {
			names = append(names, p.QualifiedName())
		}
	}
	return names
}
