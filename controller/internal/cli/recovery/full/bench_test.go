package full

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// fakeListingServer answers S3's listings, with and without versions.
type fakeListingServer struct {
	sortedKeys []string
	requests   atomic.Int64
}

func (s *fakeListingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const pageSize = 1000
	s.requests.Add(1)
	query := r.URL.Query()
	result, entry, next := "ListBucketResult", "Contents", "NextContinuationToken"
	if query.Has("versions") {
		result, entry, next = "ListVersionsResult", "Version", "NextKeyMarker"
	}
	after := cmp.Or(query.Get("continuation-token"), query.Get("key-marker"), query.Get("start-after"))
	prefix := query.Get("prefix")
	first, _ := slices.BinarySearch(s.sortedKeys, max(prefix, after+"\x00"))
	matching, _ := slices.BinarySearch(s.sortedKeys[first:], prefix+"\xff")
	end := first + min(pageSize, matching)

	var page bytes.Buffer
	for _, key := range s.sortedKeys[first:end] {
		fmt.Fprintf(&page, "<%s><Key>%s</Key><Size>1</Size><IsLatest>true</IsLatest>"+
			"<LastModified>2026-03-01T12:00:00Z</LastModified></%[1]s>", entry, key)
	}
	if matching > pageSize {
		fmt.Fprintf(&page, "<IsTruncated>true</IsTruncated><%s>%s</%[1]s>", next, s.sortedKeys[end-1])
	}
	fmt.Fprintf(w, "<%s>%s</%[1]s>", result, &page)
}

// BenchmarkCheckForAnotherWriter lists a mirror before and after a recovery, with the real S3 client. Each etcd has
// 90 days of change logs, with a segment every five minutes.
func BenchmarkCheckForAnotherWriter(b *testing.B) {
	const segments = 90 * 24 * 12
	hashAndSignature := strings.Repeat("x", 160)
	for _, etcds := range []int{1, 4} {
		b.Run(fmt.Sprint("etcds=", etcds), func(b *testing.B) {
			listing := &fakeListingServer{}
			for i := range etcds * segments {
				const key = "~changelog/segments/tenant%03d/etcd/log/%019d-%019[2]d.%s.seg.age"
				listing.sortedKeys = append(listing.sortedKeys, fmt.Sprintf(key, i/segments, i, hashAndSignature))
			}
			server := httptest.NewServer(listing)
			defer server.Close()
			s := withMirrorAt(server.URL)

			for b.Loop() {
				object := &mirrorv1alpha1.BackupMirror{}
				object.Name = s.Mirror
				object.Spec.ReadOnly = true
				require.NoError(b, s.client.Create(b.Context(), object))
				require.NoError(b, s.ObserveMirror(b.Context()))
				require.NoError(b, s.takeOverMirror(b.Context(), nil))
				require.NoError(b, s.client.Delete(b.Context(), object))
			}
			require.Equal(b, etcds*segments, s.mirrorAtStart.objects)
			b.ReportMetric(float64(listing.requests.Load())/float64(b.N), "requests/op")
		})
	}
}

func withMirrorAt(endpoint string) *Steps {
	bucket := mirror.Bucket{Store: s3.New(s3.Config{
		Endpoint: endpoint, Bucket: "offsite", ForcePathStyle: true, AccessKeyID: "id", SecretAccessKey: "secret",
	})}
	s := withFakeCluster(func() error { return nil })
	s.Mirror = "offsite"
	s.AllNamespaces = true
	s.Inventory = &importer.Inventory{Mirror: &importer.Mirror{Mirror: &mirroring.Mirror{Bucket: bucket}}}
	return s
}
