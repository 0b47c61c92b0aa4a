package recovery

import (
	"bytes"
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

// documents are the recovery documents around the recovered state. The base of a change log can be a day older than that state, so its own
// document may be outdated.
type documents struct {
	// nearest is the last snapshot up to the state, and next the first after it, or nil.
	nearest, next *importer.Item
	// items are in the order of preference: backwards from the state, and then forwards.
	items []*importer.Item
	read  map[*importer.Item]sealing.Secrets
}

// readDocuments finds the release and the control planes as they were at the recovered state.
func (s *session) readDocuments(ctx context.Context, t *tenant) error {
	until, after := t.history()
	slices.Reverse(after)
	if t.position == nil { // another snapshot may be of the same second
		until = slices.Insert(slices.DeleteFunc(until, func(i *importer.Item) bool { return i == t.item }), 0, t.item)
	}
	d := &documents{nearest: until[0], read: map[*importer.Item]sealing.Secrets{}}
	d.items = slices.Concat(until[:min(len(until), nearbySnapshots)], after[:min(len(after), nearbySnapshots)])
	if len(after) > 0 {
		d.next = after[0]
	}
	t.clusterSpec = d.nearest.ClusterSpec()
	if len(s.Identities) == 0 && (t.item.Sealed || d.nearest.Sealed) {
		t.warnf("its keys, specs and values are encrypted, and are not restored without --identity")
	}
	var err error
	for _, item := range []*importer.Item{d.nearest, t.item} {
		if t.document, err = s.document(ctx, t, d, item); err != nil || !t.document.Empty() {
			break
		}
	}
	if err != nil {
		return err
	}
	for _, listed := range t.listControlPlanes(d, until) {
		document, err := s.documentFor(ctx, t, d, listed)
		if err != nil {
			return err
		}
		p, err := newControlPlane(listed, document)
		if err != nil {
			return err
		}
		t.controlPlanes = append(t.controlPlanes, p)
	}
	return nil
}

// document returns an empty document if a snapshot has none. Only that of the restored snapshot must be readable.
func (s *session) document(ctx context.Context, t *tenant, d *documents, item *importer.Item) (sealing.Secrets, error) {
	if known, found := d.read[item]; found || !item.Sealed || len(s.Identities) == 0 {
		return known, nil
	}
	document, err := s.source.Document(ctx, item, s.Identities)
	if fault.ClassOf(err) == fault.Terminal && item != t.item {
		t.warnf("the keys and specs of Backup %s are not used: %v", item.Backup, err)
		err = nil
	}
	d.read[item] = document
	return document, err
}

// listControlPlanes returns those that the last snapshot lists, with the changes of the log since then.
func (t *tenant) listControlPlanes(d *documents, until []*importer.Item) []backupstrategy.ManifestControlPlane {
	from := t.item
	if n := slices.IndexFunc(until, func(i *importer.Item) bool { return i.ControlPlanes != nil }); n >= 0 && t.position != nil {
		from = until[n]
	}
	var listed []backupstrategy.ManifestControlPlane
	for _, p := range from.ControlPlanes {
		if p.Deleting {
			t.warnf("control plane %s is left out, because it was being deleted when Backup %s was taken", nameOf(p), from.Backup)
		} else if p.HalfRestored && from != t.item {
			t.warnf("control plane %s was half restored when Backup %s was taken. Start it only if a restore has completed since",
				nameOf(p), from.Backup)
		}
		if !p.Deleting && !t.changeOf(p.DataStoreSchema).gone() {
			listed = append(listed, p)
		}
	}
	if t.position == nil {
		return listed
	}
	return t.addCreated(listed, from, d.next)
}

// addCreated adds the control planes that the log creates after a snapshot. Only the next snapshot can name them.
func (t *tenant) addCreated(listed []backupstrategy.ManifestControlPlane, from, next *importer.Item) []backupstrategy.ManifestControlPlane {
	created := maps.Clone(t.position.changes)
	maps.DeleteFunc(created, func(_ string, c change) bool { return !c.created.After(from.TakenAt) })
	if next != nil {
		for _, p := range next.ControlPlanes {
			if _, found := created[p.DataStoreSchema]; found {
				predecessor := func(old backupstrategy.ManifestControlPlane) bool { return nameOf(old) == nameOf(p) }
				listed = append(slices.DeleteFunc(listed, predecessor), p)
			}
		}
	}
	for _, p := range slices.Concat(listed, from.ControlPlanes) {
		delete(created, p.DataStoreSchema)
	}
	for _, schema := range slices.Sorted(maps.Keys(created)) {
		t.warnf("a control plane with spec.dataStoreSchema %.80q was created at %s, after the last snapshot. Its data are recovered, "+
			"but its keys and spec are missing", schema, moment.Format(created[schema].created.Truncate(time.Second)))
	}
	return listed
}

func nameOf(p backupstrategy.ManifestControlPlane) client.ObjectKey {
	return client.ObjectKey{Namespace: p.Namespace, Name: p.Name}
}

// documentFor returns the document with the keys that a control plane had at the recovered state. If none has them, it returns the
// nearest spec without keys: with wrong ones, the control plane would start as if all were well.
func (s *session) documentFor(
	ctx context.Context, t *tenant, d *documents, p backupstrategy.ManifestControlPlane,
) (sealing.Secrets, error) {
	same := func(other backupstrategy.ManifestControlPlane) bool {
		return nameOf(other) == nameOf(p) && other.UID == p.UID
	}
	c := t.changeOf(p.DataStoreSchema)
	var spec sealing.Secrets
	outdated := false
	for _, item := range d.items {
		if !slices.ContainsFunc(item.ControlPlanes, same) {
			continue
		}
		document, err := s.document(ctx, t, d, item)
		if err != nil {
			return document, err
		}
		if storedSpec(spec, nameOf(p)) == nil {
			spec.ControlPlanes = document.ControlPlanes
		}
		keys := importer.KeysOf(document, nameOf(p))
		switch {
		case keys == nil:
		case c.confirms(keys[0].CACertificate()), item == d.nearest && !c.outdates(item):
			return document, nil
		case c.rootCA != nil || c.outdates(item):
			outdated = true
		default:
			t.warnf("the keys and spec of control plane %s are those stored with Backup %s of %s, and may differ from those of this state",
				nameOf(p), item.Backup, moment.Format(item.TakenAt))
			return document, nil
		}
	}
	if outdated {
		t.warnf("the keys of control plane %s are missing: the change log shows that it was recreated or got a new CA, "+
			"and no snapshot has those keys. Create its Secrets from your own copy, or use --to with a time before %s",
			nameOf(p), moment.Format(cmp.Or(c.deleted, c.published).Truncate(time.Second)))
	}
	return spec, nil
}

// confirms reports whether the control plane has published this CA.
func (c change) confirms(certificate []byte) bool {
	words := bytes.Fields(certificate) // the line breaks depend on the storage format
	return len(words) > 0 && !slices.ContainsFunc(words, func(word []byte) bool { return !bytes.Contains(c.rootCA, word) })
}

// outdates reports whether the keys may have changed since a snapshot.
func (c change) outdates(item *importer.Item) bool {
	return c.deleted.Truncate(time.Second).After(item.TakenAt) || c.published.Truncate(time.Second).After(item.TakenAt)
}
