package plan

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// storeReleased writes the status that release 4b81cf3f has after it ran a tick. Do not update the conditions.
func (s *fixture) storeReleased(tick time.Time) {
	s.Helper()
	condition := func(kind string, at time.Time, message string) metav1.Condition {
		return metav1.Condition{
			Type: kind, Status: "True", Reason: "Scheduled", Message: message, ObservedGeneration: 1, LastTransitionTime: metav1.NewTime(at),
		}
	}
	next := tick.Add(15 * time.Minute)
	announcement := "next run at " + next.Format(time.RFC3339)
	s.plan.Status.Conditions = []metav1.Condition{
		condition("Ready", s.plan.CreationTimestamp.Time, announcement),
		condition("NextRun", next, announcement),
		condition("LastRun", tick, fmt.Sprintf("%s BackupJob %q", tick.Format(time.RFC3339), jobName(s.plan.Name, tick))),
	}
	require.NoError(s, s.Status().Update(s.Context(), s.plan))
}

func (s *fixture) timeOf(kind string) time.Time {
	s.Helper()
	return s.condition(kind).LastTransitionTime.UTC()
}

// killed is a client whose process ends before it saves a status.
type killed struct{ client.Client }

type killedStatus struct{ client.SubResourceWriter }

func (killed) Status() client.SubResourceWriter { return killedStatus{} }

func (killedStatus) Patch(context.Context, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
	return errors.New("killed")
}

func (s *fixture) reconcileUntilKilled() {
	s.Helper()
	r := s.reconciler()
	r.Client = killed{s.Client}
	_, err := r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
	require.ErrorContains(s, err, "killed")
}

func TestAnUpgradeRepeatsAndSkipsNoRun(t *testing.T) {
	s := newFixture(t)
	s.tick()
	last := s.tick()
	s.storeReleased(last) // its job has been deleted, so only the status prevents a second one
	s.reconcile()
	require.Empty(t, s.jobs())
	require.Equal(t, last, s.timeOf(backupsv1alpha1.ConditionLastRun))
	require.Equal(t, last.Add(15*time.Minute), s.timeOf(backupsv1alpha1.ConditionNextRun))

	next := s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, next, s.timeOf(backupsv1alpha1.ConditionLastRun))
	require.Zero(t, s.skipped(backupsv1alpha1.ReasonRunMissed))
}

func TestARunThatIsDueDuringAnUpgradeStartsOnce(t *testing.T) {
	s := newFixture(t)
	s.storeReleased(s.tick())
	due := s.tick()
	s.reconcileUntilKilled()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, jobName(s.plan.Name, due), s.jobs()[0].Name)
	require.Equal(t, due, s.timeOf(backupsv1alpha1.ConditionLastRun))
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionLastRun).Status)
}

func TestARunThatAnEarlierReleaseAnnouncedIsMissedAfterAnEdit(t *testing.T) {
	s := newFixture(t)
	s.storeReleased(s.tick())
	s.tick()
	s.plan.Spec.Schedule.Cron = "7 3 29 2 *"
	require.NoError(t, s.Update(t.Context(), s.plan))
	s.reconcile()
	require.EqualValues(t, 1, s.skipped(backupsv1alpha1.ReasonRunMissed))
}

func TestRunsDoNotDependOnMessages(t *testing.T) {
	s := newFixture(t)
	last := s.tick()
	s.reconcile()
	require.NoError(t, s.Delete(t.Context(), &s.jobs()[0]))
	version := s.plan.ResourceVersion
	s.reconcile()
	require.Equal(t, version, s.plan.ResourceVersion, "an idle Plan is not written")
	for i := range s.plan.Status.Conditions {
		s.plan.Status.Conditions[i].Message = "reworded"
	}
	require.NoError(t, s.Status().Update(t.Context(), s.plan))
	s.reconcile()
	require.Empty(t, s.jobs())
	require.Equal(t, last, s.timeOf(backupsv1alpha1.ConditionLastRun))
}
