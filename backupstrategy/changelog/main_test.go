package changelog_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

const namespace = "tenant-a"

var (
	identity = changelog.Identity{Namespace: namespace, Application: "etcd", Lineage: "uid-1", ClusterID: "c1", LogID: "0123456789abcdef"}
	latest   = changelog.Target{Latest: true}
)

// second returns a time on the tests' clock.
func second(n int64) time.Time { return time.Date(2026, 12, 24, 14, 0, int(n), 0, time.UTC) }

func checksum(n int) string { return "sha256:" + strings.Repeat(fmt.Sprintf("%02x", n), 32) }

// change returns revision n, which is received at second n.
func change(n int64) changelog.Revision {
	put := changelogtest.Put(fmt.Sprint("/prod/configmaps/shop/", n), fmt.Sprint("value ", n), n, 1)
	return changelog.Revision{Number: n, Received: second(n), Events: []changelog.Event{put}}
}

type fixture struct {
	*changelogtest.Log
	t        *testing.T
	bucket   *storetest.Memory
	base     changelog.Base
	segments []string
}

// emptyLog begins at revision 10, with a base there.
func emptyLog(t *testing.T) *fixture {
	bucket := storetest.NewMemory()
	f := &fixture{t: t, bucket: bucket, Log: changelogtest.New(t, changelog.In(bucket, "tenant-a/etcd"), identity, 10, second(10))}
	f.base = f.Base("first.db", checksum(1), 10, second(10))
	return f
}

// newLog has segments for 11-20, 21-30 and 31-40, which record the revisions that end in 2 and 6, and is then idle up to 50.
func newLog(t *testing.T) *fixture {
	f := emptyLog(t)
	for n := int64(10); n < 40; n += 10 {
		f.Add(change(n+2), change(n+6))
		f.segments = append(f.segments, f.Flush(n+10, second(n+10)))
	}
	f.Flush(50, second(50))
	return f
}

var all = []int64{12, 16, 22, 26, 32, 36}

// writer returns a second writer of the log, which has recorded revisions since its start without storing them.
func (f *fixture) writer(recorded ...int64) *changelogtest.Log {
	l := changelogtest.New(f.t, changelog.In(storetest.NewMemory(), ""), identity, 10, second(10))
	for _, n := range recorded {
		l.Add(change(n))
	}
	l.Flush(0, time.Time{})
	l.Dir = f.Dir
	return l
}

func (f *fixture) read(head *changelog.Head, target changelog.Target) (numbers []int64, _ changelog.Point, _ error) {
	p, err := changelog.Read(f.t.Context(), f.Dir, f.Keys, namespace, f.base, head, target, func(r changelog.Revision) error {
		numbers = append(numbers, r.Number)
		return nil
	})
	return numbers, p, err
}

func (f *fixture) expect(head *changelog.Head, target changelog.Target, want ...int64) changelog.Point {
	f.t.Helper()
	got, p, err := f.read(head, target)
	if err != nil || !slices.Equal(got, want) {
		f.t.Fatalf("%s: read %v, %v; want %v", target, got, err, want)
	}
	return p
}

// refuses checks the error, and that it names revision and second n as the last reachable ones.
func (f *fixture) refuses(head *changelog.Head, target changelog.Target, want error, n int64) {
	f.t.Helper()
	_, _, err := f.read(head, target)
	var r *changelog.RangeError
	if !errors.Is(err, want) || !errors.As(err, &r) {
		f.t.Fatalf("%s: got %v, want %v", target, err, want)
	}
	if r.Last != n || !r.Latest.Equal(second(n)) || !strings.Contains(err.Error(), second(n).Format(time.RFC3339)) {
		f.t.Fatalf("%s: %v; want revision and second %d", target, err, n)
	}
}

func (f *fixture) get(name string) []byte {
	f.t.Helper()
	body, err := f.Dir.Open(f.t.Context(), name)
	must(f.t, err)
	content, err := io.ReadAll(body)
	must(f.t, errors.Join(err, body.Close()))
	return content
}

func (f *fixture) put(name string, content []byte) {
	must(f.t, f.Dir.Put(f.t.Context(), name, content))
}
func (f *fixture) remove(name string) { must(f.t, f.Dir.Delete(f.t.Context(), name)) }

// ranges lists the genuine segments.
func (f *fixture) ranges() string {
	var ranges []string
	for s, err := range changelog.Segments(f.t.Context(), f.Dir, f.Keys, identity.LogID) {
		must(f.t, err)
		ranges = append(ranges, fmt.Sprintf("%d-%d", s.From, s.To))
	}
	return strings.Join(ranges, " ")
}

func (f *fixture) merge() (int, error) {
	return changelogtest.Merge(f.t.Context(), f.Dir, f.Signer, f.Keys, f.Head)
}

var errKilled = errors.New("killed")

// killAt fails the nth write and all later ones.
func (f *fixture) killAt(n int) {
	f.bucket.Fail = func(verb, _ string) error {
		if verb == "PUT" || verb == "DELETE" {
			if n--; n <= 0 {
				return errKilled
			}
		}
		return nil
	}
}

func otherSigner(t *testing.T) *changelog.Signer {
	key, err := changelog.GenerateKey()
	must(t, err)
	s, err := changelog.ParseSigner(key)
	must(t, err)
	return s
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
