package actions

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func TestOnlyALiveRestoreThatIsAwaitedWithoutAPromptSkipsItsDryRun(t *testing.T) {
	for args, hasDryRun := range map[string]bool{
		"--yes --control-plane prod":                    false,
		"--yes --method live":                           false,
		"--yes --prefix /prod --to-revision 77":         false,
		"--control-plane prod":                          true,
		"--yes":                                         true,
		"--yes --method Replace":                        true,
		"--yes --control-plane prod --to latest":        true,
		"--yes --control-plane prod --wait=false":       true,
		"--yes --control-plane prod --undelete ns/shop": true,
	} {
		output, code := plainUndelete().runForExit(t, "restore earlier "+args)
		require.Zero(t, code, output)
		require.Equal(t, hasDryRun, strings.Contains(output, "Checking what would change"), args)
		require.Equal(t, 1, strings.Count(output, "Returns:   4 objects"), "%s:\n%s", args, output)
	}
}

func TestARestoreWithoutADryRunIsDeletedOnlyIfItWasRefused(t *testing.T) {
	cases := map[string]struct {
		reason                  string
		hasCondition, hasReport bool
		unchanged               bool
		code                    int
		deleted                 bool
	}{
		"refused":             {reason: backupsv1alpha1.ReasonPrefixNotFound, code: command.ExitFailed, deleted: true},
		"invalid":             {reason: backupsv1alpha1.ReasonOptionsInvalid, code: command.ExitUsage, deleted: true},
		"its report is lost":  {reason: backupsv1alpha1.ReasonWriteUnfinished, hasCondition: true, code: command.ExitFailed},
		"an older controller": {reason: backupsv1alpha1.ReasonWriteUnfinished, hasReport: true, code: command.ExitFailed},
		"refused after its report": {
			reason: backupsv1alpha1.ReasonQuotaTooSmall, hasCondition: true, hasReport: true, unchanged: true,
			code: command.ExitFailed, deleted: true,
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			failAtOnce := func(ctx context.Context, k client.WithWatch, o client.Object, _ ...client.CreateOption) error {
				status := &o.(*backupsv1alpha1.RestoreJob).Status
				status.Phase = backupsv1alpha1.RestoreJobFailed
				status.Message = "the cause"
				status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReady, Reason: c.reason}}
				if c.hasCondition {
					status.Conditions = append(status.Conditions, metav1.Condition{Type: backupsv1alpha1.ConditionReported})
				}
				if c.unchanged {
					status.Conditions = append(status.Conditions,
						metav1.Condition{Type: backupsv1alpha1.ConditionUnchanged, Status: metav1.ConditionTrue})
				}
				return k.Create(ctx, o)
			}
			objects := []client.Object{
				&backupsv1alpha1.Backup{ObjectMeta: named("b"), Spec: backupsv1alpha1.BackupSpec{ApplicationRef: etcd("etcd")}},
			}
			if c.hasReport {
				data := map[string]string{report.KeyJSON: "{}"}
				objects = append(objects, &corev1.ConfigMap{ObjectMeta: named(report.ConfigMapName("r")), Data: data})
			}
			cluster := interceptor.NewClient(fakeCluster(objects...), interceptor.Funcs{Create: failAtOnce})

			output, code := execute(t, cluster, nil, "restore b --control-plane prod --name r --yes")

			require.Equal(t, c.code, code, output)
			require.Contains(t, output, "the cause")
			require.NotContains(t, output, "Dry run")
			jobs := &backupsv1alpha1.RestoreJobList{}
			require.NoError(t, cluster.List(t.Context(), jobs))
			require.Equal(t, c.deleted, len(jobs.Items) == 0)
			require.Equal(t, c.deleted && c.code == command.ExitFailed, strings.Contains(output, "Nothing was changed"))
		})
	}
}
