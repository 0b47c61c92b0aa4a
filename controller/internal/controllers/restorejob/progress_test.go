package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestTheOperatorIsBlamedForAMissingMemberOnlyOnceItIsLate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	f.ops.members = 1
	f.clockOffset = -time.Hour // However slow the test is, the next member is not late.

	f.runUntilMessage("again", "1 of 3")
	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
		require.NotContains(t, job.Status.Message, "has yet to create")
		return condition(job, "Serving") != "" && !contains(job, "first answer")
	})

	f.clockOffset = 2 * time.Minute
	f.runUntilMessage("again", "the etcd operator has yet to create an EtcdMember")
}
