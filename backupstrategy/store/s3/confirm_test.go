package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

func listKeys(t *testing.T, s *s3.Store, prefix string) ([]string, error) {
	var keys []string
	for listed, err := range s.List(t.Context(), prefix) {
		if err != nil {
			return keys, err
		}
		keys = append(keys, listed.Key)
	}
	return keys, nil
}

func TestAListingIsCompleteAlthoughEachDirectoryEndsEarly(t *testing.T) {
	var fake envs3.SeaweedFS
	for _, namespace := range []string{"tenant-a", "tenant-a-b", "tenant-a-b-c", "tenant-a.b", "tenant-b"} {
		for _, application := range []string{"etcd", "etcd-b"} {
			directory := "prod/" + namespace + "/" + application + "/"
			fake.Hidden = append(fake.Hidden, directory+"1")
			fake.Keys = append(fake.Keys, directory+"2")
			fake.Unlisted = append(fake.Unlisted, directory+"3", directory+"4")
		}
	}
	want := append(append([]string{}, fake.Keys...), fake.Unlisted...)

	// The page size decides in which directories the pages of versions end.
	for _, pageSize := range []int{1, 2, 3, 5, 7, 11, 1000} {
		t.Run(fmt.Sprint(pageSize), func(t *testing.T) {
			fake.PageSize = pageSize
			keys, err := listKeys(t, fakeStore(t, fake.ServeHTTP), "prod/")
			require.NoError(t, err)
			require.ElementsMatch(t, want, keys)
		})
	}
}

func TestAListingFailsIfItsConfirmationIsRefusedHalfway(t *testing.T) {
	fake := envs3.SeaweedFS{Unlisted: []string{"log/1", "log/2", "log/3"}, PageSize: 2}
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("key-marker") {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
			return
		}
		fake.ServeHTTP(w, r)
	})

	_, err := listKeys(t, s, "log/")
	require.ErrorIs(t, err, store.ErrForbidden)
}

func TestASnapshotIsListedIfAPageOfVersionsEndsInTheFilesBesideIt(t *testing.T) {
	var fake envs3.SeaweedFS
	for _, snapshot := range []string{"a/1.db", "a/2.db", "a/3.db", "a/4.db"} {
		fake.Unlisted = append(fake.Unlisted, snapshot, snapshot+".json", snapshot+".secrets")
	}
	for _, pageSize := range []int{3, 4, 5, 7} {
		fake.PageSize = pageSize
		keys, err := listKeys(t, fakeStore(t, fake.ServeHTTP), "a/")
		require.NoError(t, err)
		require.ElementsMatch(t, fake.Unlisted, keys, "pages of %d", pageSize)
	}
}

func TestAListingIsCompleteIfItShowsOnlyAFileBesideTheDirectories(t *testing.T) {
	fake := envs3.SeaweedFS{Keys: []string{"prod/notes.txt"}, Unlisted: []string{"prod/etcd/1.db"}, PageSize: 1000}
	keys, err := listKeys(t, fakeStore(t, fake.ServeHTTP), "prod/")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"prod/notes.txt", "prod/etcd/1.db"}, keys)
}

// SeaweedFS before 3.94 ignores the parameter that asks for versions.
func TestAStoreThatListsObjectsInsteadOfVersionsCanBeListed(t *testing.T) {
	fake := envs3.SeaweedFS{Keys: []string{"log/1", "log/2", "log/3"}, PageSize: 2}
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("versions") {
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextMarker>log/1</NextMarker>"+
				"<Contents><Key>log/1</Key></Contents></ListBucketResult>")
			return
		}
		fake.ServeHTTP(w, r)
	})

	keys, err := listKeys(t, s, "log/")
	require.NoError(t, err)
	require.Equal(t, fake.Keys, keys)
}

// withoutVersionListing returns a fake store that denies listings of versions. Each object has the given version ID.
func withoutVersionListing(t *testing.T, version string, list http.HandlerFunc) *s3.Store {
	return fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodHead:
			w.Header().Set("X-Amz-Version-Id", version)
		case r.URL.Query().Has("versions"):
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
		default:
			list(w, r)
		}
	})
}

func TestAListingWithoutThePermissionToListVersions(t *testing.T) {
	all := []string{"log/1", "log/2", "log/3"}
	correct := envs3.SeaweedFS{Keys: all, PageSize: 2}
	endsEarly := envs3.SeaweedFS{Keys: all[:1], Unlisted: all[1:], PageSize: 2}
	requireAll := func(t *testing.T, s *s3.Store) {
		keys, err := listKeys(t, s, "log/")
		require.NoError(t, err)
		require.Equal(t, all, keys)
	}

	t.Run("fails if the store skips objects of a versioned bucket", func(t *testing.T) {
		showsNothing := envs3.SeaweedFS{Unlisted: all, PageSize: 2}
		for _, fake := range []envs3.SeaweedFS{endsEarly, showsNothing} {
			_, err := listKeys(t, withoutVersionListing(t, "v1", fake.ServeHTTP), "log/")
			require.ErrorIs(t, err, store.ErrForbidden)
			require.ErrorContains(t, err, "grant s3:ListBucketVersions")
		}
	})

	t.Run("is completed if the store skips objects of a bucket without versions", func(t *testing.T) {
		requireAll(t, withoutVersionListing(t, "", endsEarly.ServeHTTP))
	})

	t.Run("succeeds if the store skips nothing", func(t *testing.T) {
		requireAll(t, withoutVersionListing(t, "v1", correct.ServeHTTP))
	})

	t.Run("succeeds if objects are written meanwhile", func(t *testing.T) {
		var written atomic.Bool
		requireAll(t, withoutVersionListing(t, "v1", func(w http.ResponseWriter, r *http.Request) {
			if written.Swap(true) {
				correct.ServeHTTP(w, r)
				return
			}
			endsEarly.ServeHTTP(w, r)
		}))
	})

	for code, want := range map[string]error{"InvalidArgument": nil, "SlowDown": store.ErrUnavailable} {
		t.Run("if the store answers a request for large pages with "+code, func(t *testing.T) {
			s := withoutVersionListing(t, "v1", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Has("max-keys") {
					w.WriteHeader(http.StatusBadRequest)
					_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
					return
				}
				correct.ServeHTTP(w, r)
			})
			_, err := listKeys(t, s, "log/")
			require.ErrorIs(t, err, want)
		})
	}
}
