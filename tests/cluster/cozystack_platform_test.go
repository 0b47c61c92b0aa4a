package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

const (
	cozystackGroup = "apps.cozystack.io"
	rootNamespace  = "tenant-root"
)

// kamajiControlPlaneVersion is the API of Cluster API's provider for Kamaji.
const kamajiControlPlaneVersion = "controlplane.cluster.x-k8s.io/v1alpha1"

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

// kubernetesMinor returns the version of the tenant control planes, as Cozystack's applications take it.
func (tn *tenant) kubernetesMinor() string {
	kubernetes, err := version.ParseGeneric(setting("KUBERNETES_VERSION", "v1.34.3"))
	require.NoError(tn.t, err)
	return fmt.Sprintf("v1.%d", kubernetes.Minor())
}

// createCozyApplication creates a Kubernetes application with one API server and its own etcd, and waits for both. The
// methods of the returned control plane's tenant act on that etcd.
func (tn *tenant) createCozyApplication(name string, members int) controlPlane {
	tn.t.Helper()
	tn.createCozyApp("Kubernetes", name, map[string]any{
		"version":      tn.kubernetesMinor(),
		"controlPlane": map[string]any{"replicas": int64(1)},
		"etcd":         map[string]any{"replicas": int64(members)},
	})
	own := *tn
	own.application = name
	plane := own.cozyKubernetes(name)
	plane.awaitCozyRelease(plane.name)
	plane.awaitHealthy()
	return plane
}

// createCozyKubernetes creates a Kubernetes application on the etcd that its Tenant has or inherits, as Cozystack did
// before v1.8. It has one API server and the pool md0. It does not wait.
func (tn *tenant) createCozyKubernetes(name string, workers int) controlPlane {
	tn.t.Helper()
	plane := tn.cozyKubernetes(name)
	plane.keepSharedEtcd()
	tn.createCozyApp("Kubernetes", name, map[string]any{
		"version":      tn.kubernetesMinor(),
		"controlPlane": map[string]any{"replicas": int64(1)},
	})
	tn.createCozyPool(name, workers)
	return plane
}

// createCozyPool gives an application the pool md0. That has explicit resources, so that it needs no instance type of KubeVirt.
func (tn *tenant) createCozyPool(name string, workers int) {
	tn.t.Helper()
	tn.createCozyApp("KubernetesNodes", name+"-md0", map[string]any{
		"cluster":      name,
		"version":      tn.kubernetesMinor(),
		"minReplicas":  int64(workers),
		"maxReplicas":  int64(3),
		"instanceType": "",
		"resources":    map[string]any{"cpu": int64(2), "memory": "4Gi"},
	})
}

// awaitPool waits until the pool md0 has its MachineDeployment.
func (p controlPlane) awaitPool() {
	p.t.Helper()
	pool := p.objectOf(clusterAPIVersion, "MachineDeployment", p.name+"-md0")
	eventually(p.t, "the pool of "+p.namespace, func(ctx context.Context) error {
		return p.Get(ctx, client.ObjectKeyFromObject(pool), pool)
	})
}

// awaitSharedEtcd waits until Cozystack has assigned the namespace to the etcd of a Tenant.
func (tn *tenant) awaitSharedEtcd(owner *tenant) {
	tn.t.Helper()
	eventually(tn.t, tn.namespace+" to use the etcd of "+owner.namespace, func(ctx context.Context) error {
		namespace := &corev1.Namespace{}
		err := tn.Get(ctx, client.ObjectKey{Name: tn.namespace}, namespace)
		label := namespace.Labels["namespace.cozystack.io/etcd"]
		return errors.Join(err, unless(label == owner.namespace, "its label names %q", label))
	})
}

// keepSharedEtcd creates the application's KamajiControlPlane ahead of its release, which adopts it. The chart renders
// no etcd if that object names another DataStore.
func (p controlPlane) keepSharedEtcd() {
	p.t.Helper()
	namespace := &corev1.Namespace{}
	require.NoError(p.t, p.Get(p.t.Context(), client.ObjectKey{Name: p.namespace}, namespace))
	dataStore := namespace.Labels["namespace.cozystack.io/etcd"]
	require.NotEmpty(p.t, dataStore, "namespace %s has no shared etcd", p.namespace)

	object := p.objectOf(kamajiControlPlaneVersion, "KamajiControlPlane", p.name)
	object.Object["spec"] = map[string]any{
		"dataStoreName": dataStore,
		"version":       setting("KUBERNETES_VERSION", "v1.34.3"),
		// The provider may act on this spec before Helm replaces it.
		"replicas": int64(0),
		"network":  map[string]any{"serviceType": "ClusterIP"},
		"addons":   map[string]any{"konnectivity": map[string]any{}},
	}
	require.NoError(p.t, client.IgnoreAlreadyExists(p.Create(p.t.Context(), object)))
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

// removeCozyTenant deletes a child Tenant with its applications, jobs and Backups. KEEP keeps those of a failed test.
func (tn *tenant) removeCozyTenant(name string, applications ...string) {
	child := tn.cozyChild(name)
	if tn.t.Failed() && setting("KEEP", "") != "" {
		tn.t.Logf("keeping namespace %s", child.namespace)
		return
	}
	child.removeAll(&backupsv1alpha1.Plan{}, &backupsv1alpha1.PlanList{})
	child.removeAll(&backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.RestoreJobList{})
	child.removeAll(&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.BackupJobList{})
	child.removeCozystacksBackups()
	child.removeBackups()
	for _, application := range applications {
		child.deleteCozyApp("Kubernetes", application)
	}
	tn.deleteCozyTenant(name)
}

// removeCozystacksBackups deletes the Backups of Cozystack's Kubernetes strategy, which the controller never removes.
func (tn *tenant) removeCozystacksBackups() {
	backups := &backupsv1alpha1.BackupList{}
	require.NoError(tn.t, tn.List(context.Background(), backups, client.InNamespace(tn.namespace)))
	for _, backup := range backups.Items {
		if backup.Spec.StrategyRef.Kind == "Kubernetes" {
			require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(context.Background(), &backup)))
		}
	}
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
