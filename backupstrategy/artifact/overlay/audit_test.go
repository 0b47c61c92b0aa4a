package overlay

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

func TestAudit(t *testing.T) {
	const leader = "/prod/leases/kube-system/leader"
	previous := fakeSnapshot(t, stored(2, 0, "a", "1", 0), stored(2, 1, "b", "1", 0), stored(3, 0, leader, "1", 0))
	next := fakeSnapshot(t, stored(2, 0, "a", "1", 0), stored(4, 0, "a", "2", 0), stored(5, 0, "b", "2", 8), stored(6, 0, "c", "1", 0),
		stored(7, 0, leader, "2", 0), stored(8, 0, "event", "1", 8))
	a := at(4, put("a", "2"))
	b := at(5, del("b"))
	c := at(6, put("c", "1"))
	cases := map[string]struct {
		log  Log
		want Difference
	}{
		"a complete log":          {fakeLog(8, a, b, c), Difference{}},
		"a lost update":           {fakeLog(8, b, c), Difference{Changed: 1, Examples: []string{`"a"`}}},
		"a lost lease attachment": {fakeLog(8, a, c), Difference{Extra: 1, Examples: []string{`"b"`}}},
		"a lost creation":         {fakeLog(8, a, b), Difference{Missing: 1, Examples: []string{`"c"`}}},
		"another value":           {fakeLog(8, a, b, at(6, put("c", "x"))), Difference{Changed: 1, Examples: []string{`"c"`}}},
		"another revision":        {fakeLog(8, a, b, at(7, put("c", "1"))), Difference{Changed: 1, Examples: []string{`"c"`}}},
	}
	for name, tc := range cases {
		got, err := auditAllKeys(t, previous, next, tc.log, Options{SpillDir: t.TempDir()})
		require.NoError(t, err, name)
		require.Equal(t, tc.want, got, name)
		require.Equal(t, tc.want.Examples == nil, got.Equal(), name)
	}
}

func TestDifferenceIsShortAndHasNoValues(t *testing.T) {
	var rows []row
	for i := range 50 {
		rows = append(rows, stored(int64(2+i), 0, "\n"+strings.Repeat("\xff", 500+i), "password", 0))
	}
	d, err := auditAllKeys(t, fakeSnapshot(t), fakeSnapshot(t, rows...), fakeLog(51), Options{})
	require.NoError(t, err)
	require.Contains(t, d.String(), `50 missing, 0 extra and 0 changed keys, starting with "\n\xff`)
	require.Less(t, len(d.String()), 600)
	require.NotContains(t, d.String(), "password")
	require.NotContains(t, d.String(), "\n")
}

func TestAuditUsesTheFilterThatWroteTheLog(t *testing.T) {
	previous := fakeSnapshot(t, stored(2, 0, "/dhcp/leases/old", "1", 0))
	next := fakeSnapshot(t, stored(4, 0, "/dhcp/leases/new", "1", 0), stored(5, 0, "/prod/leases/a/b", "k8s\x00", 0),
		stored(6, 0, "/prod/leases/a/c", "k8s:enc:aescbc:", 0), stored(7, 0, "compact_rev_key", "5", 0))
	for filter, want := range map[changelog.FilterVersion][]string{
		changelog.FilterByKey: nil, changelog.FilterByValue: {`"/dhcp/leases/new"`, `"/dhcp/leases/old"`},
	} {
		got, err := auditAllKeys(t, previous, next, fakeLog(7), Options{SpillDir: t.TempDir(), Filter: filter})
		require.NoError(t, err)
		require.Equal(t, want, got.Examples)
	}
}

func auditAllKeys(t *testing.T, previous, next *os.File, log Log, o Options) (Difference, error) {
	return Audit(t.Context(), previous, "", func() (*os.File, error) { return next, nil }, log, o)
}
