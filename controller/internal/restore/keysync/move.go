package keysync

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file restores the keys of a deleted control plane, the predecessor, into a new control plane, its successor.
//
// When a control plane is deleted, Kamaji deletes all its keys before its Pods have ended. Those Pods then write a few
// keys again. These keys are the remains of the control plane, and must never be mistaken for its data.

// adminRole is the key of a ClusterRole that an API server creates only when it starts.
const adminRole = "clusterroles/cluster-admin"

// republishedConfigMaps are the ConfigMaps in kube-system that a running API server or controller manager writes again
// as soon as they are deleted.
var republishedConfigMaps = []string{
	"extension-apiserver-authentication",
	"kube-apiserver-legacy-service-account-token-tracking",
	"kube-root-ca.crt",
}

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

	if !s.hasWholeControlPlane() {
		s.snapshotRefusal = refuseRemains(fromPrefix)
	}
}

// checkRemains refuses a snapshot that has only remains below the prefix, if the live control plane is whole.
func (s *Syncer) checkRemains(ctx context.Context) (*checkpoint.Refusal, error) {
	replacesOneControlPlane := !s.allPrefixes && s.filter == nil
	if !replacesOneControlPlane || s.hasWholeControlPlane() {
		return nil, nil
	}

	_, liveIsWhole, err := readKey(ctx, s.space, s.fullKey(adminRole))
	if err != nil {
		return nil, err
	}
	if !liveIsWhole {
		return nil, nil
	}
	return refuseRemains(string(s.prefix)), nil
}

func refuseRemains(prefix string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonPrefixNotFound,
		"the keys below %s are only what the deletion of a control plane has left. "+
			"Choose a Backup or a time before that",
		text.Escape(prefix))
}

// hasWholeControlPlane reports whether the snapshot has more than the remains of a control plane. It looks for an
// object that cannot be among the remains: the ClusterRole adminRole, or a ConfigMap in kube-system other than the
// republishedConfigMaps.
func (s *Syncer) hasWholeControlPlane() bool {
	if s.snapshotHasKeys(singleKeySpan(s.fullKey(adminRole))) {
		return true
	}

	configMaps := s.fullKey("configmaps/kube-system/")
	for entry, err := range s.snapshot.Range(configMaps, rangeEnd(configMaps)) {
		if err != nil {
			return true // The comparison fails with the same error.
		}
		name := string(entry.Key[len(configMaps):])
		if !slices.Contains(republishedConfigMaps, name) {
			return true
		}
	}
	return false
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
// of attachments and allocations, so it gets even the objects that a live restore otherwise never writes.
func (s *Syncer) inheritsFromPredecessor(change keyspace.Change) bool {
	return s.moved && change.Verdict == keyspace.Appears
}
