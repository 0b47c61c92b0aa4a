package actions

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// restoreWithFakeController runs a restore whose jobs succeed at once, at revision 77. It returns the Backup and the options of each.
func restoreWithFakeController(t *testing.T, args string) (jobs []string, output string, code int) {
	return restoreThatFinds(t, report.Recovery{Revision: 77, Time: fleettest.Now}, args)
}

func restoreThatFinds(t *testing.T, found report.Recovery, args string) (jobs []string, output string, code int) {
	tenant := fleettest.NewTenant("ns")
	tenant.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	findings, err := json.Marshal(report.Report{Backup: "earlier", Recovery: &found})
	require.NoError(t, err)
	c := fleettest.Builder(tenant).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			job := o.(*backupsv1alpha1.RestoreJob)
			jobs = append(jobs, job.Spec.BackupRef.Name+" "+string(job.Spec.Options.Raw))
			job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
			cm := &corev1.ConfigMap{ObjectMeta: named(report.ConfigMapName(job.Name)), Data: map[string]string{report.KeyJSON: string(findings)}}
			require.NoError(t, c.Create(ctx, cm))
			return c.Create(ctx, job)
		},
	}).Build()
	output, code = execute(t, c, strings.NewReader("ns/etcd\n"), "restore --wait=false "+args)
	return jobs, output, code
}

func TestTheDryRunAndTheRestoreGetTheSameTarget(t *testing.T) {
	jobs, output, code := restoreWithFakeController(t, "--control-plane prod --only-namespace shop --to 2026-11-19T15:02:00+01:00")
	require.Zero(t, code, output)
	const options = `"onlyNamespaces":["shop"],"recoveryTime":"2026-11-19T14:02:00Z"}`
	assert.Equal(t, []string{`earlier {"controlPlane":"prod","dryRun":true,` + options, `earlier {"controlPlane":"prod",` + options}, jobs)
	assert.Contains(t, output, "Target: 2026-11-19T14:02:00Z (UTC")
	assert.Contains(t, output, "restores namespace shop of control plane prod on ns/etcd from Backup earlier and its change log")

	jobs, output, _ = restoreWithFakeController(t, "--to latest")
	assert.Equal(t, []string{`last-night {"dryRun":true,"recoveryTime":"latest"}`, `last-night {"recoveryRevision":"77"}`}, jobs, output)

	jobs, output, _ = restoreWithFakeController(t, "earlier --to 10m --add-only --control-plane prod")
	require.Len(t, jobs, 2, output)
	assert.Equal(t, strings.Replace(jobs[0], `"dryRun":true,`, "", 1), jobs[1])
	assert.Regexp(t, `^earlier .*"recoveryTime":"\d{4}-.*Z"`, jobs[1])
	assert.NotContains(t, output, "is lost")
}

func TestAnUndeleteKeepsTheTimeThatTheUserHasConfirmed(t *testing.T) {
	jobs, output, code := restoreWithFakeController(t, "--undelete ns/shop --control-plane prod --to 2026-11-19T14:02:00Z")
	require.Zero(t, code, output)
	require.Len(t, jobs, 2, output)
	assert.Equal(t, `earlier {"controlPlane":"prod","recoveryTime":"2026-11-19T14:02:00Z","undelete":"ns/shop"}`, jobs[1])
}

func TestAnUndeleteToAnUncertainTimeKeepsTheRevisionOfItsDryRun(t *testing.T) {
	found := report.Recovery{Revision: 77, Time: fleettest.Now, Uncertain: true}
	jobs, output, code := restoreThatFinds(t, found, "--undelete ns/shop --control-plane prod --to 2026-11-19T14:02:00Z")
	require.Zero(t, code, output)
	require.Len(t, jobs, 2, output)
	assert.Equal(t, `earlier {"controlPlane":"prod","recoveryRevision":"77","undelete":"ns/shop"}`, jobs[1])
}

func TestABadTargetCreatesNoJob(t *testing.T) {
	for args, want := range map[string]int{
		"": command.ExitUsage, "--to 2026-11-19T14:02:00": command.ExitUsage, "--to=": command.ExitUsage, "--to-revision 0": command.ExitUsage,
		"--to latest --to-revision 1": command.ExitUsage, "earlier --to latest --etcd other": command.ExitUsage,
		"--to " + time.Now().AddDate(1, 0, 0).Format(time.RFC3339): command.ExitUsage,
		"--to 2026-11-20T01:30:00Z":                                command.ExitFailed, "--to latest --etcd other": command.ExitFailed,
	} {
		jobs, output, code := restoreWithFakeController(t, args)
		assert.Equal(t, want, code, "%s: %s", args, output)
		assert.Empty(t, jobs, args)
	}
}
