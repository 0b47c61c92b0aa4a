package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

const controlPlaneName = "kubernetes"

// The CPU request and the lenient probes let the API server start in time on a busy node.
const controlPlaneManifest = `
apiVersion: kamaji.clastix.io/v1alpha1
kind: TenantControlPlane
metadata: {name: %[1]s, namespace: %[2]s}
spec:
  dataStore: %[4]s
  kubernetes: {version: %[3]s, kubelet: {}}
  networkProfile: {port: 6443}
  controlPlane:
    service: {serviceType: ClusterIP}
    deployment:
      replicas: 1
      resources: {apiServer: {requests: {cpu: 400m}}}
      probes: {%[5]s}
`

const (
	lenientStartupProbe = "startup: {failureThreshold: 30, timeoutSeconds: 10}"
	lenientProbes       = lenientStartupProbe + ", liveness: {timeoutSeconds: 10}, readiness: {timeoutSeconds: 10}"
	// exampleProbes are those of the manual's TenantControlPlanes.
	exampleProbes = "startup: {periodSeconds: 1, failureThreshold: 120}, readiness: {periodSeconds: 1, failureThreshold: 30}"
)

var apiServerLabels = client.MatchingLabels{"kamaji.clastix.io/name": controlPlaneName}

// controlPlane is a TenantControlPlane on the tenant's DataStore. As a store, it keeps ConfigMaps.
type controlPlane struct {
	*tenant
	name string
}

func (c *cluster) needKamaji(t *testing.T) {
	t.Helper()
	if !c.serves(t, "kamaji.clastix.io", "TenantControlPlane") {
		t.Skip("needs Kamaji: the cluster does not serve TenantControlPlanes")
	}
}

func (tn *tenant) startControlPlane() controlPlane {
	tn.t.Helper()
	return tn.startNamedControlPlane(controlPlaneName)
}

func (tn *tenant) startNamedControlPlane(name string) controlPlane {
	tn.t.Helper()
	return tn.startControlPlaneWithProbes(name, lenientProbes)
}

func (tn *tenant) startControlPlaneWithProbes(name, probes string) controlPlane {
	tn.t.Helper()
	return tn.createControlPlane(tn.newControlPlane(name, probes))
}

func (tn *tenant) newControlPlane(name, probes string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	require.NoError(tn.t, yaml.Unmarshal(fmt.Appendf(nil, controlPlaneManifest, name, tn.namespace,
		setting("KUBERNETES_VERSION", "v1.34.3"), cmp.Or(tn.dataStore, tn.namespace), probes), object))
	return object
}

func (tn *tenant) createControlPlane(object *unstructured.Unstructured) controlPlane {
	tn.t.Helper()
	// Kamaji's webhook refuses a control plane until it has seen the DataStore.
	eventually(tn.t, "the control plane to be accepted", func(ctx context.Context) error {
		return client.IgnoreAlreadyExists(tn.Create(ctx, object))
	})
	return controlPlane{tn, object.GetName()}
}

// schema waits until Kamaji has reported the control plane's key prefix.
func (p controlPlane) schema() string {
	object := &kamajiv1alpha1.TenantControlPlane{}
	eventually(p.t, "a key prefix", func(ctx context.Context) error {
		return errors.Join(p.Get(ctx, p.key(p.name), object), unless(object.Status.Storage.Setup.Schema != "", "none is reported"))
	})
	return object.Status.Storage.Setup.Schema
}

// apiServer returns a ready Pod of the control plane.
func (p controlPlane) apiServer(ctx context.Context) (*corev1.Pod, error) {
	pods, err := p.pods(ctx, client.MatchingLabels{"kamaji.clastix.io/name": p.name})
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(pods, ready)
	if i < 0 {
		return nil, errors.New("no API server is ready")
	}
	return &pods[i], nil
}

// restConfig reaches a ready API server with the administrator's kubeconfig.
func (p controlPlane) restConfig(ctx context.Context) (*rest.Config, error) {
	pod, err := p.apiServer(ctx)
	if err != nil {
		return nil, err
	}
	secret := &corev1.Secret{}
	if err := p.Get(ctx, p.key(p.name+"-admin-kubeconfig"), secret); err != nil {
		return nil, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(secret.Data["admin.conf"])
	if err != nil {
		return nil, err
	}
	config.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return portforward.Dial(ctx, p.config, p.key(pod.Name), 6443)
	}
	return config, nil
}

