package worker

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"iter"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// fakePrivateStore has the same content under every key, and as many objects under every prefix.
type fakePrivateStore struct {
	bucketReader
	content []byte
	objects int
}

func (f fakePrivateStore) Head(context.Context, string) (store.Info, error) {
	return store.Info{Size: int64(len(f.content))}, nil
}

func (f fakePrivateStore) Get(context.Context, string, store.Range) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(f.content)), nil
}

func (f fakePrivateStore) ListAfter(_ context.Context, prefix, _ string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for i := range f.objects {
			if !yield(store.Listed{Key: fmt.Sprint(prefix, i)}, nil) {
				return
			}
		}
	}
}

const relayedKey = "a/etcd/~uid/b.db.zst.age"

// relayOf returns both ends of the relay of a download.
func relayOf(t *testing.T, bucket bucketReader) (*relay, *relayClient) {
	r := newRelay(Download{Object: Object{Key: relayedKey, Relayed: true, private: bucket}})
	t.Cleanup(r.close)
	replies := make(chan Task, 1)
	return r, &relayClient{replies: replies, send: func(answer response) { replies <- r.serve(t.Context(), *answer.Call) }}
}

func TestAWorkerReadsOnlyTheObjectsOfItsTask(t *testing.T) {
	_, client := relayOf(t, fakePrivateStore{objects: 1})
	for key, allowed := range map[string]bool{
		relayedKey:                           true,
		"a/etcd/~uid/changelog/bases/x.base": true,
		relayedKey + ".secrets":              false,
		"a/etcd/~uid/c.db.zst.age":           false,
		"a/etcd/~uid/changelog/../c.db":      false,
		"a/etcd/~earlier/changelog/bases/x":  false,
		"b/etcd/~uid/changelog/bases/x.base": false,
		"":                                   false,
	} {
		_, headErr := client.Head(t.Context(), key)
		_, getErr := client.Get(t.Context(), key, store.Range{})
		require.Equal(t, allowed, headErr == nil, key)
		require.Equal(t, allowed, getErr == nil, key)
		for _, err := range client.List(t.Context(), key) {
			require.Equal(t, allowed && key != relayedKey, err == nil, key)
		}
	}
}

func TestTheRelayServesLongObjectsAndListings(t *testing.T) {
	bucket := fakePrivateStore{content: bytes.Repeat([]byte("0123456789"), relayChunkBytes/4), objects: 2*relayPageSize + 1}
	r, client := relayOf(t, bucket)
	body, err := client.Get(t.Context(), relayedKey, store.Range{})
	require.NoError(t, err)
	content, err := io.ReadAll(body)
	require.NoError(t, err)
	require.True(t, bytes.Equal(bucket.content, content))

	const prefix = "a/etcd/~uid/changelog/"
	listed := 0
	for entry, err := range client.List(t.Context(), prefix) {
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(prefix, listed), entry.Key)
		listed++
	}
	require.Equal(t, bucket.objects, listed)
	for _, err := range client.List(t.Context(), prefix) {
		require.NoError(t, err)
		break
	}
	require.Empty(t, r.streams)

	for range maxRelayStreams {
		_, err := client.Get(t.Context(), relayedKey, store.Range{})
		require.NoError(t, err)
	}
	_, err = client.Get(t.Context(), relayedKey, store.Range{})
	require.ErrorContains(t, err, "too many open downloads")
}

func TestAWorkerGetsNoKeyOfAPrivateStore(t *testing.T) {
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	config := s3.Config{Endpoint: "https://s3.example", AccessKeyID: "the-id", SecretAccessKey: "the-secret"}
	withKey := Object{Key: relayedKey, Bucket: Bucket{Config: config}}
	sent := func(object Object) string {
		var wire strings.Builder
		var task Task = Audit{Previous: object, Log: Log{Beside: object}}
		require.NoError(t, gob.NewEncoder(&wire).Encode(&task))
		return wire.String()
	}
	require.Contains(t, sent(withKey), "the-secret")

	wire := sent(withKey.In(private.Store{Store: s3.New(config), Keys: private.Keys{Identities: []age.Identity{identity}}}))
	for _, secret := range []string{"the-id", "the-secret", "AGE-SECRET-KEY"} {
		require.NotContains(t, wire, secret)
	}
}
