package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// refuseWithoutPause ends each RestoreJob when it is created, and writes its report. It fails those that do not pause the control plane.
func refuseWithoutPause(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
	job := o.(*backupsv1alpha1.RestoreJob)
	var set map[string]any
	if err := json.Unmarshal(job.Spec.Options.Raw, &set); err != nil {
		return err
	}
	checks := report.Compatibility{Compatible: true}
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	if set["pauseControlPlane"] == false {
		checks = report.Compatibility{Reason: backupsv1alpha1.ReasonPauseNeeded, Message: "too big. Remove spec.options.pauseControlPlane"}
		job.Status.Phase = backupsv1alpha1.RestoreJobFailed
		job.Status.Message = checks.Message
		job.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: checks.Reason, Message: checks.Message}}
	}
	data, err := report.Report{Compatibility: checks}.Data()
	if err != nil {
		return err
	}
	name := metav1.ObjectMeta{Namespace: job.Namespace, Name: report.ConfigMapName(job.Name)}
	if err := c.Create(ctx, &corev1.ConfigMap{ObjectMeta: name, Data: data}); err != nil {
		return err
	}
	return c.Create(ctx, job, options...)
}

func TestARefusalIsPrintedOnceAndItsSuggestedCommandWorks(t *testing.T) {
	kubeconfig := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(kubeconfig, []byte(`{kind: Config, apiVersion: v1, current-context: staging,
  contexts: [{name: staging, context: {}}, {name: production, context: {}}]}`), 0o600))
	t.Setenv("KUBECONFIG", kubeconfig)
	c := fleettest.Builder(fleettest.NewTenant("a")).WithInterceptorFuncs(interceptor.Funcs{Create: refuseWithoutPause}).Build()
	run := func(code int, args string) string {
		var out strings.Builder
		env := command.NewEnv(terminal.New(strings.NewReader("a/etcd\n"), &out, &out))
		env.Client = func() (client.WithWatch, error) { return c, nil }
		assert.Equal(t, code, Run(t.Context(), env, strings.Fields(args)), "%s: %s", args, &out)
		return out.String()
	}

	refusal := run(command.ExitFailed, "restore last-night --control-plane kube --pause-control-plane=false -n a --context production")
	assert.Equal(t, 1, strings.Count(refusal, "too big"), refusal)
	assert.Contains(t, refusal, "Remove --pause-control-plane")
	suggested := regexp.MustCompile(`kubectl cozy-etcd (restore .*)`).FindStringSubmatch(refusal)
	require.NotNil(t, suggested, refusal)
	assert.Regexp(t, `Kubeconfig context: production\nType `, run(command.ExitOK, suggested[1]))

	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, c.List(t.Context(), jobs))
	require.Len(t, jobs.Items, 1)
	require.JSONEq(t, `{"controlPlane":"kube"}`, string(jobs.Items[0].Spec.Options.Raw))
	require.Regexp(t, `Kubeconfig context: staging\nType `, run(command.ExitOK, "restore last-night --control-plane kube -n a"))
}

func TestATenantLearnsWhichCommandsServeItsApplication(t *testing.T) {
	b := builder.Backup("dev", "mine").Of(backupsv1alpha1.KubernetesApplicationKind, "prod").Ready().Build()
	c := fleettest.Builder().WithObjects(b).Build()
	for args, want := range map[string]string{
		"history configmap/settings":  "For a Kubernetes application (prod), use status",
		"get mine configmap/settings": "has no snapshot of its own. Use undelete or restore",
	} {
		var out strings.Builder
		env := command.NewEnv(terminal.New(strings.NewReader(""), &out, &out))
		env.Client = func() (client.WithWatch, error) { return c, nil }
		assert.NotEqual(t, command.ExitOK, Run(t.Context(), env, strings.Fields(args+" -n dev --kubeconfig "+os.DevNull)), args)
		assert.Contains(t, out.String(), want, args)
	}
}
