package liverestore

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// runningFinalizer keeps a Pod until the API server that it represents has stopped, as a kubelet does.
const runningFinalizer = "tests.cozy-etcd.io/running"

// installOwners installs the kind with which Cluster API's Kamaji provider owns TenantControlPlanes. controlPlane.reconcileOwner simulates
// its controller.
func installOwners(ctx context.Context) error {
	preserve := true
	crd := &apiextensionsv1.CustomResourceDefinition{Name: "kamajicontrolplanes.controlplane.cluster.x-k8s.io"}
	crd.Spec = apiextensionsv1.CustomResourceDefinitionSpec{
		Group: "controlplane.cluster.x-k8s.io", Scope: apiextensionsv1.NamespaceScoped,
		Names: apiextensionsv1.CustomResourceDefinitionNames{
			Kind: "KamajiControlPlane", ListKind: "KamajiControlPlaneList", Plural: "kamajicontrolplanes", Singular: "kamajicontrolplane",
		},
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1alpha2", Served: true, Storage: true,
			Schema: &apiextensionsv1.CustomResourceValidation{
				OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &preserve},
			}}},
	}
	return platform.Client.Create(ctx, crd)
}

// controlPlane is a TenantControlPlane whose single Pod represents a real API server and its controllers.
type controlPlane struct {
	t         *testing.T
	namespace string
	localName string // without the namespace
	server    *kube.Cluster
	client    kubernetes.Interface
	workloads string // the namespace of its claims and Deployments

	mu        sync.Mutex
	stoppedAt time.Time // when its API server stopped; zero while it runs
	downtimes []time.Duration
}

func (p *controlPlane) name() string   { return p.namespace + "/" + p.localName }
func (p *controlPlane) schema() string { return p.namespace + "_" + p.localName }

// startControlPlane creates a control plane on a DataStore and runs its API server. Its owner keeps resetting the replicas unless paused.
func startControlPlane(t *testing.T, namespace, dataStore string, controllers ...string) *controlPlane {
	t.Helper()
	return startNamedControlPlane(t, namespace, "kube", dataStore, controllers...)
}

func startNamedControlPlane(t *testing.T, namespace, name, dataStore string, controllers ...string) *controlPlane {
	t.Helper()
	ctx := t.Context()
	require.NoError(t, platform.Env.Namespace(ctx, namespace))
	p := &controlPlane{t: t, namespace: namespace, localName: name, workloads: "default"}
	owner := p.owner()
	owner.Object["spec"] = map[string]any{"replicas": int64(1)}
	require.NoError(t, platform.Client.Create(ctx, owner))
	replicas := int32(1)
	tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: namespace, Name: name}
	tcp.Labels = map[string]string{kamaji.LabelKonnectivity: ""}
	tcp.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())}
	tcp.Spec.DataStore = dataStore
	tcp.Spec.DataStoreSchema = p.schema()
	tcp.Spec.Kubernetes.Version = "v1.34.0"
	tcp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	tcp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	tcp.Spec.ControlPlane.Deployment.Replicas = &replicas
	require.NoError(t, platform.Client.Create(ctx, tcp))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), tcp)) })
	var err error
	controllers = append(controllers, "deployment-controller", "replicaset-controller", "persistentvolume-binder-controller")
	p.server, err = platform.TenantAPIServer(ctx, p.schema(), dataStore, dataStore, controllers...)
	require.NoError(t, err)
	require.NoError(t, p.server.StartControllers(ctx))
	p.client, err = kubernetes.NewForConfig(p.server.Config)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(p.pods()) == 1 }, time.Minute, harness.Poll,
		platform.Kamaji.TenantError(namespace, name))
	var loop sync.WaitGroup
	stop := make(chan struct{})
	loop.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(harness.Poll):
				p.reconcileOwner()
				p.syncAPIServer()
			}
		}
	})
	t.Cleanup(func() { close(stop); loop.Wait(); p.server.Stop() })
	return p
}

func (p *controlPlane) owner() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion("controlplane.cluster.x-k8s.io/v1alpha2")
	u.SetKind("KamajiControlPlane")
	u.SetNamespace(p.namespace)
	u.SetName(p.localName)
	return u
}

func (p *controlPlane) pods() []corev1.Pod {
	list := &corev1.PodList{}
	if err := platform.Client.List(context.Background(), list, client.InNamespace(p.namespace)); err != nil {
		return nil
	}
	return list.Items
}

func (p *controlPlane) podTemplate() corev1.PodTemplateSpec {
	deployment := &appsv1.Deployment{}
	require.NoError(p.t, platform.Client.Get(p.t.Context(), client.ObjectKey{Namespace: p.namespace, Name: p.localName}, deployment))
	return deployment.Spec.Template
}

// reconcileOwner resets the replicas as the owner's controller does, unless the owner is paused.
func (p *controlPlane) reconcileOwner() {
	ctx := context.Background()
	owner := p.owner()
	tcp := &kamajiv1alpha1.TenantControlPlane{}
	if platform.Client.Get(ctx, client.ObjectKeyFromObject(owner), owner) != nil ||
		platform.Client.Get(ctx, client.ObjectKeyFromObject(owner), tcp) != nil {
		return
	}
	if _, paused := owner.GetAnnotations()["cluster.x-k8s.io/paused"]; paused || *tcp.Spec.ControlPlane.Deployment.Replicas == 1 {
		return
	}
	_ = platform.Client.Patch(ctx, tcp,
		client.RawPatch(types.MergePatchType, []byte(`{"spec":{"controlPlane":{"deployment":{"replicas":1}}}}`)))
}

// syncAPIServer stops the API server when its Pod is deleted, and starts it with the next Pod.
func (p *controlPlane) syncAPIServer() {
	ctx := context.Background()
	for _, pod := range p.pods() {
		held := controllerutil.ContainsFinalizer(&pod, runningFinalizer)
		before := pod.DeepCopy()
		switch {
		case !pod.DeletionTimestamp.IsZero() && held:
			p.server.Sleep()
			p.mu.Lock()
			p.stoppedAt = time.Now()
			p.mu.Unlock()
			controllerutil.RemoveFinalizer(&pod, runningFinalizer)
		case pod.DeletionTimestamp.IsZero() && !held:
			controllerutil.AddFinalizer(&pod, runningFinalizer)
		default:
			continue
		}
		if platform.Client.Patch(ctx, &pod, client.MergeFrom(before)) == nil && pod.DeletionTimestamp.IsZero() {
			p.restartIfStopped(ctx)
		}
	}
}

func (p *controlPlane) restartIfStopped(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stoppedAt.IsZero() {
		return
	}
	p.downtimes = append(p.downtimes, time.Since(p.stoppedAt))
	p.stoppedAt = time.Time{}
	if err := p.server.RestartAPIServer(ctx); err != nil {
		p.t.Errorf("restart the API server: %v", err)
		return
	}
	if err := p.server.StartControllers(ctx); err != nil {
		p.t.Errorf("restart the controllers: %v", err)
	}
}

// observedDowntimes returns the periods without an API server, excluding startup time, and whether the API server is running.
func (p *controlPlane) observedDowntimes() ([]time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.downtimes, p.stoppedAt.IsZero()
}
