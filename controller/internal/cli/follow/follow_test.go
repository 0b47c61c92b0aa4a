package follow

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func restore(reason string, more ...metav1.Condition) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{Namespace: "ns", Name: "r", UID: "1"}
	if reason != "" {
		job.Status.Phase = backupsv1alpha1.RestoreJobRunning
		job.Status.Message = "message of " + reason
		job.Status.Conditions = append(more, metav1.Condition{Type: "Ready", Status: metav1.ConditionTrue, Reason: reason})
	}
	if reason == "Succeeded" {
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	}
	return job
}

// fakeServer answers each read with the next of its answers, and repeats the last one.
type fakeServer struct {
	client.WithWatch
	answers []any // a RestoreJob or an error
	reads   atomic.Int32
	watch   func() (watch.Interface, error)
}

func (s *fakeServer) Get(_ context.Context, _ client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	answer := s.answers[min(int(s.reads.Add(1)), len(s.answers))-1]
	if err, ok := answer.(error); ok {
		return err
	}
	answer.(*backupsv1alpha1.RestoreJob).DeepCopyInto(into.(*backupsv1alpha1.RestoreJob))
	return nil
}

func (s *fakeServer) Watch(context.Context, client.ObjectList, ...client.ListOption) (watch.Interface, error) {
	if s.watch == nil {
		return watch.NewEmptyWatch(), nil
	}
	return s.watch()
}

// followWith follows a new RestoreJob on a simulated clock.
func followWith(t *testing.T, server *fakeServer, timeout time.Duration) (last client.Object, output string, err error) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		env := &command.Env{Terminal: terminal.New(strings.NewReader(""), &out, &out), Now: time.Now}
		f := Follower{Env: env, Client: server, Hints: hint.Scope{Namespace: "ns"}, Printf: env.Printf, Timeout: timeout}
		last, err = f.Until(t.Context(), restore(""), Ended)
		output = out.String()
	})
	return last, output, err
}

func TestEachPhaseIsPrintedWithItsTime(t *testing.T) {
	safety := metav1.Condition{Type: "SafetyCopied", Reason: "SnapshotRunning"}
	reported := metav1.Condition{Type: "Reported", Reason: "Reported"}
	serving := metav1.Condition{Type: "Serving", Status: metav1.ConditionTrue}
	_, output, err := followWith(t, &fakeServer{answers: []any{
		restore("Capturing"), restore("Proving", safety), restore("Retrying"), restore("Reporting"), restore("SnapshotRunning", safety),
		restore("Proving", safety, reported), restore("WaitingForDeletion"),
		restore("WaitingForMembers"), restore("WaitingForMembers", serving),
		restore("WaitingForMembers", metav1.Condition{Type: "RolledBack", Reason: "RollingBack"}), restore("Succeeded"),
	}}, 0)
	require.NoError(t, err)
	require.Equal(t, `    1.0s  Starting
    3.0s  Verifying the snapshot
    2.0s  Taking a safety snapshot
    1.0s  Deleting the previous cluster
    1.0s  Starting the first member
    1.0s  Serving clients, waiting for all members
    1.0s  Rolling back
`, output)
}

func TestFollowingSurvivesARestartOfTheAPIServer(t *testing.T) {
	resource := schema.GroupResource{Resource: "restorejobs"}
	last, output, err := followWith(t, &fakeServer{answers: []any{
		restore("Proving"), errors.New("connection refused"), apierrors.NewForbidden(resource, "r", errors.New("RBAC is loading")),
		apierrors.NewGenericServerResponse(http.StatusNotFound, "GET", resource, "r", "", 0, true), restore("Succeeded"),
	}}, 0)
	require.NoError(t, err)
	require.True(t, kinds.StateOf(last).Succeeded)
	require.Equal(t, 1, strings.Count(output, "warning: cannot read RestoreJob r, retrying: connection refused"), output)
	require.Contains(t, output, "Reconnected.")
}

