package state

import (
	"bytes"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// These etcd keys show in a change log what happened to a control plane. Each follows the control plane's schema, which
// is the prefix of its data in etcd.
const (
	// No API server deletes this namespace. So its deletion means that Kamaji has deleted all data of the control
	// plane, as it does when the TenantControlPlane is deleted.
	systemNamespaceKey = "/namespaces/kube-system"
	// The controller manager publishes the control plane's CA in this ConfigMap.
	rootCAKey = "/configmaps/kube-system/kube-root-ca.crt"
)

// controlPlaneChange is what a change log shows of one control plane. Each time is that of the last such event, or
// zero.
type controlPlaneChange struct {
	// deleted stays set after a later creation, which does not prove that there is a new control plane. The API server
	// outlives the deletion by some seconds, and creates its namespaces again.
	deleted time.Time
	created time.Time
	// published is when the ConfigMap with the CA was written, and rootCA is that ConfigMap as etcd stores it.
	published time.Time
	rootCA    []byte
}

// gone reports whether the control plane was deleted, and has not been created again since.
func (c controlPlaneChange) gone() bool {
	return !c.deleted.IsZero() && c.created.IsZero()
}

// confirmsCA reports whether the control plane has published this CA certificate.
func (c controlPlaneChange) confirmsCA(certificate []byte) bool {
	// The certificate is compared word by word, because its line breaks depend on the storage format.
	words := bytes.Fields(certificate)
	for _, word := range words {
		if !bytes.Contains(c.rootCA, word) {
			return false
		}
	}
	return len(words) > 0
}

// outdatesKeysOf reports whether the control plane's keys may have changed since a snapshot was taken.
func (c controlPlaneChange) outdatesKeysOf(snapshot *importer.Item) bool {
	deletedSince := c.deleted.Truncate(time.Second).After(snapshot.TakenAt)
	publishedSince := c.published.Truncate(time.Second).After(snapshot.TakenAt)
	return deletedSince || publishedSince
}

// changesBySchema is what a change log shows of all control planes.
type changesBySchema map[string]controlPlaneChange

// addRevision takes note of the next revision in the log.
func (changes changesBySchema) addRevision(revision changelog.Revision) {
	for _, event := range revision.Events {
		if schema, found := schemaOf(event.Key, systemNamespaceKey); found {
			changes.addNamespaceEvent(schema, event, revision.Received)
		}
		if schema, found := schemaOf(event.Key, rootCAKey); found {
			changes.addRootCAEvent(schema, event, revision.Received)
		}
	}
}

// addNamespaceEvent notes the deletion or creation of a control plane. Either discards the CA that was published
// before.
func (changes changesBySchema) addNamespaceEvent(schema string, event changelog.Event, at time.Time) {
	isCreation := event.Version == 1
	switch {
	case event.Deleted:
		changes[schema] = controlPlaneChange{deleted: at}
	case isCreation:
		changes[schema] = controlPlaneChange{deleted: changes[schema].deleted, created: at}
	}
}

// addRootCAEvent notes a published CA. A value that is encrypted at rest shows nothing, and is ignored.
func (changes changesBySchema) addRootCAEvent(schema string, event changelog.Event, at time.Time) {
	if !bytes.Contains(event.Value, []byte("-----BEGIN CERTIFICATE-----")) {
		return
	}
	change := changes[schema]
	change.rootCA = bytes.Clone(event.Value)
	change.published = at
	changes[schema] = change
}

// schemaOf returns the schema in an etcd key of the form /<schema><suffix>, and whether the key has that form.
func schemaOf(key []byte, suffix string) (string, bool) {
	prefix, found := bytes.CutSuffix(key, []byte(suffix))
	if !found {
		return "", false
	}
	schema, startsWithSlash := strings.CutPrefix(string(prefix), "/")
	return schema, startsWithSlash && !strings.Contains(schema, "/")
}

// changeOf returns what the change log shows of a schema, between the log's base and the recovered state.
func (s *State) changeOf(schema string) controlPlaneChange {
	if s.Position == nil {
		return controlPlaneChange{}
	}
	return s.Position.changes[schema]
}
