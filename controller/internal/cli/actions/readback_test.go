package actions

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func TestObjectsThatDidNotStayAreTheLastLineOfARestore(t *testing.T) {
	for present, lastLine := range map[metav1.ConditionStatus]string{
		metav1.ConditionFalse:   "warning: the objects.",
		metav1.ConditionUnknown: "warning: the objects.",
		metav1.ConditionTrue:    "the safety Backup.",
	} {
		job := &backupsv1alpha1.RestoreJob{ObjectMeta: named("r")}
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
		job.Status.Conditions = []metav1.Condition{
			{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: backupsv1alpha1.ReasonSucceeded},
			{Type: backupsv1alpha1.ConditionObjectsPresent, Status: present, Message: "the objects"},
			{Type: backupsv1alpha1.ConditionSafetyCopied, Status: metav1.ConditionTrue, Message: "the safety Backup"},
		}
		output, code := execute(t, fakeCluster(job), nil, "follow restorejob/r")
		require.Zero(t, code, output)
		require.True(t, strings.HasSuffix(output, "\n"+lastLine+"\n"), output)
	}
}

func TestTheLastLineOfAnUndeleteSaysThatStepsRemain(t *testing.T) {
	var stdout strings.Builder
	s := session{
		Env:       &command.Env{Terminal: terminal.New(strings.NewReader(""), io.Discard, io.Discard)},
		say:       func(format string, args ...any) { fmt.Fprintf(&stdout, format, args...) },
		client:    fakeCluster(),
		nextSteps: []hint.Step{{Text: "Restore the rest."}},
	}
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: named("r")}
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	job.Status.Message = "namespaces/shop is only partly back"
	s.printSuccess(t.Context(), job)
	require.Regexp(t, `only partly back. Follow the steps[^\n]*\n$`, stdout.String())
}
