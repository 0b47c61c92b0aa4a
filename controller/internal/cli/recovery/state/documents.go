package state

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// nearbySnapshots is how many snapshots on each side of the recovered state are searched for a control plane's keys.
const nearbySnapshots = 5

// nearbyDocuments holds the snapshots around the recovered state, and their recovery documents. The restored snapshot's
// own document is not enough, because the base of a change log can be a day older than the state.
type nearbyDocuments struct {
	// nearest is the last snapshot up to the recovered state.
	nearest *importer.Item
	// next is the first snapshot after the recovered state, or nil.
	next *importer.Item
	// snapshots are in the order of preference: backwards from the recovered state, and then forwards.
	snapshots []*importer.Item
	// cache has the documents that have been read.
	cache map[*importer.Item]sealing.Secrets
}

// newNearbyDocuments takes the snapshots up to the recovered state and those after it, each list newest first.
func newNearbyDocuments(until, after []*importer.Item) *nearbyDocuments {
	forwards := slices.Clone(after)
	slices.Reverse(forwards)

	docs := &nearbyDocuments{
		nearest: until[0],
		snapshots: slices.Concat(
			until[:min(len(until), nearbySnapshots)],
			forwards[:min(len(forwards), nearbySnapshots)],
		),
		cache: map[*importer.Item]sealing.Secrets{},
	}
	if len(forwards) > 0 {
		docs.next = forwards[0]
	}
	return docs
}

// readDocuments finds the release and the control planes as they were at the recovered state.
func (r Reader) readDocuments(ctx context.Context, s *State) error {
	until, after := s.splitSnapshots()
	if s.Position == nil {
		// The restored snapshot must be the nearest, although another snapshot may be of the same second.
		others := filterSnapshots(until, func(snapshot *importer.Item) bool { return snapshot != s.Snapshot })
		until = append([]*importer.Item{s.Snapshot}, others...)
	}
	docs := newNearbyDocuments(until, after)
	s.ClusterSpec = docs.nearest.ClusterSpec()

	// Sealed means that a snapshot has a recovery document. Identities are the private keys that decrypt such a
	// document.
	encrypted := s.Snapshot.Sealed || docs.nearest.Sealed
	if encrypted && len(r.Identities) == 0 {
		s.Warnf("its keys, specs and values are encrypted, and are not restored without --identity")
	}

	// The etcd's release comes from the nearest snapshot or, if that has no document, from the restored snapshot.
	for _, snapshot := range []*importer.Item{docs.nearest, s.Snapshot} {
		s.DocumentSource = snapshot
		var err error
		s.Document, err = r.documentOf(ctx, s, docs, snapshot)
		if err != nil {
			return err
		}
		if !s.Document.Empty() {
			break
		}
	}

	for _, listed := range s.listControlPlanes(until, docs.next) {
		document, err := r.documentWithKeys(ctx, s, docs, listed)
		if err != nil {
			return err
		}
		s.Stored = append(s.Stored, ControlPlane{Listed: listed, Document: document})
	}
	return nil
}

// documentOf returns the recovery document of a snapshot. The document is empty if the snapshot has none, or there is
// no private key. An invalid document is an error only for the restored snapshot, and a warning for the others.
func (r Reader) documentOf(
	ctx context.Context, s *State, docs *nearbyDocuments, snapshot *importer.Item,
) (sealing.Secrets, error) {
	if cached, found := docs.cache[snapshot]; found {
		return cached, nil
	}
	if !snapshot.Sealed || len(r.Identities) == 0 {
		return sealing.Secrets{}, nil
	}

	document, err := r.Source.Document(ctx, snapshot, r.Identities)
	docs.cache[snapshot] = document
	invalid := fault.ClassOf(err) == fault.Terminal
	if invalid && snapshot != s.Snapshot {
		s.Warnf("the keys and specs of Backup %s are not used: %v", snapshot.Backup, err)
		return document, nil
	}
	return document, err
}

// listControlPlanes returns the control planes of the recovered state. It starts from the list in the last snapshot,
// and applies the deletions and creations that the log shows since then. until has the snapshots up to the state,
// newest first, and next is the first snapshot after it, or nil.
func (s *State) listControlPlanes(until []*importer.Item, next *importer.Item) []backupstrategy.ManifestControlPlane {
	last := s.lastSnapshotWithList(until)
	s.ListedAt = last.TakenAt

	var listed []backupstrategy.ManifestControlPlane
	for _, cp := range last.ControlPlanes {
		if cp.Deleting {
			s.Warnf("control plane %s is left out, because it was being deleted when Backup %s was taken",
				NameOf(cp), last.Backup)
			continue
		}
		if cp.HalfRestored && last != s.Snapshot {
			s.Warnf("control plane %s was half restored when Backup %s was taken. "+
				"Start it only if a restore has completed since", NameOf(cp), last.Backup)
		}
		if !s.changeOf(cp.DataStoreSchema).gone() {
			listed = append(listed, cp)
		}
	}

	if s.Position == nil {
		return listed
	}
	return s.addCreatedInLog(listed, last, next)
}

