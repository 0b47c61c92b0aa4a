package chart

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// The policies are installed unless disabled, also for values of an older release, and use the namespace of Cozystack's built-in driver.
func TestTakeoverPolicies(t *testing.T) {
	for values, count := range map[string]int{"": 8, "takeover: null": 8, "takeover: {enabled: null}": 8, "takeover: {enabled: false}": 0} {
		objects, err := controller(Request{Values: "controller: {stockDriverNamespace: elsewhere}\n" + values})
		require.NoError(t, err, values)
		found := 0
		for _, o := range objects {
			if !strings.HasPrefix(o.GetName(), "etcd-takeover") {
				continue
			}
			found++
			if o.GetKind() == "ValidatingAdmissionPolicy" {
				raw, err := o.MarshalJSON()
				require.NoError(t, err)
				if o.GetName() != "etcd-takeover-classes.cozy-etcd.io" { // which treats all drivers alike
					require.Contains(t, string(raw), "'system:serviceaccount:elsewhere:'", o.GetName())
				}
				require.Contains(t, string(raw), "system:serviceaccount:tenant-a:etcd-etcd-controller", o.GetName())
			}
		}
		require.Equal(t, count, found, values)
	}
}

// The hook runs before an uninstall, and before an upgrade that returns etcds to the built-in driver. Its Pods must not match the selector
// of the Deployment or the Service.
func TestHandBackHook(t *testing.T) {
	for values, events := range map[string]string{"podLabels: {a: b}": "pre-delete", "takeover: {enabled: false}": "pre-delete,pre-upgrade"} {
		objects, err := controller(Request{Release: strings.Repeat("a", 53), Values: values})
		require.NoError(t, err)
		var name string
		for _, o := range objects {
			if o.GetKind() == "Job" {
				name = o.GetName()
			}
		}
		require.LessOrEqual(t, len(name), 63, "the name is used as a label value")
		job := &batchv1.Job{}
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(find(t, objects, "Job", name).Object, job, true))
		require.Equal(t, events, job.Annotations["helm.sh/hook"])
		require.Equal(t, "PreDelete,Skip", job.Annotations["argocd.argoproj.io/hook"], "runs before a deletion, but not in a sync")
		require.Equal(t, "Delete=false", job.Annotations["argocd.argoproj.io/sync-options"], "the Job must outlive the controller")
		require.Equal(t, []string{"--hand-back", "--namespace=tenant-a"}, job.Spec.Template.Spec.Containers[0].Args)
		for _, kind := range []string{"ServiceAccount", "ClusterRole", "ClusterRoleBinding"} {
			annotations := find(t, objects, kind, job.Spec.Template.Spec.ServiceAccountName).GetAnnotations()
			require.Equal(t, events, annotations["helm.sh/hook"], "the controller's own RBAC objects may already be deleted")
			require.Equal(t, "PreDelete,Skip", annotations["argocd.argoproj.io/hook"])
		}
		deployment := find(t, objects, "Deployment", strings.TrimSuffix(name, "-finish"))
		require.NotSubset(t, job.Spec.Template.Labels, selectorOf(t, deployment))
	}
}
