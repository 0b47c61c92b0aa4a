package restorejob

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Each try of a long step fetches the whole object, in a place that the restores of all tenants share. The status keeps saying what is wrong with the store.
func TestALongStepThatFailsIsTriedAgainAfterAPause(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	var tries atomic.Int64
	var pauses []time.Duration
	last, release := time.Now(), make(chan struct{})
	g.artifacts = func(verb string) error { // one try at a time
		if verb != "prepare" {
			return nil
		}
		pauses, last = append(pauses, time.Since(last)), time.Now()
		if tries.Add(1) == 9 {
			<-release
		}
		return errors.New("the store is down")
	}
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return tries.Load() == 9 && strings.Contains(condition(j, "Ready"), "Preparing")
	})
	require.Contains(t, job.Status.Message, "staging a copy")
	require.Contains(t, job.Status.Message, "the last attempt failed: the store is down")
	close(release)
	g.late = time.Hour
	job = g.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "the store is down")
	require.Greater(t, pauses[8], 600*time.Millisecond, "%v", pauses)
}
