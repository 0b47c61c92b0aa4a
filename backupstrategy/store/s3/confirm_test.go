package s3_test

import (
	"fmt"
	"io"
	"net/http"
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
