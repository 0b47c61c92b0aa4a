package mirror_test

import (
	"fmt"
	"math"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// copiesIn returns the names and keys of three copies in each of two applications of some namespaces.
func copiesIn(namespaces ...string) (names []mirror.Name, keys []string) {
	for _, namespace := range namespaces {
		for _, application := range []string{"etcd", "etcd-b"} {
			for i := range 3 {
				n := mirror.Name{
					Namespace: namespace, Application: application, Lineage: "l", Time: created.Add(time.Duration(i) * time.Hour), ID: "0123456789abcdef",
				}
				names, keys = append(names, n), append(keys, mirror.Bucket{}.DataKey(n), mirror.Bucket{}.ManifestKey(n))
			}
		}
	}
	return names, keys
}

func onSeaweedFS(t *testing.T, fake envs3.SeaweedFS) mirror.Bucket {
	t.Helper()
	server := httptest.NewServer(fake)
	t.Cleanup(server.Close)
	return mirror.Bucket{Store: s3.New(s3.Config{
		Endpoint: server.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: "id", SecretAccessKey: "secret", MaxAttempts: 1,
	})}
}

func requireCopies(t *testing.T, want []mirror.Name, entries []mirror.Entry, err error) {
	t.Helper()
	require.NoError(t, err)
	var complete []mirror.Name
	for _, e := range entries {
		if e.Complete {
			complete = append(complete, e.Name)
		}
	}
	require.Len(t, complete, len(want))
	require.ElementsMatch(t, want, complete)
}

func TestEveryNamespaceIsListedWhereverAPageOfVersionsEnds(t *testing.T) {
	names, keys := copiesIn("tenant-a", "tenant-a-b", "tenant-a-b-c", "tenant-a-c", "tenant-b")
	for _, fake := range []envs3.SeaweedFS{{PageSize: 2}, {PageSize: 5}, {PageSize: 11}, {PageSize: 5, NoDelimiter: true}} {
		t.Run(fmt.Sprint(fake.PageSize, fake.NoDelimiter), func(t *testing.T) {
			fake.Keys = keys
			b := onSeaweedFS(t, fake)
			entries, err := b.ListAll(t.Context(), "")
			requireCopies(t, names, entries, err)
			entries, err = b.ListAll(t.Context(), "tenant-a")
			requireCopies(t, names[:6], entries, err)
		})
	}
}

func TestANamespaceBehindDeleteMarkersIsListed(t *testing.T) {
	visible, keys := copiesIn("tenant-a")
	deleted, hidden := copiesIn("tenant-a-b")
	b := onSeaweedFS(t, envs3.SeaweedFS{Keys: keys, Hidden: hidden, PageSize: 5})
	entries, err := b.List(t.Context(), "")
	requireCopies(t, visible, entries, err)
	entries, err = b.ListAll(t.Context(), "")
	requireCopies(t, append(visible, deleted...), entries, err)
}

func TestCopiesAreFoundIfTheStoreListsTheLogsFirst(t *testing.T) {
	names, keys := copiesIn("tenant-a", "tenant-b")
	b := onSeaweedFS(t, envs3.SeaweedFS{Keys: append(keys, "~changelog/keys/0123456789abcdef.pem"), PageSize: 1000, Collated: true})
	entries, err := b.List(t.Context(), "")
	requireCopies(t, names, entries, err)

	b.Store = struct{ mirror.Store }{b.Store} // cannot list directories
	entries, err = b.List(t.Context(), "")
	requireCopies(t, names, entries, err)
}

func TestTheLogOfACopyThatAListingMissedIsNotPruned(t *testing.T) {
	m, ctx := storetest.NewMemory(), t.Context()
	s := &site{Bucket: mirror.Bucket{Store: m}, key: newKey(t)}
	s.write(t, "u", baseContent)
	s.writeLog(t, store.Lock{})
	bases, err := s.ListBases(ctx)
	require.NoError(t, err)
	before := m.Keys()
	done, err := s.Prune(ctx, mirror.Pruning{
		Log: bases[0].Log, Records: []string{bases[0].Key}, Through: math.MaxInt64, Before: time.Now().Add(time.Hour),
	})
	require.NoError(t, err)
	require.False(t, done)
	require.ElementsMatch(t, before, m.Keys())
}
