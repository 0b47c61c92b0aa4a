package state

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// nearbySnapshots is how many snapshots on each side of the recovered state are searched for a control plane's keys.
const nearbySnapshots = 5

// nearbyDocuments holds the snapshots around the recovered state, and their recovery documents. The restored snapshot's
// own document is not enough, because the base of a change log can be a day older than the state.
type nearbyDocuments struct {
	// nearest is the last snapshot up to the recovered state.
	nearest *importer.Item
	// snapshots are in the order of preference: backwards from the recovered state, and then forwards.
	snapshots []*importer.Item
	// cache has the documents that have been read.
	cache map[*importer.Item]sealing.Secrets
}

// nearbyDocuments looks only at the source, because the cluster's own Backups have no recovery document.
func (s *State) nearbyDocuments() *nearbyDocuments {
	until, forwards := s.splitSnapshots()
	if s.Position == nil {
		// The restored snapshot must be the nearest, although another snapshot may be of the same second.
		others := filterSnapshots(until, func(snapshot *importer.Item) bool { return snapshot != s.Snapshot })
		until = append([]*importer.Item{s.Snapshot}, others...)
	}
	inSource := func(snapshot *importer.Item) bool { return !snapshot.InCluster }
	until = filterSnapshots(until, inSource)
	forwards = filterSnapshots(forwards, inSource)
	slices.Reverse(forwards)

	return &nearbyDocuments{
		// addOwnBackups adds a Backup only after a copy.
		nearest: until[0],
		snapshots: slices.Concat(
			until[:min(len(until), nearbySnapshots)],
			forwards[:min(len(forwards), nearbySnapshots)],
		),
		cache: map[*importer.Item]sealing.Secrets{},
	}
}

// readDocuments finds the release and the control planes as they were at the recovered state.
func (r Reader) readDocuments(ctx context.Context, s *State) error {
	docs := s.nearbyDocuments()
	s.ClusterSpec = docs.nearest.ClusterSpec()

	// Sealed means that a snapshot has a recovery document. Identities are the private keys that decrypt such a
	// document.
	lacksKey := func(snapshot *importer.Item) bool {
		return snapshot.Sealed && !r.Source.CanOpen(snapshot, r.Identities)
	}
	if lacksKey(s.Snapshot) || lacksKey(docs.nearest) {
		s.Warnf("its keys, specs and values are encrypted, and are not restored without --identity")
	}

	if s.Snapshot.InCluster {
		s.Warnf("the mirror lacks Backup %s, so the keys and specs are those of Backup %s",
			s.Snapshot.Backup, docs.nearest.Backup)
	}

	// The etcd's release comes from the nearest snapshot or, if that has no document, from the restored snapshot.
	for _, snapshot := range []*importer.Item{docs.nearest, s.Snapshot} {
		if snapshot.InCluster {
			continue
		}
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

	for _, c := range s.Records {
		if s.VerdictOf(c) != WithEtcd {
			continue
		}
		var err error
		if c.Document, err = r.documentWithKeys(ctx, s, docs, c); err != nil {
			return err
		}
		if err := r.addApplication(ctx, s, docs, c); err != nil {
			return err
		}
		c.LoggedVersion = cmp.Or(s.changeOf(c.Listed.DataStoreSchema).version, c.Listed.KubernetesVersion)
	}
	return nil
}

// addApplication completes a document that has a control plane's owner, but not its application. A namespace's
// deletion can remove the application first, and an earlier document then has it.
func (r Reader) addApplication(ctx context.Context, s *State, docs *nearbyDocuments, c *Record) error {
	stored := FindStoredSpec(c.Document, c.Name())
	if stored == nil || stored.Owner == "" {
		return nil
	}
	for _, snapshot := range docs.snapshots {
		if stored.HelmRelease != nil || !listsControlPlane(snapshot, c.Listed) {
			continue
		}
		other, err := r.documentOf(ctx, s, docs, snapshot)
		if err != nil {
			return err
		}
		if entry := FindStoredSpec(other, c.Name()); entry != nil {
			stored.HelmRelease = entry.HelmRelease
		}
		if stored.HelmRelease != nil {
			c.describedBy = snapshot
		}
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
	if !r.Source.CanOpen(snapshot, r.Identities) {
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

// documentWithKeys returns the document with the keys that a control plane had at the recovered state. If no document
// has them, it returns a document that has only the nearest spec. Wrong keys would be worse than none, because the
// control plane would start as if all were well.
func (r Reader) documentWithKeys(
	ctx context.Context, s *State, docs *nearbyDocuments, c *Record,
) (sealing.Secrets, error) {
	cp := c.Listed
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
		if snapshot != docs.nearest {
			c.describedBy = snapshot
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
			"and may differ from those of this state", name, snapshot.Backup, text.ExactTime(snapshot.TakenAt))
		return document, nil
	}

	if sawOutdatedKeys {
		s.Warnf("the keys of control plane %s are missing: "+
			"the change log shows that it was recreated or got a new CA, and no snapshot has those keys. "+
			"Create its Secrets from your own copy, or restore only this control plane to a time before %s",
			name, FormatSecond(cmp.Or(change.lastDeleted(), change.published)))
	}
	return withoutKeys, nil
}

// listsControlPlane reports whether a snapshot lists this very control plane, and not just one of the same name.
func listsControlPlane(snapshot *importer.Item, cp backupstrategy.ManifestControlPlane) bool {
	return slices.ContainsFunc(snapshot.ControlPlanes, func(other backupstrategy.ManifestControlPlane) bool {
		return NameOf(other) == NameOf(cp) && other.UID == cp.UID
	})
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
