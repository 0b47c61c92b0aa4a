package selection

import (
	"cmp"
	"maps"
	"path"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// storedVersion is a version in which unwritten objects of a custom resource are stored. It is empty if they are unreadable.
type storedVersion struct{ resource, version string }

func (in *inspection) noteVersion(c *change) {
	v := storedVersion{resource: c.Resource}
	if is := c.on[after]; !is.opaque {
		v.version = path.Base(is.apiVersion)
	}
	if !c.written && in.versions[v] == "" {
		in.versions[v], in.memory = c.path(), in.memory+entryBytes+maxKey+len(c.on[after].apiVersion)
	}
}

// checkVersions refuses a CRD that lacks the version of an object that stays. One such object makes every list of its type fail.
func (in *inspection) checkVersions() *checkpoint.Refusal {
	byName := func(a, b storedVersion) int {
		return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.version, b.version))
	}
	for _, v := range slices.SortedFunc(maps.Keys(in.versions), byName) {
		crd := in.objects[definitions][v.resource]
		if crd == nil || !crd.written || crd.on[after] == nil || crd.on[after].opaque {
			continue
		}
		needed := []string{v.version}
		if v.version == "" && crd.on[before] != nil {
			needed = crd.on[before].versions
		}
		for _, version := range needed {
			if version != "" && !slices.Contains(crd.on[after].versions, version) {
				return refuse(backupsv1alpha1.ReasonStoredVersionMissing, "CustomResourceDefinition %s has no version %s in the snapshot, "+
					"which %s needs, so every list of that type would fail. Add %[1]s to spec.options.onlyResources, or set spec.options.addOnly",
					printable(v.resource), printable(version), printable(in.versions[v]))
			}
		}
	}
	return nil
}
