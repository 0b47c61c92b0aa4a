package selection

import (
	"bytes"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// An undelete only creates objects. Its checks always read the cluster-scoped objects, and the Services for their
// addresses. Which other objects they need depends on the owner references in the snapshot:
//
//   - For a standalone object, they need no other.
//   - If no owner reference leads into or out of the object's namespace, they need only that namespace.
//   - Otherwise they need all.

// minUnrelatedBytes is the size from which skipping the objects of a resource saves more than the extra requests cost.
const minUnrelatedBytes = 256 << 10

// keyRange includes from, and excludes to.
type keyRange struct{ from, to string }

// limitToObject sets f.standalone and f.unrelated if the undeleted object is standalone. namespace is the Namespace
// around that object, or nil.
func (f *Filter) limitToObject(snapshot kube.Snapshot, undeleted, namespace *kube.Object) (err error) {
	mayHaveOwners := undeleted.Opaque || undeleted.HasOwners() || namespace.HasOwners()
	if mayHaveOwners || affectsOtherObjects(f.undeleted.Resource) {
		return nil
	}

	uids := map[string]bool{undeleted.UID: true}
	if namespace != nil {
		uids[namespace.UID] = true // The undelete may create the Namespace too.
	}
	path := f.undeleted.Path()
	f.unrelated, f.standalone, err = f.findUnrelated(snapshot, f.isUndeleted, uids, keyRange{path, path + "\x00"})
	return err
}

// affectsOtherObjects reports whether an object of a resource is tied to others without an owner reference: to its
// contents, its Endpoints, or claims.
func affectsOtherObjects(resource string) bool {
	switch resource {
	case kube.Namespaces, kube.Definitions, kube.Services, kube.Volumes, kube.StatefulSets, kube.Autoscalers:
		return true
	}
	return false
}

// limitToNamespace sets f.unrelated if no owner reference leads into or out of the undeleted object's namespace.
func (f *Filter) limitToNamespace(snapshot kube.Snapshot) error {
	namespace := f.undeleted.HomeNamespace()
	if namespace == "" {
		return nil
	}
	uids, selfContained, err := f.uidsInNamespace(snapshot, namespace)
	if err != nil || !selfContained {
		return err
	}

	inNamespace := func(r kube.Ref) bool { return r.HomeNamespace() == namespace }
	f.unrelated, _, err = f.findUnrelated(snapshot, inNamespace, uids, rangeBelow(namespace+"/"))
	return err
}

// findUnrelated returns the ranges that a restore of some objects can skip. It returns none, and false, if another
// object has one of their uids as its owner. paths is where these objects are within the folder of a resource.
func (f *Filter) findUnrelated(
	snapshot kube.Snapshot, isRelated func(kube.Ref) bool, uids map[string]bool, paths keyRange,
) (unrelated []keyRange, isolated bool, err error) {
	var folder string
	var folderBytes int
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return nil, false, err
		}
		r := kube.RefOf(f.relativeKey(entry.Key))
		if isRelated(r) {
			continue
		}
		value, err := entry.Value()
		if err != nil {
			return nil, false, err
		}
		if isDependent(r, value, uids) {
			return nil, false, nil
		}

		keyFolder, wellFormed := bytes.CutSuffix(entry.Key, []byte(r.Path()))
		maySkip := wellFormed && r.Namespace != "" && r.Resource != kube.Services
		if !maySkip {
			continue
		}
		if string(keyFolder) != folder {
			folder = string(keyFolder)
			folderBytes = 0
		}
		wasSmall := folderBytes < minUnrelatedBytes
		folderBytes += len(value)
		if wasSmall && folderBytes >= minUnrelatedBytes {
			unrelated = append(unrelated,
				keyRange{from: folder, to: folder + paths.from},
				keyRange{from: folder + paths.to, to: rangeBelow(folder).to})
		}
	}
	return unrelated, true, nil
}

// uidsInNamespace returns the UIDs of a Namespace and of its contents. selfContained is true if all their owners are
// among them.
func (f *Filter) uidsInNamespace(
	snapshot kube.Snapshot, namespace string,
) (uids map[string]bool, selfContained bool, err error) {
	uids = map[string]bool{}
	owners := map[string]bool{}
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return nil, false, err
		}
		if kube.RefOf(f.relativeKey(entry.Key)).HomeNamespace() != namespace {
			continue
		}
		value, err := entry.Value()
		if err != nil {
			return nil, false, err
		}

		o := kube.DecodeMetadata(value)
		uids[o.UID] = true
		for _, owner := range o.Owners {
			owners[owner.UID] = true
		}
		if len(uids)+len(owners) > maxNames {
			return nil, false, nil
		}
	}

	for owner := range owners {
		if !uids[owner] {
			return nil, false, nil
		}
	}
	return uids, true, nil
}

// isDependent reports whether an object has an owner among the uids, and is not left to its controller.
func isDependent(r kube.Ref, value []byte, uids map[string]bool) bool {
	// This saves parsing the JSON of an object without owners. Protobuf is cheap to parse.
	if !kube.IsProtobuf(value) && !bytes.Contains(value, []byte(`ownerReferences"`)) {
		return false
	}
	o := kube.DecodeMetadata(value)
	return o.HasOwnerAmong(uids) && !isLeftToController(r, o)
}

// rangeBelow returns the keys below a path, which ends with a slash.
func rangeBelow(path string) keyRange {
	// The character 0 follows the slash.
	return keyRange{from: path, to: path[:len(path)-1] + "0"}
}

// InspectRelated is Inspect for the related keys of the control plane.
//
// If a standalone object is refused, it inspects all keys. The object or its namespace may still be being deleted, and
// any other object can then decide which disks are lost.
func (f *Filter) InspectRelated(snapshot, live kube.Snapshot, writes func(keyspace.Change) bool) (Findings, error) {
	all := rangeBelow(f.prefix)
	from, to := []byte(all.from), []byte(all.to)

	found, err := f.Inspect(f.Related(snapshot, from, to), f.Related(live, from, to), writes)
	if f.standalone && found.Refusal != nil {
		return f.Inspect(snapshot.Range(from, to), live.Range(from, to), writes)
	}
	return found, err
}

// Related yields the keys with from ≤ key < to, except for those that can affect neither the restore nor its checks.
// The Filter may be nil.
func (f *Filter) Related(keys kube.Snapshot, from, to []byte) iter.Seq2[keyspace.Entry, error] {
	if f == nil {
		return keys.Range(from, to)
	}
	return func(yield func(keyspace.Entry, error) bool) {
		for _, part := range f.relatedParts(keyRange{from: string(from), to: string(to)}) {
			for entry, err := range keys.Range([]byte(part.from), []byte(part.to)) {
				if !yield(entry, err) || err != nil {
					return
				}
			}
		}
	}
}

// relatedParts cuts the unrelated keys out of a range.
func (f *Filter) relatedParts(rest keyRange) []keyRange {
	var parts []keyRange
	for _, skipped := range f.unrelated {
		if end := min(skipped.from, rest.to); rest.from < end {
			parts = append(parts, keyRange{from: rest.from, to: end})
		}
		rest.from = max(rest.from, skipped.to)
	}
	if rest.from < rest.to {
		parts = append(parts, rest)
	}
	return parts
}
