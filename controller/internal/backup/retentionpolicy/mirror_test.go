package retentionpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

func TestRetentionWaitsForAPendingCopyUpToTheLimit(t *testing.T) {
	limit := now.Add(time.Hour)
	policy := backupstrategy.Retention{MaxCount: 1}
	evaluate := func(state string, at time.Time) Evaluation {
		b := &backupsv1alpha1.Backup{}
		mirroring.SetRecords(b, []mirroring.Record{{Mirror: "m", State: state, HoldUntil: limit}}, func(string) bool { return true })
		candidate, _ := Scope{}.CandidateOf(b, nil)
		candidates := nightly(3)
		candidates[2].HeldUntil = candidate.HeldUntil
		return Evaluate(policy, "nightly", candidates, at)
	}
	waiting := evaluate(mirrorv1alpha1.StatePending, now)
	require.Equal(t, []string{"1"}, names(waiting.Expired))
	require.Equal(t, limit, waiting.Next)
	require.Equal(t, []string{"2", "1"}, names(evaluate(mirrorv1alpha1.StatePending, limit).Expired))
	require.Equal(t, []string{"2", "1"}, names(evaluate(mirrorv1alpha1.StateExpired, now).Expired))

	limit = mirroring.UntilCopied
	waiting = evaluate(mirrorv1alpha1.StatePending, now)
	require.Equal(t, []string{"1"}, names(waiting.Expired))
	require.Zero(t, waiting.Next, "a hold without an end has no date")
}
