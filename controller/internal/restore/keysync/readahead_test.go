package keysync

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

var errRangeBroke = errors.New("the range broke")

// breakingSpace yields keys that fill half a batch each, and then fails.
type breakingSpace struct {
	etcd.KeySpace
	keys  int
	read  int
	ended bool
}

func (s *breakingSpace) Range(ctx context.Context, _, _ []byte) iter.Seq2[etcd.KeyValue, error] {
	return func(yield func(etcd.KeyValue, error) bool) {
		defer func() { s.ended = true }()
		value := make([]byte, readAheadBytes/2)
		for s.read < s.keys && ctx.Err() == nil {
			s.read++
			if !yield(etcd.KeyValue{Value: value, Revision: int64(s.read)}, nil) {
				return
			}
		}
		yield(etcd.KeyValue{}, errRangeBroke)
	}
}

func TestReadAheadYieldsAllKeysBeforeAnError(t *testing.T) {
	ahead := readAhead{KeySpace: &breakingSpace{keys: 5}}
	var revisions []int64
	var lastErr error
	for kv, err := range ahead.Range(t.Context(), nil, nil) {
		lastErr = err
		if err == nil {
			revisions = append(revisions, kv.Revision)
		}
	}
	require.Equal(t, []int64{1, 2, 3, 4, 5}, revisions)
	require.ErrorIs(t, lastErr, errRangeBroke)
}

func TestReadAheadHoldsThreeBatchesAndEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		space := &breakingSpace{keys: 100}
		ahead := readAhead{KeySpace: space}
		for _, err := range ahead.Range(t.Context(), nil, nil) {
			require.NoError(t, err)
			synctest.Wait()
			break
		}
		require.True(t, space.ended)
		require.Equal(t, 6, space.read)
	})
}
