package selection

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// restartDeadline returns the value to write for a snapshot's Job. Each value is nil if its side lacks the key.
//
// Kubernetes counts activeDeadlineSeconds from status.startTime, so a recreated Job would fail at once. The restore
// therefore removes that field, and the Job controller sets it to the current time.
func (insp *inspection) restartDeadline(key, snapshotValue, liveValue []byte) []byte {
	// The method Replace writes the snapshot as it is, so it cannot adjust a value.
	if insp.methodReplace {
		return snapshotValue
	}

	restarted := kube.WithoutStartTime(snapshotValue)
	if restarted == nil {
		return snapshotValue
	}

	// A Job that still exists keeps its deadline. If an interrupted restore has already recreated the Job, it gets the
	// same adjusted value again, so that it no longer differs.
	sameJob := keyspace.UIDOf(liveValue) == keyspace.UIDOf(snapshotValue)
	alreadyRecreated := bytes.Equal(liveValue, restarted)
	if sameJob && !alreadyRecreated {
		return snapshotValue
	}

	insp.adjustValue(string(key), restarted)
	return restarted
}
