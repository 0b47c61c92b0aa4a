package database

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLastRevisionsOfMoreKeysThanFitInMemory(t *testing.T) {
	const keys = counterLimit + 10
	key := func(n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }
	revisions := func(visit func(Revision) error) error {
		for n := range keys {
			if err := visit(Revision{Key: key(n)}); err != nil {
				return err
			}
		}
		require.NoError(t, visit(Revision{Key: key(0), Deleted: true}))
		require.NoError(t, visit(Revision{Key: key(1), Lease: 8}))
		return visit(Revision{Key: key(keys - 1)})
	}
	var unchanged int
	var changed []Last
	require.NoError(t, LastRevisions(t.TempDir(), revisions, func(last Last) {
		if last.Number >= 2 && last.Number < keys-1 {
			unchanged++
		} else if len(changed) < 10 {
			changed = append(changed, last)
		}
	}))
	require.Equal(t, keys-3, unchanged)
	require.ElementsMatch(t, []Last{{Number: keys, Deleted: true}, {Number: keys + 1, Leased: true}, {Number: keys + 2}}, changed)
}
