package mirror_test

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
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
				names = append(names, n)
				keys = append(keys, mirror.Bucket{}.DataKey(n), mirror.Bucket{}.ManifestKey(n))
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

func TestTheNewestCopyDoesNotExpireIfAListingEndsBeforeItsManifest(t *testing.T) {
	names, keys := copiesIn("tenant-a")
	newest := names[2]
	manifestKey := mirror.Bucket{}.ManifestKey(newest)
	keys = slices.DeleteFunc(keys, func(key string) bool { return key == manifestKey })
	b := onSeaweedFS(t, envs3.SeaweedFS{Keys: keys, Unlisted: []string{manifestKey}, PageSize: 1000})

	entries, err := b.List(t.Context(), "")
	require.NoError(t, err)
	for _, expired := range mirror.Expired(entries, mirror.Retention{MaxAge: time.Hour}, created.AddDate(1, 0, 0)) {
		require.NotEqual(t, newest, expired.Name)
	}
}

func TestPruningKeepsTheSegmentsOfABaseThatAListingOfObjectsSkips(t *testing.T) {
	recordOf := func(name mirror.Name, revision int64) string {
		return fmt.Sprintf("~changelog/bases/%s/0123456789abcdef-01234567-00000000000000aa-%019d.x.base.age",
			name, revision)
	}
	names, _ := copiesIn("tenant-a", "tenant-b")
	expired := names[0]
	kept := names[1]
	ofAnotherTenant := names[6]
	b := onSeaweedFS(t, envs3.SeaweedFS{
		Keys:     []string{recordOf(expired, 10), recordOf(ofAnotherTenant, 10)},
		Unlisted: []string{recordOf(kept, 20)},
		PageSize: 1000,
	})

	bases, err := b.ListBases(t.Context())
	require.NoError(t, err)
	copies := []mirror.Entry{{Name: kept}, {Name: ofAnotherTenant}}
	prunings := mirror.ExpiredLogs(bases, copies, mirror.Retention{MaxAge: time.Hour}, created.AddDate(1, 0, 0))
	require.Len(t, prunings, 1)
	require.EqualValues(t, 20, prunings[0].Through)
}

func TestADamagedSegmentIsFoundAlthoughTheListingOfSegmentsEndsEarly(t *testing.T) {
	s := newSite(t, envs3.Options{Locks: true})
	name, segments := s.writeLog(t, store.Lock{})
	s.put(t, segments[2], []byte("damaged"))

	target, err := url.Parse(s.server.Endpoint)
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		if query.Has("list-type") && strings.Contains(query.Get("prefix"), "/segments/") {
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			return
		}
		forward.ServeHTTP(w, r)
	}))
	defer front.Close()
	s.config.Endpoint = front.URL
	s.Store = s3.New(s.config)

	require.ErrorIs(t, s.CheckLog(t.Context(), name), mirror.ErrDamaged)
}

func TestTheLogOfACopyThatAListingMissedIsNotPruned(t *testing.T) {
	m := storetest.NewMemory()
	ctx := t.Context()
	s := &site{Store: m, key: newKey(t)}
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
