package keysync

import (
	"context"
	"fmt"
	"slices"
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
	if s.hasWholeControlPlane() {
		return
	}
	s.unresolved = refuseRemains(from)
}

// checkRemains refuses to replace a whole control plane with what the deletion of a predecessor has left below the same prefix.
func (s *Syncer) checkRemains(ctx context.Context) (*checkpoint.Refusal, error) {
	if s.allPrefixes || s.filter != nil || s.hasWholeControlPlane() {
		return nil, nil
	}
	_, liveIsWhole, err := readKey(ctx, s.space, []byte(string(s.prefix)+adminRole))
	if err != nil {
		return nil, err
	}
	if !liveIsWhole {
		return nil, nil
	}
	return refuseRemains(string(s.prefix)), nil
}

func refuseRemains(prefix string) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: backupsv1alpha1.ReasonPrefixNotFound, Message: fmt.Sprintf(
		"the keys below %s are only what the deletion of a control plane has left. Choose a Backup or a time before that", printable(prefix))}
}

// adminRole is the key of a ClusterRole that an API server creates only when it starts.
const adminRole = "clusterroles/cluster-admin"

// republished are the ConfigMaps in kube-system that a running API server or controller manager writes again as soon as they are deleted.
var republished = []string{
	"extension-apiserver-authentication", "kube-apiserver-legacy-service-account-token-tracking", "kube-root-ca.crt",
}

// hasWholeControlPlane tells a control plane from the few keys that its Pods write between Kamaji's deletion of all keys and their own
// end. It looks for an object that they would not have written again: the ClusterRole that an API server creates only when it starts, or
// another ConfigMap in kube-system.
func (s *Syncer) hasWholeControlPlane() bool {
	role := string(s.prefix) + adminRole
	for range s.snapshot.Range([]byte(role), []byte(role+"\x00")) {
		return true
	}
	configMaps := []byte(string(s.prefix) + "configmaps/kube-system/")
	for e, err := range s.snapshot.Range(configMaps, rangeEnd(configMaps)) {
		if err != nil {
			return true // The comparison fails with the same error.
		}
		if !slices.Contains(republished, string(e.Key[len(configMaps):])) {
			return true
		}
	}
	return false
}

// admitsNewNodes reports whether a key is a successor's bootstrap token. Its new machines join with that, and nothing would recreate it.
func (s *Syncer) admitsNewNodes(c keyspace.Change) bool {
	return s.moved && c.Verdict == keyspace.Vanishes && s.isBelow(c.Key, "secrets/kube-system/bootstrap-token-")
}

// inherits reports whether a successor lacks a key. It has no record of attachments and allocations, so it gets its predecessor's.
func (s *Syncer) inherits(c keyspace.Change) bool { return s.moved && c.Verdict == keyspace.Appears }
