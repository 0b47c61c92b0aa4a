package liverestore

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// The controller schedules no Plans here, as on Cozystack.
func TestAnApplicationIsProtectedByDefault(t *testing.T) {
	ctx := t.Context()
	stage.Controller(t, platform, "--default-plan-class=etcd-s3", "--plans=false")
	startWriter(t)
	tenant := stage.Application(t, platform, "by-default")
	stage.KubernetesClass(t, platform.Client, "etcd-s3", "by-default")
	f := &family{t: t, etcd: stage.Login(t, tenant), child: tenant}
	var err error
	f.prod, err = tenant.CreateControlPlane(ctx, tenant.Release(), "prod")
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, client.IgnoreNotFound(platform.Client.Delete(context.Background(), f.prod)))
	})
	plan := &backupsv1alpha1.Plan{Namespace: tenant.Namespace, Name: "cozy-etcd-default-kubernetes-prod-etcd"}
	awaitPlan := func(done func() bool) {
		t.Helper()
		require.NoError(t, tenant.Await(ctx, plan.Name, plan, time.Minute, done), "%+v", plan)
	}
	awaitLogOf := func(name string) []protectionv1alpha1.Window {
		t.Helper()
		p := &protectionv1alpha1.EtcdProtection{}
		require.NoError(t, tenant.Await(ctx, tenant.EtcdName(), p, 2*time.Minute, func() bool {
			log := p.Status.ChangeLog
			return log != nil && log.Plan == name && log.Reason == backupsv1alpha1.ReasonChangeLogCurrent && len(log.Windows) > 0
		}), "%+v", p)
		return p.Status.ChangeLog.Windows
	}

	t.Log("the first start leads to a change log, a Backup of the application, and its identity")
	f.put("prod", "old")
	f.setState("Ready")
	windows := awaitLogOf(plan.Name)
	f.awaitVerdict("Healthy Protected")
	references := f.backups(tenant.Namespace, client.HasLabels{backupsv1alpha1.LabelKubernetes})
	require.NotEmpty(t, references)
	require.NotContains(t, references[0].Labels, backupsv1alpha1.LabelAutomatic, "it stays as long as its snapshot")
	require.Eventually(t, func() bool {
		key := client.ObjectKey{Namespace: tenant.Namespace, Name: "cozy-etcd-identity-" + string(f.prod.UID)}
		return platform.Client.Get(ctx, key, &corev1.Secret{}) == nil
	}, time.Minute, harness.Poll)

	t.Log("the tenant's own Plan takes its place, and the log continues")
	own := stage.Plan(t, platform.Client, client.ObjectKey{Namespace: tenant.Namespace, Name: "prod"}, "Kubernetes", "by-default",
		"changeLog.enabled=true")
	f.awaitGone(plan)
	require.Equal(t, windows[0].Start, awaitLogOf("prod-etcd")[0].Start)
	require.Len(t, awaitLogOf("prod-etcd"), 1)

	t.Log("the default Plan returns, and an edit of it is reverted")
	f.annotate(own, "changeLog.enabled", "false")
	awaitPlan(func() bool { return true })
	edit := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"applicationRef":{"kind":"Postgres"}}}`))
	require.NoError(t, platform.Client.Patch(ctx, plan, edit))
	awaitPlan(func() bool { return plan.Spec.ApplicationRef.Kind == "Etcd" })

	t.Log("it goes with its application")
	require.NoError(t, platform.Client.Delete(ctx, f.prod))
	require.NoError(t, tenant.Uninstall(ctx))
	f.awaitGone(plan)
}
