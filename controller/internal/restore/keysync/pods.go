package keysync

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// restartPod gives a Pod that has to run again the status of a new one. It reports whether the key still differs, which it does not if an
// earlier attempt has written that. The values are not kept with the inspection's, because a control plane may have very many Pods.
func (s *Syncer) restartPod(c *keyspace.Change) (differs bool, _ error) {
	_, rest := s.split(c.Key)
	if c.Verdict == keyspace.Vanishes || !selection.IsPod(rest) {
		return true, nil
	}
	then, err := c.Then.Value()
	if err != nil {
		return false, err
	}
	var live []byte
	if c.Verdict == keyspace.Changes {
		live, err = c.Now.Value()
		if err != nil {
			return false, err
		}
	}
	value := selection.RestartedPod(then, live)
	c.Then.Value = func() ([]byte, error) { return value, nil }
	return c.Verdict == keyspace.Appears || !bytes.Equal(value, live), nil
}
