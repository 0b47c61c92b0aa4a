package changelogstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

func TestADeletionThatWasReceivedLateIsDatedBeforeTheOutage(t *testing.T) {
	outage := time.Unix(1000, 0)
	revision := changelog.Revision{
		Number:    7,
		NotBefore: outage,
		Received:  outage.Add(time.Hour),
		Events: []changelog.Event{
			{Key: []byte("/kube/namespaces/default"), Deleted: true},
			{Key: []byte("/kube/namespaces/kube-system"), Deleted: true},
			{Key: []byte("/other/example.com/namespaces/kube-system"), Deleted: true},
			{Key: []byte("/written/namespaces/kube-system")},
		},
	}

	want := Deletion{Schema: "kube", Revision: 7, At: revision.Received, Before: outage.Add(-time.Millisecond)}
	require.Equal(t, []Deletion{want}, DeletionsIn(revision))
}
