package changelog_test

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

func TestFilter(t *testing.T) {
	const key = "/prod/events/shop/a"
	put := changelogtest.Put
	deletion := changelogtest.Delete
	for _, c := range []struct {
		in     changelog.Event
		leased bool
		want   changelog.Event
	}{
		{in: put(key, "v", 5, 1), want: put(key, "v", 5, 1)},
		{in: put(key, "v", 5, 1), leased: true},
		{in: put(key, "v", 5, 2), leased: true, want: deletion(key)},
		{in: changelog.Event{Key: []byte(key), Version: 1, Deleted: true}, leased: true, want: deletion(key)},
		{in: put("/prod/leases/kube-system/a", "v", 5, 2)},
		{in: put("/prod/masterleases/10.0.0.1", "v", 5, 2), leased: true},
		{in: deletion("/prod/leases/kube-system/a")},
		{in: put("compact_rev_key", "v", 5, 2)},
		{in: put("/prod/compact_rev_key", "v", 5, 2)},
		{in: deletion("/leases/pods/shop/a"), want: deletion("/leases/pods/shop/a")},
		{in: deletion("/prod/pods/leases/a"), want: deletion("/prod/pods/leases/a")},
		{in: deletion("app/leases/a"), want: deletion("app/leases/a")},
	} {
		if got, ok := changelog.Filter(c.in, c.leased); ok != (c.want.Key != nil) || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s, version %d, leased %t: %+v, %t", c.in.Key, c.in.Version, c.leased, got, ok)
		}
	}
}

func TestParseTarget(t *testing.T) {
	for in, want := range map[[2]string]string{
		{"", ""}: "no target", {"latest", ""}: "latest", {"", "42"}: "revision 42",
		{"2026-12-24t15:02:00+01:00", ""}: "2026-12-24T14:02:00Z",
		{"2026-12-25 09:30:00Z", ""}:      "2026-12-25T09:30:00Z",
		{"10m ago", ""}:                   "RFC 3339",
		{"latest", "42"}:                  "keep one",
		{"2026-12-24T14:02:00", ""}:       "with its zone",
		{"0001-01-01T00:00:00Z", ""}:      "RFC 3339",
		{"", "0"}:                         "positive",
		{"", "1e3"}:                       "positive",
	} {
		got, err := changelog.ParseTarget(in[0], in[1])
		wrongTarget := err == nil && got.String() != want
		wrongError := err != nil && !strings.Contains(err.Error(), want)
		if wrongTarget || wrongError {
			t.Errorf("%q: %s, %v; want %s", in, got, err, want)
		}
	}
}

func TestKeys(t *testing.T) {
	a := changelogtest.Signer()
	b := otherSigner(t)
	keys, err := changelog.ParseKeys(slices.Concat(a.PublicPEM(), b.PublicPEM()), nil)
	must(t, err)
	again, err := changelog.ParseKeys(keys.PEM())
	must(t, err)
	if len(again) != 2 || again[a.ID()] == nil || again[b.ID()] == nil {
		t.Errorf("the parsed keys are %v", again)
	}
	for _, wrong := range [][]byte{changelogtest.PrivatePEM(), []byte("text")} {
		if _, err := changelog.ParseKeys(wrong); err == nil {
			t.Errorf("%.27q was accepted as a public key", wrong)
		}
	}
	if _, err := changelog.ParseSigner(a.PublicPEM()); err == nil {
		t.Error("a public key was accepted as a private key")
	}
	if printed := fmt.Sprintf("%+v", a); printed != a.ID() {
		t.Errorf("a Signer prints as %s", printed)
	}
}

func TestTheBuilderRejectsWhatCouldNotBeRead(t *testing.T) {
	timeless := change(12)
	keyless := change(12)
	timeless.Received = changelog.Revision{}.Received
	keyless.Events[0].Key = nil
	b := changelog.NewBuilder(changelog.NewHead(identity, 10, second(10)))
	for i, r := range []changelog.Revision{change(10), timeless, keyless} {
		if b.Add(r) == nil || !b.Empty() {
			t.Errorf("case %d was accepted", i)
		}
	}
}

// sample is a stored log. The objects are in one file, because their names are too long for some file systems.
type sample struct {
	Keys    string
	Head    changelog.Head
	Point   changelog.Point
	Objects map[string][]byte
}

var sampleRevisions = []changelog.Revision{
	change(12),
	{Number: 16, Received: second(16), NotBefore: second(13), Events: []changelog.Event{
		changelogtest.Put("/prod/configmaps/shop/12", "changed", 12, 2), changelogtest.Delete("/prod/secrets/shop/old"),
	}},
	change(22),
}

func TestAStoredLogOfVersion1Opens(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.json")
	must(t, err)
	var s sample
	must(t, json.Unmarshal(text, &s))
	keys, err := changelog.ParseKeys([]byte(s.Keys))
	must(t, err)
	d := changelog.In(storetest.NewMemory(), "")
	for name, content := range s.Objects {
		must(t, d.Put(t.Context(), name, content))
	}
	base, err := changelog.FindBase(t.Context(), d, keys, namespace, checksum(1))
	must(t, err)
	var got, want strings.Builder
	for _, r := range sampleRevisions {
		fmt.Fprintln(&want, r)
	}
	p, err := changelog.Read(t.Context(), d, keys, namespace, base, &s.Head, latest, func(r changelog.Revision) error {
		_, err := fmt.Fprintln(&got, r)
		return err
	})
	if err != nil || p != s.Point || got.String() != want.String() {
		t.Errorf("%+v, %v, revisions:\n%s", p, err, &got)
	}
	ended := func(string) changelog.Use { return changelog.Use{} }
	must(t, changelog.RemoveBase(t.Context(), d, keys, namespace, "first.db", checksum(1), ended))
	for e, err := range d.List(t.Context(), "") {
		must(t, err)
		t.Errorf("%s was not removed", e.Name)
	}
}
