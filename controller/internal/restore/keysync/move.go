package keysync

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// move presents a snapshot as if it had only one control plane, below the Syncer's prefix.
func (s *Syncer) move(f *artifact.Facts, from string) {
	s.moved = true
	s.snapshot.MoveTo(string(s.prefix))
	old, root := strings.Trim(from, "/"), strings.Trim(string(s.prefix), "/")
	f.Roots, f.MoreRoots, f.Kubernetes = map[string]int64{root: f.Roots[old]}, false, []string{root}
	f.Encryption = map[string][]database.EncryptionKey{root: f.Encryption[old]}
	// After Kamaji has deleted the keys, the API server writes a few again until it stops. A whole cluster has ConfigMaps here.
	marker := []byte(string(s.prefix) + "configmaps/kube-system/")
	for range s.snapshot.Range(marker, rangeEnd(marker)) {
		return
	}
	s.unresolved = &checkpoint.Refusal{Reason: backupsv1alpha1.ReasonPrefixNotFound, Message: fmt.Sprintf(
		"the keys below %s are only what the deletion of a control plane has left. Choose a Backup or a time before that", printable(from))}
}

// admitsNewNodes reports whether a key is a successor's bootstrap token. Its new machines join with that, and nothing would recreate it.
func (s *Syncer) admitsNewNodes(c keyspace.Change) bool {
	return s.moved && c.Verdict == keyspace.Vanishes && s.isBelow(c.Key, "secrets/kube-system/bootstrap-token-")
}

// inherits reports whether a successor lacks a key. It has no record of attachments and allocations, so it gets its predecessor's.
func (s *Syncer) inherits(c keyspace.Change) bool { return s.moved && c.Verdict == keyspace.Appears }