func TestFollowingSurvivesBrokenWatches(t *testing.T) {
	for name, open := range map[string]func() (watch.Interface, error){
		"refused": func() (watch.Interface, error) { return nil, errors.New("forbidden") },
		"silent":  func() (watch.Interface, error) { return watch.NewFake(), nil },
		"expired": func() (watch.Interface, error) {
			w := watch.NewRaceFreeFake()
			w.Error(&metav1.Status{Code: http.StatusGone})
			return w, nil
		},
	} {
		last, _, err := followWith(t, &fakeServer{answers: []any{restore("Proving"), restore("Succeeded")}, watch: open}, 0)
		require.NoError(t, err, name)
		require.True(t, kinds.StateOf(last).Succeeded, name)
	}
}

func TestFollowingEnds(t *testing.T) {
	namesake := restore("Succeeded")
	namesake.UID = "2"
	unreachable := errors.New("connection refused")
	for name, c := range map[string]struct {
		then    any
		timeout time.Duration
		want    error
	}{
		"deleted":     {then: apierrors.NewNotFound(schema.GroupResource{}, "r"), want: ErrDeleted},
		"recreated":   {then: namesake, want: ErrDeleted},
		"unreachable": {then: unreachable, want: unreachable},
		"timeout":     {then: restore("Writing"), timeout: time.Hour, want: ErrTimeout},
	} {
		last, _, err := followWith(t, &fakeServer{answers: []any{restore("Writing"), c.then}}, c.timeout)
		require.ErrorIs(t, err, c.want, name)
		require.Equal(t, "Writing", kinds.StateOf(last).Reason, name)
	}
}

func TestTheResultInADeletionEventCounts(t *testing.T) {
	last, _, err := followWith(t, &fakeServer{answers: []any{restore("Writing")}, watch: func() (watch.Interface, error) {
		w := watch.NewRaceFreeFake()
		w.Delete(restore("Succeeded"))
		return w, nil
	}}, 0)
	require.NoError(t, err)
	require.True(t, kinds.StateOf(last).Succeeded)
}

func TestALastingMessageIsPrintedOnce(t *testing.T) {
	_, output, err := followWith(t, &fakeServer{answers: []any{restore("")}}, time.Minute)
	require.ErrorIs(t, err, ErrTimeout)
	require.Equal(t, "     ...  Starting: no controller has picked it up yet. Find the cause with: kubectl cozy-etcd why restorejob/r -n ns\n",
		output)
}

func TestAbortIsOfferedOnlyWhileItCanWork(t *testing.T) {
	deleted := metav1.Condition{Type: "Deleted", Status: metav1.ConditionFalse}
	for job, command := range map[*backupsv1alpha1.RestoreJob]string{
		restore(""):                   "kubectl delete restorejob/r -n ns",
		restore("Fencing"):            "kubectl delete restorejob/r -n ns",
		restore("Sleeping"):           "kubectl delete restorejob/r -n ns",
		restore("Writing"):            "",
		restore("Waking"):             "",
		restore("Retrying", deleted):  "",
		restore("WaitingForDeletion"): "",
	} {
		require.Equal(t, command, HowToAbort(job, hint.Scope{Namespace: "ns"}).Command, fmt.Sprint(job.Status))
	}
}

func TestWaitsAreShownEvenIfShortPhasesAreOmitted(t *testing.T) {
	var out strings.Builder
	phases := timeline{
		printf:          func(format string, args ...any) { fmt.Fprintf(&out, format, args...) },
		omitShortPhases: true,
	}
	second := func(n int64) time.Time { return time.Unix(n, 0) }

	phases.observe(second(0), "Starting", "")
	phases.observe(second(1), "Reading", "read 1 MiB")
	require.Contains(t, phases.progress(second(2)), "read 1 MiB")

	phases.printLastingMessage(second(20))
	phases.finishPhase(second(31))
	require.Equal(t, "     ...  Reading: read 1 MiB\n   30.0s  Reading\n", out.String())
}

func TestTheAdviceToRevertAnEditHasNoCommandThatDeletes(t *testing.T) {
	request := &opsv1alpha1.EtcdOpsRequest{}
	request.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}

	step := HowToAbort(request, hint.Scope{Namespace: "ns"})

	require.Contains(t, step.Text, "revert the change")
	require.Empty(t, step.Command)
}
