package backups

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func TestBasesAreMarked(t *testing.T) {
	table := func(backups ...*backupsv1alpha1.Backup) string {
		var items []item
		for _, b := range backups {
			items = append(items, newEtcdItem(b, nil, nil))
		}
		var out strings.Builder
		printTable(terminal.New(strings.NewReader(""), &out, &out), items, "a", fleettest.Now)
		return out.String()
	}
	plain := fleettest.NewTenant("a").Backup
	logged := fleettest.NewTenant("a")
	logged.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	require.Regexp(t, `VERIFICATION +LINEAGE`, table(plain))
	require.Regexp(t, `VERIFICATION +CHANGE LOG +LINEAGE.*\n.*Verified +- .*\n.*Verified +base  .*\n.*base until 2026-11-20T01:00:00Z`,
		table(plain, logged.Backup, logged.Others[0].(*backupsv1alpha1.Backup)))
}

func TestBackupsOfKubernetesApplicationsHaveNoUnexplainedEmptyCells(t *testing.T) {
	table := func(items ...item) string {
		var out strings.Builder
		printTable(terminal.New(strings.NewReader(""), &out, &out), items, "a", fleettest.Now)
		return out.String()
	}
	ofKubernetes := item{Namespace: "a", Name: "mine", Kubernetes: "prod"}
	ofEtcd := newEtcdItem(fleettest.NewTenant("a").Backup, nil, nil)
	const note = "has no size or lineage of its own"

	require.Regexp(t, `(?s)AGE +VERIFICATION +RETENTION\n.*Pending.*`+note, table(ofKubernetes))
	require.Regexp(t, `(?s)SIZE +VERIFICATION +LINEAGE.*`+note, table(ofEtcd, ofKubernetes))
	require.NotContains(t, table(ofEtcd), note)
}

func TestAMisplacedBackupIsNotListedAsRestorable(t *testing.T) {
	for _, reason := range []string{backupsv1alpha1.ReasonDestinationMismatch, backupsv1alpha1.ReasonStrategyNotFound} {
		a := fleettest.NewTenant("a")
		a.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
		a.Backup.Status.Conditions = []metav1.Condition{{
			Type:   backupsv1alpha1.ConditionStored,
			Status: metav1.ConditionUnknown,
			Reason: reason,
		}}

		expired := map[string]retentionpolicy.Verdict{a.Backup.Name: {Expires: fleettest.Now, Reason: "maxAge"}}
		listed := newEtcdItem(a.Backup, nil, expired)

		require.Equal(t, terminal.Red(reason), listed.verificationCell())
		require.Nil(t, listed.Base)
		require.Equal(t, "maxAge; waits until its strategy locates it", listed.Retention.Reason)
	}
}

func TestABackupShowsItsVerificationOnlyIfItCanBeRead(t *testing.T) {
	for reason, want := range map[string]any{
		backupsv1alpha1.ReasonCredentialsRejected: terminal.Red(backupsv1alpha1.ReasonCredentialsRejected),
		backupsv1alpha1.ReasonObjectNotFound:      terminal.Green(backupsv1alpha1.VerificationVerified), // a mirror has a copy
		backupsv1alpha1.ReasonObjectChanged:       terminal.Green(backupsv1alpha1.VerificationVerified),
	} {
		backup := fleettest.NewTenant("a").Backup
		backup.Status.Conditions = []metav1.Condition{{
			Type:   backupsv1alpha1.ConditionStored,
			Status: metav1.ConditionUnknown,
			Reason: reason,
		}}

		require.Equal(t, want, newEtcdItem(backup, nil, nil).verificationCell(), reason)
	}
}

func TestABackupWithoutAStatusIsListedAsIncomplete(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	a.Backup.Status = backupsv1alpha1.BackupStatus{}

	listed := newEtcdItem(a.Backup, nil, nil)

	require.Equal(t, terminal.Red("Incomplete"), listed.verificationCell())
	require.Equal(t, "-", listed.sizeCell())
	require.Nil(t, listed.Base)
}
