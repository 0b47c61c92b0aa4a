package targets

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/undelete"
)

// fakeLog is a change log with one event in each revision, from revision 11 on.
type fakeLog []changelog.Event

func (f fakeLog) Resolve(
	_ context.Context, _ verifier.Restore, _ location.Source, _ string, _ changelog.Target, _ verifier.Heads,
	each func(changelog.Revision) error,
) (end location.LogPoint, _ error) {
	for i := range f {
		end.Revision = int64(11 + i)
		if err := each(changelog.Revision{Number: end.Revision, Received: now, Events: f[i : i+1]}); err != nil {
			return end, err
		}
	}
	return end, nil
}

// Each candidate costs a download of the base.
func TestTheEndOfALogIsNoCandidateIfItHasTheLiveNamespace(t *testing.T) {
	shop := kubetest.Namespace("shop")
	key := kubetest.Prefix + shop.Key
	recreated := kubetest.Encode(t, false, kubetest.Objects{shop.Recreated()})
	log := fakeLog{{Key: []byte(key), Deleted: true}, {Key: []byte(key), Value: recreated[key], Version: 1}}

	for name, c := range map[string]struct {
		live      kubetest.Keys
		revisions []int64
	}{
		"recreated in the log":  {live: recreated, revisions: []int64{10}},
		"recreated again later": {live: kubetest.Encode(t, false, kubetest.Objects{shop}), revisions: []int64{12, 10}},
		"deleted again later":   {revisions: []int64{12, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			object, _, err := selection.LookUp(checkpoint.Object{Type: "ns", Name: "shop"}, c.live, kubetest.Prefix)
			require.NoError(t, err)
			s := deletionSearch{ChangeLogs: log, object: undelete.NewSearch(object)}

			p := period{backup: newBackup(), end: changelog.Target{Latest: true}}
			candidates, err := s.candidatesIn(t.Context(), p, location.Source{})
			require.NoError(t, err)

			var revisions []int64
			for _, found := range candidates {
				revisions = append(revisions, found.revision)
			}
			require.Equal(t, c.revisions, revisions)
		})
	}
}
