package overlay

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

func TestADigestSavesReadingTheNextBaseAndHidesNoDifference(t *testing.T) {
	const leader, node = "/prod/leases/kube-system/leader", "/prod/leases/kube-node-lease/node"
	previous := fakeSnapshot(t,
		stored(2, 0, "a", "1", 0), stored(2, 1, "old-event", "1", 8), stored(3, 0, leader, "k8s\x001", 0))
	updated := stored(4, 0, "a", "2", 0)
	renewed := stored(6, 0, leader, "k8s\x002", 0)
	update := at(4, put("a", "2"))
	runtimeState := []row{updated, renewed, stored(7, 0, "event", "1", 8), stored(8, 0, "compact_rev_key", "5", 0)}

	for name, c := range map[string]struct {
		next      []row
		log       Log
		readsNext bool
		equal     bool
	}{
		"a complete log":             {next: runtimeState, log: fakeLog(8, update), equal: true},
		"a lost update":              {next: runtimeState, log: fakeLog(8), readsNext: true},
		"another value":              {next: runtimeState, log: fakeLog(8, at(4, put("a", "x"))), readsNext: true},
		"another revision":           {next: runtimeState, log: fakeLog(8, at(5, put("a", "2"))), readsNext: true},
		"a lost deletion of a Lease": {next: []row{updated}, log: fakeLog(4, update), readsNext: true},
		"a new Lease": {
			next:      []row{updated, renewed, stored(7, 0, node, "k8s\x00", 0)},
			log:       fakeLog(7, update),
			readsNext: true,
			equal:     true,
		},
	} {
		next := fakeSnapshot(t, c.next...)
		digest, err := Digest(t.Context(), next, t.TempDir())
		require.NoError(t, err, name)

		readNext := false
		openNext := func() (*os.File, error) {
			readNext = true
			return next, nil
		}
		options := Options{SpillDir: t.TempDir(), Filter: changelog.FilterByValue}
		got, err := Audit(t.Context(), previous, digest, openNext, c.log, options)
		require.NoError(t, err, name)
		require.Equal(t, c.readsNext, readNext, name)
		require.Equal(t, c.equal, got.Equal(), name)
	}
}
