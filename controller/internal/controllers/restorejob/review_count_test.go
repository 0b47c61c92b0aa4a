package restorejob

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func TestTheReportCountsEachLiveKeyOnceHoweverFarTheReviewGets(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	a, _ := r.createKube("a", 0)
	b, _ := r.createKube("b", 0)
	r.put("x", "/a_kube/minions/stays", "/a_kube/minions/left", "/b_kube/configmaps/ns/stays", "/app/config/stays")
	r.backUp(nil, a, b)
	_, err := r.keys.Delete(t.Context(), "/a_kube/minions/left")
	require.NoError(t, err)
	// The control plane c is newer than the Backup.
	r.put("x", "/a_kube/minions/joined", "/b_kube/secrets/ns/new", "/c_kube/configmaps/ns/new", "/0/first/new")

	failBelow := func(prefix string, err error) func() {
		return func() {
			r.beforeRange(func(_ context.Context, from []byte) error {
				if bytes.HasPrefix(from, []byte(prefix)) {
					return err
				}
				return nil
			})
		}
	}
	failDial := func() {
		r.keySync.DialKeySpace = func(etcd.Target) (etcd.KeySpace, error) { return nil, errors.New("refused") }
	}
	for _, c := range []struct {
		name    string
		arrange func()
		options string
		// listed is the number of keys that the review leaves to the listing.
		listed int
	}{
		{name: "a complete review", arrange: func() {}, listed: 3},
		{name: "a migration", arrange: func() {}, options: `,"unwritten":true`, listed: 7},
		{name: "a review at its time limit", arrange: failBelow("/b_kube/", context.DeadlineExceeded), listed: 5},
		{name: "no quorum", arrange: failBelow("/", rpctypes.ErrNoLeader), listed: 7},
		{name: "no connection for the review", arrange: failDial, listed: 7},
	} {
		c.arrange()
		r.listed.Store(0)

		job, reportText := r.restore(dryReplace + c.options)

		got, _ := r.report(job.Name)
		require.EqualValues(t, 7, got.Live.Keys, c.name)
		require.EqualValues(t, 1000, got.Live.Revision, c.name)
		require.EqualValues(t, 4, got.Deleted.Keys, c.name)
		require.EqualValues(t, 1, got.Created.Keys, c.name)
		require.Contains(t, reportText, "/c_kube/configmaps", c.name)
		require.Contains(t, reportText, "1 Node that joined after the backup: joined", c.name)
		require.Contains(t, reportText, "1 deleted Node: left", c.name)
		require.EqualValues(t, c.listed, r.listed.Load(), c.name)
	}
}

func TestTheReportCountsTheKeysOfAnEtcdWithoutKubernetes(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	r.put("x", "/app/config/stays")
	r.backUp(nil)
	r.put("x", "/app/config/new")
	r.beforeRange(func(context.Context, []byte) error {
		t.Error("no value is needed")
		return nil
	})

	job, _ := r.restore(dryReplace)

	got, _ := r.report(job.Name)
	require.EqualValues(t, 2, got.Live.Keys)
	require.EqualValues(t, 1, got.Deleted.Keys)
}
