package state

import (
	"bytes"
	"regexp"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// These etcd keys follow a control plane's schema, which is the prefix of its data in etcd.
const (
	// The controller manager publishes the control plane's CA in this ConfigMap.
	rootCAKey = "/configmaps/kube-system/kube-root-ca.crt"
	// Kamaji writes the control plane's version into this ConfigMap.
	kubeadmConfigKey = "/configmaps/kube-system/kubeadm-config"
)

var kubeadmVersion = regexp.MustCompile(`(?m)^kubernetesVersion: (v1\.\d{1,3}\.\d{1,3})`)

// controlPlaneChange is what a change log shows of one control plane. Each time is that of the last such event, or
// zero.
type controlPlaneChange struct {
	written   time.Time
	deletions []loggedDeletion

	// A deletion resets the fields below. A value that is encrypted at rest shows neither a CA nor a version.
	created time.Time
	// published is when the ConfigMap with the CA was written, and rootCA is that ConfigMap as etcd stores it.
	published time.Time
	rootCA    []byte
	version   string
}

// loggedDeletion adds the time of the control plane's last write before the deletion, which may be zero.
type loggedDeletion struct {
	changelogstate.Deletion
	lastWrite time.Time
	// created is the control plane's field of that name, before the deletion reset it.
	created time.Time
	// byRestore means that a restore has deleted the keys, and has not finished writing them again.
	byRestore bool
}

// positionInLog returns the time and the revision that a deletion must follow to be later than a snapshot. base is the
// snapshot that the log is read from, and which all its deletions follow.
func positionInLog(snapshot, base *importer.Item) (time.Time, int64) {
	if snapshot == base {
		return time.Time{}, 0
	}
	return snapshot.TakenAt, snapshot.Revision()
}

// deletionAfter returns the first deletion of a schema after a snapshot and up to the recovered state, or nil.
func (s *State) deletionAfter(snapshot *importer.Item, schema backupstrategy.Schema) *loggedDeletion {
	for _, deletion := range s.changeOf(schema).deletions {
		if deletion.Follows(positionInLog(snapshot, s.Snapshot)) {
			return &deletion
		}
	}
	return nil
}

// lastDeleted returns the time of the last deletion, or zero.
func (c controlPlaneChange) lastDeleted() time.Time {
	if len(c.deletions) == 0 {
		return time.Time{}
	}
	return c.deletions[len(c.deletions)-1].At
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
	deletedSince := c.lastDeleted().Truncate(time.Second).After(snapshot.TakenAt)
	publishedSince := c.published.Truncate(time.Second).After(snapshot.TakenAt)
	return deletedSince || publishedSince
}

// addPut takes note of a write to the key that has a path below the schema.
func (c *controlPlaneChange) addPut(path []byte, event changelog.Event, at time.Time) {
	switch string(path) {
	case changelogstate.SystemNamespaceKey:
		if isCreation := event.Version == 1; isCreation {
			c.created = at
		}
	case rootCAKey:
		if bytes.Contains(event.Value, []byte("-----BEGIN CERTIFICATE-----")) {
			c.rootCA = bytes.Clone(event.Value)
			c.published = at
		}
	case kubeadmConfigKey:
		if match := kubeadmVersion.FindSubmatch(event.Value); match != nil {
			c.version = string(match[1])
		}
	}
}

// changesBySchema is what a change log shows of all control planes. Keys without a schema count for the empty one.
type changesBySchema map[backupstrategy.Schema]*controlPlaneChange

func (changes changesBySchema) of(schema []byte) *controlPlaneChange {
	change := changes[backupstrategy.Schema(schema)]
	if change == nil {
		change = &controlPlaneChange{}
		changes[backupstrategy.Schema(schema)] = change
	}
	return change
}

// addRevision takes note of the next revision in the log, which wipes has already observed.
func (changes changesBySchema) addRevision(revision changelog.Revision, wipes *changelogstate.Wipes) {
	for _, deletion := range changelogstate.DeletionsIn(revision) {
		change := changes.of([]byte(deletion.Schema))
		logged := loggedDeletion{Deletion: deletion, lastWrite: change.written, created: change.created}
		*change = controlPlaneChange{deletions: append(change.deletions, logged)}
	}
	for _, event := range revision.Events {
		schema, path := changelogstate.SplitKey(event.Key)
		change := changes.of(schema)
		change.written = revision.Received
		// A restore that writes kube-system again does not create a control plane.
		isRestoredNamespace := string(path) == changelogstate.SystemNamespaceKey && isRestoring(wipes, backupstrategy.Schema(schema))
		if !event.Deleted && !isRestoredNamespace {
			change.addPut(path, event, revision.Received)
		}
	}
}

// isRestoring reports whether the last client to write below a schema is a restore that has wiped it.
func isRestoring(wipes *changelogstate.Wipes, schema backupstrategy.Schema) bool {
	rewrite := wipes.Rewrite(schema)
	return rewrite != nil && rewrite.Certain && !rewrite.Ended()
}

// dropUndoneDeletions removes the deletions after which a restore has written the keys again. Call it after the last
// revision.
func (changes changesBySchema) dropUndoneDeletions(wipes *changelogstate.Wipes) {
	for schema, change := range changes {
		var kept []loggedDeletion
		var created time.Time
		for _, deletion := range change.deletions {
			if hasDeletion(wipes, deletion.Deletion) {
				kept = append(kept, deletion)
				created = time.Time{}
			} else {
				created = Later(created, deletion.created)
			}
		}
		if len(kept) > 0 {
			kept[len(kept)-1].byRestore = isRestoring(wipes, schema)
		}
		change.deletions = kept
		change.created = Later(change.created, created)
	}
}

// hasDeletion reports whether wipes has seen a deletion, and no restore that undoes it.
func hasDeletion(wipes *changelogstate.Wipes, deletion changelogstate.Deletion) bool {
	return slices.ContainsFunc(wipes.Deletions(deletion.Schema), func(other changelogstate.Deletion) bool {
		return other.Revision == deletion.Revision
	})
}

// changeOf returns what the change log shows of a schema, between the log's base and the recovered state.
func (s *State) changeOf(schema backupstrategy.Schema) controlPlaneChange {
	if s.Position == nil || s.Position.changes[schema] == nil {
		return controlPlaneChange{}
	}
	return *s.Position.changes[schema]
}