// connect returns a client of a ready API server, with the administrator's kubeconfig. The caller must call done.
func (p controlPlane) connect(ctx context.Context) (clients kubernetes.Interface, done func(), err error) {
	config, err := p.restConfig(ctx)
	if err != nil {
		return nil, nil, err
	}
	httpClient, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, nil, err
	}
	clients, err = kubernetes.NewForConfigAndClient(config, httpClient)
	return clients, httpClient.CloseIdleConnections, err
}

// do calls a ready API server until the call succeeds.
func (p controlPlane) do(what string, call func(context.Context, kubernetes.Interface) error) {
	p.t.Helper()
	eventually(p.t, what, func(ctx context.Context) error {
		clients, done, err := p.connect(ctx)
		if err != nil {
			return err
		}
		defer done()
		return call(ctx, clients)
	})
}

// call is do for the core group.
func (p controlPlane) call(what string, call func(context.Context, corev1client.CoreV1Interface) error) {
	p.t.Helper()
	p.do(what, func(ctx context.Context, clients kubernetes.Interface) error { return call(ctx, clients.CoreV1()) })
}

// configMaps is call for the ConfigMaps of the default namespace.
func (p controlPlane) configMaps(what string, call func(context.Context, corev1client.ConfigMapInterface) error) {
	p.t.Helper()
	p.call(what, func(ctx context.Context, core corev1client.CoreV1Interface) error {
		return call(ctx, core.ConfigMaps(metav1.NamespaceDefault))
	})
}

func (p controlPlane) put(name, value string) {
	p.t.Helper()
	p.configMaps("a write to the control plane", func(ctx context.Context, c corev1client.ConfigMapInterface) error {
		entry := corev1apply.ConfigMap(name, metav1.NamespaceDefault).WithData(map[string]string{"value": value})
		_, err := c.Apply(ctx, entry, metav1.ApplyOptions{FieldManager: "test-cluster"})
		return err
	})
}

func (p controlPlane) get(name string) (value string) {
	p.t.Helper()
	p.configMaps("a read from the control plane", func(ctx context.Context, c corev1client.ConfigMapInterface) error {
		entry, err := c.Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			value = entry.Data["value"]
		}
		return client.IgnoreNotFound(err)
	})
	return value
}

var removeFinalizers = client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))

// kubeconfig returns the administrator's current kubeconfig.
func (p controlPlane) kubeconfig() []byte {
	secret := &corev1.Secret{}
	require.NoError(p.t, p.Get(p.t.Context(), p.key(p.name+"-admin-kubeconfig"), secret))
	return secret.Data["admin.conf"]
}

// removeControlPlane deletes all control planes. It removes Kamaji's finalizers after a failed test, because Kamaji cannot delete the keys
// in a broken etcd.
func (tn *tenant) removeControlPlane() {
	if !tn.hasKamaji() {
		return
	}
	eventually(tn.t, "the control planes to be deleted", func(ctx context.Context) error {
		list := &kamajiv1alpha1.TenantControlPlaneList{}
		errs := []error{tn.List(ctx, list, client.InNamespace(tn.namespace))}
		for i := range list.Items {
			object := &list.Items[i]
			errs = append(errs, fmt.Errorf("%s still exists", object.Name), tn.Delete(ctx, object))
			if tn.t.Failed() {
				config := &corev1.Secret{ObjectMeta: tn.meta(object.Name + "-datastore-config")}
				errs = append(errs, tn.Patch(ctx, config, removeFinalizers), tn.Patch(ctx, object, removeFinalizers))
			}
		}
		return errors.Join(errs...)
	})
}

// awaitUnusedDataStore waits until Kamaji has noticed that the control planes are gone. Until then, an uninstall is refused.
func (tn *tenant) awaitUnusedDataStore() {
	if !tn.hasKamaji() {
		return
	}
	eventually(tn.t, "the DataStore to be unused", func(ctx context.Context) error {
		dataStore := &kamajiv1alpha1.DataStore{}
		if err := tn.Get(ctx, types.NamespacedName{Name: tn.namespace}, dataStore); err != nil {
			return client.IgnoreNotFound(err)
		}
		return unless(len(dataStore.Status.UsedBy) == 0, "it is used by %v", dataStore.Status.UsedBy)
	})
}

// removeDataStore deletes the DataStore, which an uninstall keeps. It also finishes the deletion that Kamaji before 26.4.4-edge leaves half
// done; see docs/guides/uninstall.md.
func (tn *tenant) removeDataStore() {
	if !tn.hasKamaji() {
		return
	}
	dataStore := &kamajiv1alpha1.DataStore{Name: tn.namespace}
	require.NoError(tn.t, client.IgnoreNotFound(tn.Delete(context.Background(), dataStore)))
	require.NoError(tn.t, client.IgnoreNotFound(tn.Patch(context.Background(), dataStore, removeFinalizers)))
}