// lastSnapshotWithList returns the last snapshot up to the recovered state that has recorded its control planes.
// It returns the restored snapshot if no change log is used, or if no snapshot has such a record.
func (s *State) lastSnapshotWithList(until []*importer.Item) *importer.Item {
	if s.Position == nil {
		return s.Snapshot
	}
	for _, snapshot := range until {
		if snapshot.ControlPlanes != nil {
			return snapshot
		}
	}
	return s.Snapshot
}

// addCreatedInLog adds the control planes that the log creates after the last snapshot. The log shows only their
// schemas, so only the next snapshot can name them. There is a warning for each schema that no snapshot names.
func (s *State) addCreatedInLog(
	listed []backupstrategy.ManifestControlPlane, last, next *importer.Item,
) []backupstrategy.ManifestControlPlane {
	createdAt := map[string]time.Time{} // by schema
	for schema, change := range s.Position.changes {
		if change.created.After(last.TakenAt) {
			createdAt[schema] = change.created
		}
	}

	if next != nil {
		for _, cp := range next.ControlPlanes {
			if _, created := createdAt[cp.DataStoreSchema]; !created {
				continue
			}
			isPredecessor := func(other backupstrategy.ManifestControlPlane) bool { return NameOf(other) == NameOf(cp) }
			listed = slices.DeleteFunc(listed, isPredecessor)
			listed = append(listed, cp)
		}
	}

	// What remains in createdAt after this loop are the schemas that no snapshot names.
	for _, cp := range slices.Concat(listed, last.ControlPlanes) {
		delete(createdAt, cp.DataStoreSchema)
	}
	for _, schema := range slices.Sorted(maps.Keys(createdAt)) {
		s.Unnamed = append(s.Unnamed, schema)
		s.Warnf("a control plane with spec.dataStoreSchema %.80q was created at %s, after the last snapshot. "+
			"Its data are recovered, but its keys and spec are missing", schema, FormatSecond(createdAt[schema]))
	}
	return listed
}

// documentWithKeys returns the document with the keys that a control plane had at the recovered state. If no document
// has them, it returns a document that has only the nearest spec. Wrong keys would be worse than none, because the
// control plane would start as if all were well.
func (r Reader) documentWithKeys(
	ctx context.Context, s *State, docs *nearbyDocuments, cp backupstrategy.ManifestControlPlane,
) (sealing.Secrets, error) {
	name := NameOf(cp)
	change := s.changeOf(cp.DataStoreSchema)

	var withoutKeys sealing.Secrets
	sawOutdatedKeys := false
	for _, snapshot := range docs.snapshots {
		if !listsControlPlane(snapshot, cp) {
			continue
		}
		document, err := r.documentOf(ctx, s, docs, snapshot)
		if err != nil {
			return document, err
		}
		if hasSpec := FindStoredSpec(withoutKeys, name) != nil; !hasSpec {
			withoutKeys.ControlPlanes = document.ControlPlanes
		}

		keys := importer.KeysOf(document, name)
		if keys == nil {
			continue
		}
		if change.confirmsCA(keys.CA.CACertificate()) {
			return document, nil
		}
		changedSince := change.outdatesKeysOf(snapshot)
		if snapshot == docs.nearest && !changedSince {
			return document, nil
		}
		publishedOtherCA := change.rootCA != nil
		if publishedOtherCA || changedSince {
			sawOutdatedKeys = true
			continue
		}

		// The log neither confirms nor contradicts these keys.
		s.Warnf("the keys and spec of control plane %s are those stored with Backup %s of %s, "+
			"and may differ from those of this state", name, snapshot.Backup, moment.Format(snapshot.TakenAt))
		return document, nil
	}

	if sawOutdatedKeys {
		s.Warnf("the keys of control plane %s are missing: "+
			"the change log shows that it was recreated or got a new CA, and no snapshot has those keys. "+
			"Create its Secrets from your own copy, or use %s with a time before %s",
			name, s.spell(Choice{To: "TIME"}), FormatSecond(cmp.Or(change.deleted, change.published)))
	}
	return withoutKeys, nil
}

// listsControlPlane reports whether a snapshot lists this very control plane, and not just one of the same name.
func listsControlPlane(snapshot *importer.Item, cp backupstrategy.ManifestControlPlane) bool {
	for _, other := range snapshot.ControlPlanes {
		if NameOf(other) == NameOf(cp) && other.UID == cp.UID {
			return true
		}
	}
	return false
}

// NameOf returns the namespace and name of a listed control plane.
func NameOf(cp backupstrategy.ManifestControlPlane) client.ObjectKey {
	return client.ObjectKey{Namespace: cp.Namespace, Name: cp.Name}
}

// FindStoredSpec returns a control plane's entry in a document, or nil.
func FindStoredSpec(document sealing.Secrets, name client.ObjectKey) *sealing.ControlPlane {
	for i := range document.ControlPlanes {
		entry := &document.ControlPlanes[i]
		if entry.Namespace == name.Namespace && entry.Name == name.Name {
			return entry
		}
	}
	return nil
}
