package selection

import (
	"bytes"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// The undelete of a Namespace only creates objects, and only in that namespace. Other namespaces affect its checks
// through the addresses of their Services, and through owner references. So if no owner reference leads into or out of
// the namespace, their other objects need not be read from the running etcd.

// minUnrelatedBytes is the size from which skipping the objects of a resource saves more than the extra requests cost.
const minUnrelatedBytes = 256 << 10

// keyRange includes from, and excludes to.
type keyRange struct{ from, to string }

// findUnrelated sets f.unrelated for the undelete of a Namespace.
func (f *Filter) findUnrelated(snapshot kube.Snapshot) error {
	uids, selfContained, err := f.uidsInNamespace(snapshot)
	if err != nil || !selfContained {
		return err
	}

	var unrelated []keyRange
	var folder string
	var folderBytes int
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return err
		}
		r := kube.RefOf(f.relativeKey(entry.Key))
		if r.HomeNamespace() == f.undeleted.Name {
			continue
		}
		value, err := entry.Value()
		if err != nil {
			return err
		}
		if hasOwnerAmong(value, uids) {
			return nil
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
			unrelated = append(unrelated, otherNamespaces(folder, f.undeleted.Name)...)
		}
	}
	f.unrelated = unrelated
	return nil
}

// uidsInNamespace returns the UIDs of the undeleted Namespace and of its contents. selfContained is true if all their
// owners are among them.
func (f *Filter) uidsInNamespace(snapshot kube.Snapshot) (uids map[string]bool, selfContained bool, err error) {
	uids = map[string]bool{}
	owners := map[string]bool{}
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return nil, false, err
		}
		if kube.RefOf(f.relativeKey(entry.Key)).HomeNamespace() != f.undeleted.Name {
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

// hasOwnerAmong saves parsing the JSON of an object without owners. Protobuf is cheap to parse.
func hasOwnerAmong(value []byte, uids map[string]bool) bool {
	mayHaveOwners := kube.IsProtobuf(value) || bytes.Contains(value, []byte(`ownerReferences"`))
	return mayHaveOwners && kube.DecodeMetadata(value).HasOwnerAmong(uids)
}

// otherNamespaces returns the keys in the folder of a resource that come before and after those of a namespace.
func otherNamespaces(folder, namespace string) []keyRange {
	// The character 0 follows the slash.
	return []keyRange{
		{from: folder, to: folder + namespace + "/"},
		{from: folder + namespace + "0", to: folder[:len(folder)-1] + "0"},
	}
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
