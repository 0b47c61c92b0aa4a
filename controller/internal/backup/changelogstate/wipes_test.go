package changelogstate

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
)

func TestAWipeIsADeletionUnlessARestoreWritesTheKeysAgain(t *testing.T) {
	type revisions = [][]changelog.Event
	restore := changelogtest.FakeCozystackRestore("kube")
	wipe, keys := restore[:1], restore[1:]
	failed := restore[:changelogtest.RestoreBeforeSystem]
	wipeOfFailed := revisions{restore[0][:len(failed)-1]}
	creates := func(key string) revisions { return revisions{{changelogtest.Put(key, "v", 1, 1)}} }
	update := revisions{{changelogtest.Put("/kube/configmaps/a/b", "v", 1, 2)}}
	anHourPasses := revisions{nil}

	const none, uncertain, unfinished, finished = "none", "uncertain", "unfinished", "finished"
	for name, c := range map[string]struct {
		log       []revisions
		deletions []int64
		rewrite   string
	}{
		"nothing follows the wipe": {[]revisions{wipe, anHourPasses}, []int64{1}, uncertain},
		"the API server outlives its data": {
			[]revisions{wipe, creates("/kube/namespaces/kube-system"), creates("/kube/configmaps/a/b")}, []int64{1}, none,
		},
		"an API server starts on the empty prefix": {
			[]revisions{wipe, creates("/kube/clusterroles/cluster-admin"), update}, []int64{1}, none,
		},
		"another control plane migrates in": {[]revisions{wipe, anHourPasses, keys}, []int64{1}, none},
		"the API server starts again":       {[]revisions{restore, update}, nil, finished},
		"the cluster stays idle":            {[]revisions{restore, anHourPasses}, nil, finished},
		"a neighbor writes meanwhile": {
			[]revisions{failed, creates("/other/a"), restore[len(failed):], anHourPasses}, nil, finished,
		},
		"Leases take long": {[]revisions{failed, anHourPasses, restore[len(failed):], anHourPasses}, nil, finished},
		"a later object sorts last": {
			[]revisions{restore, anHourPasses, creates("/kube/storageclasses/a")}, nil, finished,
		},
		"the last keys are being written": {[]revisions{restore[:changelogtest.RestoreBeforeLastKey]}, nil, unfinished},
		"the restore has failed":          {[]revisions{failed, anHourPasses}, []int64{1}, unfinished},
		"another client continues":        {[]revisions{failed, anHourPasses, update}, nil, unfinished},
		"the restore is repeated":         {[]revisions{failed, wipeOfFailed, keys, anHourPasses}, nil, finished},
		"it is repeated after kube-system": {
			[]revisions{restore[:changelogtest.RestoreAfterSystem], restore, anHourPasses}, nil, finished,
		},
		"the half-restored control plane is deleted": {
			[]revisions{failed, wipeOfFailed, anHourPasses, creates("/kube/namespaces/kube-system")}, []int64{1}, none,
		},
		"the restored control plane is deleted": {
			[]revisions{restore, anHourPasses, wipe}, []int64{int64(len(restore)) + 2}, uncertain,
		},
		"a successor is restored": {[]revisions{wipe, update, restore, anHourPasses}, []int64{1}, finished},
	} {
		t.Run(name, func(t *testing.T) {
			var wipes Wipes
			var at time.Time
			for range 2 { // A log is read again if its store fails.
				at = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
				for i, events := range slices.Concat(c.log...) {
					at = at.Add(100 * time.Millisecond)
					if events == nil {
						at = at.Add(time.Hour)
					}
					wipes.Observe(changelog.Revision{Number: int64(i + 1), Received: at, Events: events})
				}
			}

			var deletions []int64
			for _, deletion := range wipes.Deletions("kube") {
				deletions = append(deletions, deletion.Revision)
			}
			assert.Equal(t, c.deletions, deletions)

			got := unfinished
			switch rewrite := wipes.Rewrite("kube"); {
			case rewrite == nil:
				got = none
			case !rewrite.Certain:
				got = uncertain
			case rewrite.FinishedBy(at):
				got = finished
			}
			assert.Equal(t, c.rewrite, got)
		})
	}
}
