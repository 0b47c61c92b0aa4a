package recovery

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
)

// writeAtOnce records revisions that follow each other quickly. The log is then idle until its next full hour.
func (l *logged) writeAtOnce(revisions [][]changelog.Event) {
	at := l.log.Head.Through
	number := l.log.Head.Revision
	for _, events := range revisions {
		number++
		at = at.Add(time.Second)
		l.log.Add(changelog.Revision{Number: number, Received: at, Events: events})
	}
	name := l.log.Flush(number, noon.Add(time.Duration(number-10)*time.Hour))
	content, err := changelog.FetchSegment(l.t.Context(), l.log.Dir, l.log.Keys, l.log.Head.Identity, changelog.SegmentInfo{Name: name})
	require.NoError(l.t, err)
	_, err = l.bucket.WriteSegment(l.t.Context(), l.copy, changelog.Segment{Name: name, Content: content}, l.protection())
	require.NoError(l.t, err)
}

func restoredByCozystack(t *testing.T, revisions [][]changelog.Event) *logged {
	l := newLogged(t)
	l.hosts("ca", plane("kube", "1"), plane("neighbor", "2"))
	l.snapshot("base", true)
	l.write()
	l.writeAtOnce(revisions)
	return l
}

func TestTheNewestStateIsRecoveredAfterCozystacksRestore(t *testing.T) {
	l := restoredByCozystack(t, changelogtest.FakeCozystackRestore("kube"))
	plan := l.plan(0, options{})
	require.Contains(t, plan, fmt.Sprintf("revision %d, from", l.log.Head.Revision))
	require.NotContains(t, plan, "deleted")
	require.NotContains(t, plan, "may not have finished")

	require.Contains(t, l.plan(0, options{To: "2026-03-01T13:00:33Z"}), "a restore of control plane a/kube may not have finished")
}

func TestTheStateBeforeCozystacksFailedRestoreIsOffered(t *testing.T) {
	l := restoredByCozystack(t, changelogtest.FakeCozystackRestore("kube")[:changelogtest.RestoreAfterSystem])
	refusal := l.refusal(options{})
	require.Contains(t, refusal, "a/kube: a restore deleted its keys at 2026-03-01T13:00:01Z, and did not finish")
	require.Regexp(t, "kube +2026-03-01T13:00:00Z .* needs a decision", refusal)
}

func TestADeletedControlPlaneReturnsWithWhatWasWrittenAfterCozystacksRestore(t *testing.T) {
	l := restoredByCozystack(t, changelogtest.FakeCozystackRestore("kube"))
	l.write()
	lastWrite := l.log.Head.Through
	l.write(deletes("kube"))
	require.Regexp(t, "kube +"+lastWrite.Format(time.RFC3339)+" .* needs a decision", l.refusal(options{}))
}
