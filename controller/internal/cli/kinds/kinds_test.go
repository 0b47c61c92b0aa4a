package kinds

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

func TestParseAcceptsKubectlsSpellings(t *testing.T) {
	for kind, spellings := range map[*Kind][]string{
		BackupJob:  {"BackupJob/x", "backupjobs x", "bjob/x", "backupjob.backups.cozystack.io/x", "backupjobs.v1alpha1.backups.cozystack.io/x"},
		RestoreJob: {"RESTOREJOB/x", "rjob x", "restorejob.backups/x"},
		Request:    {"etcdops/x", "etcdopsrequests.ops.cozy-etcd.io/x"},
		Backup:     {"backup/x", "backups/x", "bkp/x"},
		Plan:       {"plan/x", "bplan/x"},
		Cluster:    {"etcdclusters.etcd-operator.cozystack.io/x", "EtcdCluster x"},
		Etcd:       {"etcd/x", "etcds.gitops.cozy-etcd.io/x", "etcdgit/x"},
	} {
		for _, spelling := range spellings {
			ref, err := Parse(strings.Fields(spelling), All...)
			require.NoError(t, err, spelling)
			require.Equal(t, Ref{kind, "x"}, ref, spelling)
		}
	}
	ref, err := Parse([]string{"x"}, Backup)
	require.NoError(t, err)
	require.Equal(t, Ref{Backup, "x"}, ref)
}

func TestParseRefusesOtherArguments(t *testing.T) {
	for _, args := range []string{"x", "pod/x", "/x", "./x", "plan/", "plan/..", "plan/a/b", "plan/a b", "plans.upgrade.cattle.io/x"} {
		_, err := Parse(strings.Fields(args), All...)
		require.Equal(t, command.ExitUsage, command.ExitCode(err), args)
	}
	_, err := Parse([]string{"plan/x"}, Operations...)
	require.ErrorContains(t, err, "use restorejob, etcdopsrequest or backupjob")
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"bjob/x", "plans.v1alpha1.backups.cozystack.io/x", "./.", "etcd.v1/\x1b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, arg string) {
		if ref, err := Parse([]string{arg}, All...); err == nil {
			again, err := Parse([]string{ref.Arg()}, All...)
			require.NoError(t, err)
			require.Equal(t, ref, again)
		}
	})
}

func TestAnOverwrittenPhaseDoesNotEndARestore(t *testing.T) {
	job := &backupsv1alpha1.RestoreJob{Status: backupsv1alpha1.RestoreJobStatus{
		Phase: backupsv1alpha1.RestoreJobSucceeded,
		Conditions: []metav1.Condition{
			{Type: "Ready", Status: metav1.ConditionFalse, Reason: "Writing"}, {Type: "Reconciling", Status: metav1.ConditionTrue},
		},
	}}
	require.Equal(t, State{Phase: "Succeeded", Reason: "Writing", Committed: true}, StateOf(job))
	job.Status.Conditions = []metav1.Condition{{Type: "Ready", Status: metav1.ConditionTrue, Reason: "Succeeded"}}
	require.Equal(t, State{Phase: "Succeeded", Reason: "Succeeded", Ended: true, Succeeded: true}, StateOf(job))
}
