package selection

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkTerminatingDefinitions refuses to resume the deletion of a CRD, which would delete all current objects of its
// type.
func (insp *inspection) checkTerminatingDefinitions() *checkpoint.Refusal {
	for _, definition := range insp.sortedKeys(kube.Definitions) {
		if definition.written && definition.resumesDeletion() {
			return refuse(backupsv1alpha1.ReasonVolumeAtRisk,
				"CustomResourceDefinition %s is being deleted in the snapshot, so Kubernetes would delete all "+
					"objects of that type, and the claims that they own. Restore a time or Backup before %s",
				kube.Printable(definition.Name), text.Time(definition.on[after].DeletedAt))
		}
	}
	return nil
}

// storedVersion is a version in which unwritten objects of a custom resource are stored.
type storedVersion struct {
	resource string
	// version is empty for objects that are unreadable.
	version string
}

func compareStoredVersions(a, b storedVersion) int {
	return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.version, b.version))
}

// noteStoredVersion records the version of a custom object that the restore does not write.
func (insp *inspection) noteStoredVersion(c *comparedKey) {
	if c.written {
		return
	}

	result := c.on[after]
	stored := storedVersion{resource: c.Resource}
	if !result.Opaque {
		stored.version = path.Base(result.APIVersion)
	}

	if insp.storedVersions[stored] == "" {
		insp.storedVersions[stored] = c.Path()
		insp.memory += entryBytes + kube.MaxKey + len(result.APIVersion)
	}
}

// checkStoredVersions refuses to write a CRD if an existing object is stored in a version that this CRD lacks. One such
// object makes every list of its type fail. It warns if the CRD has the version, but would allow its removal.
func (insp *inspection) checkStoredVersions() *checkpoint.Refusal {
	for _, stored := range slices.SortedFunc(maps.Keys(insp.storedVersions), compareStoredVersions) {
		definition := insp.lookUp(kube.Definitions, stored.resource)
		if !definition.written || !definition.on[after].Readable() {
			continue
		}

		needed := []string{stored.version}
		if stored.version == "" && definition.on[before] != nil {
			// An unreadable object may be stored in any version that its CRD lists now.
			needed = definition.on[before].StoredVersions
		}

		for _, version := range needed {
			if version == "" || slices.Contains(definition.on[after].StoredVersions, version) {
				continue
			}
			if slices.Contains(definition.on[after].Versions, version) {
				insp.warnByName(warnVersionForgotten, kube.Printable(stored.resource)+" ("+kube.Printable(version)+")")
				continue
			}
			return refuse(backupsv1alpha1.ReasonStoredVersionMissing,
				"CustomResourceDefinition %s has no version %s in the snapshot, which %s needs, "+
					"so every list of that type would fail. "+
					"Add %[1]s to spec.options.onlyResources, or set spec.options.addOnly",
				kube.Printable(stored.resource), kube.Printable(version), kube.Printable(insp.storedVersions[stored]))
		}
	}
	return nil
}

// definitionsByKind returns the readable CRDs that exist after the restore.
func (insp *inspection) definitionsByKind() map[schema.GroupKind]*kube.Object {
	byKind := map[schema.GroupKind]*kube.Object{}
	for name, c := range insp.objects[kube.Definitions] {
		definition := c.on[after]
		if definition != nil && definition.DefinedKind != "" {
			byKind[schema.GroupKind{Group: kube.GroupIn(name), Kind: definition.DefinedKind}] = definition
		}
	}
	return byKind
}
