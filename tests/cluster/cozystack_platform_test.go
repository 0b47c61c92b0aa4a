package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

const (
	cozystackGroup = "apps.cozystack.io"
	rootNamespace  = "tenant-root"
)

// The pool has explicit resources, so that it needs no instance type of KubeVirt.
const kubernetesValues = `
version: v1.%d
controlPlane: {replicas: 1}
nodeGroups:
  md0:
    minReplicas: %d
    maxReplicas: 3
    diskSize: 20Gi
    instanceType: ""
    resources: {cpu: 2, memory: 4Gi}
`

// cozyRoot returns the root Tenant. It skips the test on a cluster without Cozystack.
func (c *cluster) cozyRoot(t *testing.T) *tenant {
	t.Helper()
	if !c.serves(t, cozystackGroup, "Tenant") {
		t.Skip("needs Cozystack: the cluster does not serve Tenants")
	}
	return &tenant{cluster: c, t: t, namespace: rootNamespace}
}

// cozyChild refers to a child Tenant, which need not exist.
func (tn *tenant) cozyChild(name string) *tenant {
	namespace := tn.namespace + "-" + name
	if tn.namespace == rootNamespace {
		namespace = "tenant-" + name
	}
	return &tenant{cluster: tn.cluster, t: tn.t, namespace: namespace}
}

// cozyKubernetes refers to the control plane of a Kubernetes application, which need not exist.
func (tn *tenant) cozyKubernetes(name string) controlPlane {
	return controlPlane{tn, "kubernetes-" + name}
}

// cozyApp refers to an application of any kind.
func (tn *tenant) cozyApp(kind, name string) *unstructured.Unstructured {
	return tn.objectOf(cozystackGroup+"/v1alpha1", kind, name)
}

func (tn *tenant) objectOf(apiVersion, kind, name string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetAPIVersion(apiVersion)
	object.SetKind(kind)
	object.SetNamespace(tn.namespace)
	object.SetName(name)
	return object
}

// createCozyApp creates an application through Cozystack's API, unless it exists.
func (tn *tenant) createCozyApp(kind, name string, values map[string]any) {
	tn.t.Helper()
	app := tn.cozyApp(kind, name)
	err := tn.Get(tn.t.Context(), tn.key(name), app)
	if apierrors.IsNotFound(err) {
		app.Object["spec"] = values
		err = tn.Create(tn.t.Context(), app)
	}
	require.NoError(tn.t, err)
}

// createCozyTenant creates a child Tenant, and waits for its release.
func (tn *tenant) createCozyTenant(name string, values map[string]any) *tenant {
	tn.t.Helper()
	tn.createCozyApp("Tenant", name, values)
	tn.awaitCozyRelease("tenant-" + name)
	return tn.cozyChild(name)
}

// createCozyKubernetes creates a Kubernetes application with one API server and the pool md0. It does not wait.
func (tn *tenant) createCozyKubernetes(name string, workers int) controlPlane {
	tn.t.Helper()
	kubernetes, err := version.ParseGeneric(setting("KUBERNETES_VERSION", "v1.34.3"))
	require.NoError(tn.t, err)

	var values map[string]any
	require.NoError(tn.t, yaml.Unmarshal(fmt.Appendf(nil, kubernetesValues, kubernetes.Minor(), workers), &values))
	tn.createCozyApp("Kubernetes", name, values)
	return tn.cozyKubernetes(name)
}

// awaitCozyRelease waits until a HelmRelease is ready, which includes its hooks.
func (tn *tenant) awaitCozyRelease(name string) {
	tn.t.Helper()
	eventually(tn.t, "HelmRelease "+name+" to be ready", func(ctx context.Context) error {
		helmRelease := fluxv2.WholeRelease()
		if err := tn.Get(ctx, tn.key(name), helmRelease); err != nil {
			return err
		}
		var state struct {
			Spec struct {
				Suspend bool `json:"suspend"`
			} `json:"spec"`
			Status struct {
				Conditions []metav1.Condition `json:"conditions"`
			} `json:"status"`
		}
		require.NoError(tn.t, runtime.DefaultUnstructuredConverter.FromUnstructured(helmRelease.Object, &state))

		if state.Spec.Suspend {
			return errors.New("it is suspended")
		}
		conditions := state.Status.Conditions
		return unless(meta.IsStatusConditionTrue(conditions, "Ready"), "%v", conditions)
	})
}

// deleteCozyApp deletes an application, and waits until its release is uninstalled.
func (tn *tenant) deleteCozyApp(kind, name string) {
	tn.t.Helper()
	app := tn.cozyApp(kind, name)
	require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(context.Background(), app)))
	tn.awaitGone(app)
}

func (tn *tenant) awaitGone(object client.Object) {
	tn.t.Helper()
	eventually(tn.t, object.GetName()+" to be deleted", func(ctx context.Context) error {
		err := tn.Get(ctx, client.ObjectKeyFromObject(object), object)
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
}

// cozyBootstrapToken returns the token that the chart gives to new machines.
func (p controlPlane) cozyBootstrapToken() string {
	p.t.Helper()
	return string(p.secret(p.name + "-talos-secrets").Data["bootstrapToken"])
}
