package gitops

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func TestOnlyARestoreThatWaitsForHelmStallsTheEtcd(t *testing.T) {
	for name, c := range map[string]struct {
		reason       string
		suspendedFor time.Duration
		stalled      bool
	}{
		"Flux has not noticed the suspension yet": {backupsv1alpha1.ReasonSuspending, time.Second, false},
		"an upgrade is running":                   {backupsv1alpha1.ReasonSuspending, time.Minute, true},
		"the restore has continued":               {backupsv1alpha1.ReasonWaitingForMembers, time.Minute, false},
	} {
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		e := newEtcd(3, nil)
		job := &backupsv1alpha1.RestoreJob{Namespace: e.Namespace, Name: "restore", UID: "restore"}
		job.Status.Conditions = []metav1.Condition{
			{Type: backupsv1alpha1.ConditionReady, Reason: c.reason},
			{Type: backupsv1alpha1.ConditionSuspended, Status: metav1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-c.suspendedFor))},
		}
		r := newFakePlatform(t, e, job).reconciler
		r.Now = func() time.Time { return now }
		l, err := r.Locks.Get(t.Context(), e.Namespace, e.Name)
		require.NoError(t, err)
		l.Acquire(lock.Claim{Kind: "RestoreJob", Name: job.Name, UID: job.UID})
		require.NoError(t, r.Locks.Save(t.Context(), l))
		s, _, err := r.observe(t.Context(), e)
		require.NoError(t, err)
		require.NotEmpty(t, s.Restore, name)
		require.Equal(t, c.stalled, awaitRestore(s).Verb == statemachine.Fail, name)
	}
}
