package keysync

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// restartPod gives a restored Pod the status of a new Pod, if it has to run again. It edits the change in place, and
// ignores other resources. stillDiffers is false if an earlier attempt has already written the adjusted value. The
// adjusted value of a Pod is computed each time and is not kept, because a control plane may have very many Pods.
func (s *Syncer) restartPod(change *keyspace.Change) (stillDiffers bool, _ error) {
	_, relativeKey := s.splitKey(change.Key)
	if change.Verdict == keyspace.Vanishes || !kube.IsPod(relativeKey) {
		return true, nil
	}

	snapshotValue, err := change.Then.Value()
	if err != nil {
		return false, err
	}
	liveValue, err := liveValueOf(*change)
	if err != nil {
		return false, err
	}

	adjusted := kube.RestartedPod(snapshotValue, liveValue)
	change.Then.Value = func() ([]byte, error) { return adjusted, nil }
	return change.Verdict == keyspace.Appears || !bytes.Equal(adjusted, liveValue), nil
}
