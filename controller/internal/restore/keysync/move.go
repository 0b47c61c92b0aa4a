package keysync

import (
	"bytes"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
)

// This file restores the keys of a deleted control plane, the predecessor, into a new control plane, its successor.

// move presents the snapshot and its facts as if the snapshot had only one control plane, below the Syncer's prefix.
// The snapshot must have been opened with fromPrefix.
func (s *Syncer) move(facts *database.Facts, fromPrefix string) {
	s.moved = true
	s.snapshot.MoveTo(string(s.prefix))

	oldRoot := strings.Trim(fromPrefix, "/")
	newRoot := strings.Trim(string(s.prefix), "/")
	facts.Roots = map[string]int64{newRoot: facts.Roots[oldRoot]}
	facts.MoreRoots = false
	facts.Kubernetes = []string{newRoot}
	facts.Encryption = map[string][]database.EncryptionKey{newRoot: facts.Encryption[oldRoot]}

	if !life.IsWholeIn(s.snapshot, string(s.prefix)) {
		s.snapshotRefusal = refuseRemains(fromPrefix)
	}
}

// fullKey puts the Syncer's prefix before a path.
func (s *Syncer) fullKey(path string) []byte {
	return []byte(string(s.prefix) + path)
}

// revokesTokenOfSuccessor reports whether a change would delete or overwrite a bootstrap token of a successor. Its new
// machines join with that token, and nothing would recreate it. Any other control plane loses its newer tokens, because
// the restore may be meant to lock an intruder out.
func (s *Syncer) revokesTokenOfSuccessor(change keyspace.Change, relativeKey []byte) bool {
	isToken := bytes.HasPrefix(relativeKey, []byte("secrets/kube-system/bootstrap-token-"))
	if !isToken || change.Verdict == keyspace.Appears {
		return false
	}

	prefix := bytes.TrimSuffix(change.Key, relativeKey)
	return s.moved || slices.Contains(s.recreatedPrefixes, string(prefix))
}

// inheritsFromPredecessor reports whether a change creates a key that the successor lacks. A successor has no record
// of attachments and allocations, so it gets even the objects that a live restore otherwise never writes. That
// does not apply if the machines are gone which those objects describe.
func (s *Syncer) inheritsFromPredecessor(change keyspace.Change) bool {
	return s.moved && !s.machinesGone && change.Verdict == keyspace.Appears
}
