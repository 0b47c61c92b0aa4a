package keysync

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// maxEncryptionKeys limits the encryption keys in a Diff. A control plane has about three.
const maxEncryptionKeys = 1000

// noteEncryptionKey adds the encryption key that an API server needs to read a value of a partial restore.
func (s *Syncer) noteEncryptionKey(diff *Diff, key, value []byte) {
	if s.filter == nil || len(diff.encryptionKeys) == maxEncryptionKeys {
		return
	}

	needed := database.EncryptionKey{Name: database.EncryptionKeyOf(value), Secrets: s.isBelow(key, "secrets/")}
	if needed.Secrets {
		needed.Name = cmp.Or(needed.Name, database.Identity)
	}
	if needed.Name != "" && !slices.Contains(diff.encryptionKeys, needed) {
		diff.encryptionKeys = append(diff.encryptionKeys, needed)
	}
}

// withWrittenEncryptionKeys returns the facts with only the encryption keys of the values that a Diff writes.
func (s *Syncer) withWrittenEncryptionKeys(facts database.Facts, diff *Diff) database.Facts {
	root, _, _ := strings.Cut(strings.TrimPrefix(string(s.prefix), "/"), "/")
	facts.Encryption = map[string][]database.EncryptionKey{root: diff.encryptionKeys}
	return facts
}
