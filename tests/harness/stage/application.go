package stage

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// Application installs the Kubernetes application prod with its own etcd of one member, waits for that member, and
// uninstalls the application when the test ends. The caller creates the control plane.
func Application(t *testing.T, p *harness.Platform, namespace string) *harness.Tenant {
	t.Helper()
	tenant, err := p.InstallApplication(t.Context(), namespace, "prod", 1)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tenant.Uninstall(context.Background())) })
	_, err = tenant.AwaitWhole(t.Context(), 1, 2*time.Minute)
	require.NoError(t, err)
	return tenant
}

// KubernetesClass creates a BackupClass that routes only the kind Kubernetes, to the strategy of another class, until
// the test ends.
func KubernetesClass(t *testing.T, c client.Client, like, name string) {
	t.Helper()
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: like}, class))
	entry, err := backupstrategy.Resolve(class, corev1.TypedLocalObjectReference{
		Kind: backupsv1alpha1.EtcdApplicationKind,
	})
	require.NoError(t, err)
	entry.Application.Kind = backupsv1alpha1.KubernetesApplicationKind
	class.ObjectMeta = metav1.ObjectMeta{Name: name}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{entry}
	require.NoError(t, c.Create(t.Context(), class))
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(c.Delete(context.Background(), class))) })
}

// Plan creates a Plan of an application that is due once in four years. Each setting is an annotation without its
// domain, as NAME=VALUE.
func Plan(
	t *testing.T, c client.Client, application client.ObjectKey, kind, class string, settings ...string,
) *backupsv1alpha1.Plan {
	t.Helper()
	plan := &backupsv1alpha1.Plan{
		Namespace: application.Namespace, Name: application.Name,
	}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: kind, Name: application.Name}
	plan.Spec.BackupClassName = class
	plan.Spec.Schedule.Cron = "0 0 29 2 *"
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		metav1.SetMetaDataAnnotation(&plan.ObjectMeta, "cozy-etcd.io/"+name, value)
	}
	require.NoError(t, c.Create(t.Context(), plan))
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(c.Delete(context.Background(), plan))) })
	return plan
}

// WideningFlags would let the restore of a Kubernetes application reach another control plane.
func WideningFlags(controlPlane, prefix string) []string {
	return []string{
		"--control-plane=" + controlPlane,
		"--include-control-planes=" + controlPlane,
		"--prefix=" + prefix,
		"--from-prefix=" + prefix,
		"--method=Replace",
		"--method=Live",
	}
}

// Visible returns all Plans, jobs, Backups, reports, verdicts and Events of a namespace, as JSON.
func Visible(t *testing.T, c client.Client, namespace string) string {
	t.Helper()
	reports := &unstructured.UnstructuredList{}
	reports.SetGroupVersionKind(protectionv1alpha1.GroupVersion.WithKind("EtcdRestoreReportList"))
	lists := []client.ObjectList{
		&backupsv1alpha1.PlanList{},
		&backupsv1alpha1.BackupJobList{},
		&backupsv1alpha1.BackupList{},
		&backupsv1alpha1.RestoreJobList{},
		reports,
		&protectionv1alpha1.KubernetesProtectionList{},
		&corev1.EventList{},
	}
	for _, list := range lists {
		require.NoError(t, c.List(t.Context(), list, client.InNamespace(namespace)))
	}
	raw, err := json.Marshal(lists)
	require.NoError(t, err)
	return string(raw)
}
