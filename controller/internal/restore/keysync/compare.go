package keysync

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
)

const (
	// maxName limits the part of a key that a Diff keeps. It covers Kubernetes' longest group, resource and namespace
	// together.
	maxName = 400
	// maxRunning limits Diff.Running. It is more than the number of control planes that one etcd can serve.
	maxRunning = 10_000
)

// masterLeases is where running API servers publish their addresses, relative to their prefix.
const masterLeases = "masterleases/"

// Diff is the difference between the snapshot and the live keys.
type Diff struct {
	keyspace.Tally
	// Bytes is the size of the keys and values to write.
	Bytes int64
	// Running are the restored prefixes that have the lease of a running API server.
	Running []string
	deleted deletedObjects
	// wasEmpty is true if the running etcd has no key that the restore compares, or gets a whole control plane where it
	// has none.
	wasEmpty bool
	// newlyWhole are the prefixes that get a whole control plane and have none. Only a restore of all prefixes lists them.
	newlyWhole []string
	// encryptionKeys are the keys of the values to write. They are collected only for a partial restore.
	encryptionKeys []database.EncryptionKey
}

func (diff *Diff) addRunning(prefix string) {
	if len(diff.Running) < maxRunning && !slices.Contains(diff.Running, prefix) {
		diff.Running = append(diff.Running, prefix)
	}
}

// Compare returns the difference between all keys of both sides.
func (s *Syncer) Compare(ctx context.Context) (*Diff, error) {
	diff := &Diff{wasEmpty: true}
	s.missingUIDs = map[string]bool{}

	wasWhole, getsProof := wholePrefixes{}, wholePrefixes{}
	all := prefixSpan(s.prefix)
	live := observing(s.liveEntries(ctx, all), func(key []byte) {
		diff.wasEmpty = false
		wasWhole.observe(s.splitKey(key))
		s.noteRunningAPIServer(diff, key)
	})
	for change, err := range s.changes(s.snapshotEntries(all), live) {
		if err != nil {
			return nil, err
		}
		if err := s.addToDiff(diff, change); err != nil {
			return nil, err
		}
		getsProof.observe(s.splitKey(change.Key))
	}

	maps.DeleteFunc(getsProof, func(prefix string, _ bool) bool { return wasWhole[prefix] })
	if s.allPrefixes {
		diff.newlyWhole = slices.Sorted(maps.Keys(getsProof))
	} else if len(getsProof) > 0 {
		diff.wasEmpty = true
	}
	return diff, nil
}

// wholePrefixes has the prefixes below which a key proves a whole control plane.
type wholePrefixes map[string]bool

func (w wholePrefixes) observe(controlPlane, relativeKey []byte) {
	if len(w) < maxRunning && life.ProvesWhole(relativeKey) {
		w[string(clipKey(controlPlane))] = true
	}
}

// noteRunningAPIServer adds a prefix to diff.Running if a live key is the lease of an API server, and the restore
// covers the control plane of that API server.
func (s *Syncer) noteRunningAPIServer(diff *Diff, key []byte) {
	controlPlane, relativeKey := s.splitKey(key)
	if !bytes.HasPrefix(relativeKey, []byte(masterLeases)) {
		return
	}
	if s.isNewPrefix(controlPlane) || s.skips(controlPlane) {
		return
	}

	prefix := key[:len(key)-len(relativeKey)]
	diff.addRunning(string(clipKey(prefix)))
}

// addToDiff counts one difference and its bytes. If the running etcd lacks the snapshot's object, addToDiff also
// records its UID. Write uses these UIDs to write owners before their dependents.
func (s *Syncer) addToDiff(diff *Diff, change keyspace.Change) error {
	controlPlane, relativeKey := s.splitKey(change.Key)
	diff.Add(string(clipKey(controlPlane)), clipKey(relativeKey), change.Verdict)
	diff.Bytes += int64(len(change.Key))
	if change.Verdict == keyspace.Vanishes {
		if s.isKubernetesKey(change.Key) {
			diff.deleted.add(controlPlane, relativeKey)
		}
		return nil
	}

	value, err := change.Then.Value()
	if err != nil {
		return err
	}
	diff.Bytes += int64(len(value))
	s.noteEncryptionKey(diff, change.Key, value)

	// The missing UIDs matter only for a write beside running API servers, which is refused beyond this limit.
	if diff.Sum() > maxChangesWhileRunning {
		return nil
	}
	return s.noteMissingUID(change, value)
}

// isKubernetesKey reports whether a key is below a root that holds a control plane.
func (s *Syncer) isKubernetesKey(key []byte) bool {
	afterRoot := bytes.IndexByte(key[1:], '/') + len("//")
	return slices.Contains(s.controlPlanes, string(key[:afterRoot]))
}

func clipKey(key []byte) []byte {
	return key[:min(len(key), maxName)]
}

// sameValue compares the two values of a key. It reads neither if the live value is known to be the snapshot's.
func (s *Syncer) sameValue(inSnapshot, live keyspace.Entry) (equal bool, err error) {
	_, adjusted := s.adjustedValues[string(inSnapshot.Key)]
	if live.AsInSnapshot && !adjusted {
		return true, nil
	}
	return keyspace.SameValue(inSnapshot, live)
}
