package kube

import (
	"iter"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// Snapshot gives access to the sorted keys of a snapshot, or of the running etcd.
type Snapshot interface {
	Range(from, to []byte) iter.Seq2[keyspace.Entry, error]
}

// KeysBelow yields the keys below a prefix, which ends with a slash.
func KeysBelow(snapshot Snapshot, prefix string) iter.Seq2[keyspace.Entry, error] {
	// The character 0 follows the slash in ASCII, so this is the first key that is not below the prefix.
	end := strings.TrimSuffix(prefix, "/") + "0"
	return snapshot.Range([]byte(prefix), []byte(end))
}
