package live

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
)

// running keeps a Pod until the API server that it stands for has stopped, as a kubelet does.
const running = "tests.cozy-etcd.io/running"

// installOwners makes the kind that Cluster API's provider for Kamaji has above TenantControlPlanes. Its controller is played by plane.own.
func installOwners(ctx context.Context) error {
	preserve := true
	crd := &apiextensionsv1.CustomResourceDefinition{ObjectMeta: metav1.ObjectMeta{Name: "kamajicontrolplanes.controlplane.cluster.x-k8s.io"}}
	crd.Spec = apiextensionsv1.CustomResourceDefinitionSpec{
		Group: "controlplane.cluster.x-k8s.io", Scope: apiextensionsv1.NamespaceScoped,
		Names: apiextensionsv1.CustomResourceDefinitionNames{Kind: "KamajiControlPlane", ListKind: "KamajiControlPlaneList", Plural: "kamajicontrolplanes", Singular: "kamajicontrolplane"},
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1alpha2", Served: true, Storage: true, Schema: &apiextensionsv1.CustomResourceValidation{
			OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &preserve},
		}}},
	}
	return platform.Client.Create(ctx, crd)
}

// plane is a TenantControlPlane whose one Pod stands for a real API server with its controllers.
type plane struct {
	t         *testing.T
	namespace string
	server    *kube.Cluster
	client    kubernetes.Interface

	mu     sync.Mutex
	asleep time.Time // when its API server stopped; zero while it runs
	naps   []time.Duration
}

const planeName = "kube"

func (p *plane) name() string   { return p.namespace + "/" + planeName }
func (p *plane) schema() string { return p.namespace + "_" + planeName }

// startPlane makes a control plane on a DataStore and runs its API server. An owner sets its replicas all the time, unless it is paused.
func startPlane(t *testing.T, namespace, dataStore string) *plane {
	t.Helper()
	ctx := t.Context()
	require.NoError(t, platform.Env.Namespace(ctx, namespace))
	p := &plane{t: t, namespace: namespace}
	owner := p.owner()
	owner.Object["spec"] = map[string]any{"replicas": int64(1)}
	require.NoError(t, platform.Client.Create(ctx, owner))
	replicas := int32(1)
	tcp := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: planeName}}
	tcp.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())}
	tcp.Spec.DataStore, tcp.Spec.DataStoreSchema, tcp.Spec.Kubernetes.Version, tcp.Spec.NetworkProfile = dataStore, p.schema(), "v1.34.0", &kamajiv1alpha1.NetworkProfile{}
	tcp.Spec.ControlPlane.Service.ServiceType, tcp.Spec.ControlPlane.Deployment.Replicas = "ClusterIP", &replicas
	require.NoError(t, platform.Client.Create(ctx, tcp))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), tcp)) })
	var err error
	p.server, err = platform.TenantAPIServer(ctx, p.schema(), dataStore, dataStore, "deployment-controller", "replicaset-controller", "persistentvolume-binder-controller")
	require.NoError(t, err)
	require.NoError(t, p.server.StartControllers(ctx))
	p.client, err = kubernetes.NewForConfig(p.server.Config)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(p.pods()) == 1 }, time.Minute, 50*time.Millisecond, platform.Kamaji.TenantError(namespace, planeName))
	var life sync.WaitGroup
	stop := make(chan struct{})
	life.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(50 * time.Millisecond):
				p.own()
				p.live()
			}
		}
	})
	t.Cleanup(func() { close(stop); life.Wait(); p.server.Stop() })
	return p
}

func (p *plane) owner() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion("controlplane.cluster.x-k8s.io/v1alpha2")
	u.SetKind("KamajiControlPlane")
	u.SetNamespace(p.namespace)
	u.SetName(planeName)
	return u
}

func (p *plane) pods() []corev1.Pod {
	list := &corev1.PodList{}
	if err := platform.Client.List(context.Background(), list, client.InNamespace(p.namespace)); err != nil {
		return nil
	}
	return list.Items
}

// own sets the replicas as the owner's controller does, which looks away from what is paused.
func (p *plane) own() {
	ctx, owner, tcp := context.Background(), p.owner(), &kamajiv1alpha1.TenantControlPlane{}
	if platform.Client.Get(ctx, client.ObjectKeyFromObject(owner), owner) != nil || platform.Client.Get(ctx, client.ObjectKeyFromObject(owner), tcp) != nil {
		return
	}
	if _, paused := owner.GetAnnotations()["cluster.x-k8s.io/paused"]; paused || *tcp.Spec.ControlPlane.Deployment.Replicas == 1 {
		return
	}
	_ = platform.Client.Patch(ctx, tcp, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"controlPlane":{"deployment":{"replicas":1}}}}`)))
}

// live stops the API server with its Pod, and starts it with the next one.
func (p *plane) live() {
	ctx := context.Background()
	for _, pod := range p.pods() {
		held := controllerutil.ContainsFinalizer(&pod, running)
		before := pod.DeepCopy()
		switch {
		case !pod.DeletionTimestamp.IsZero() && held:
			p.server.Sleep()
			p.mu.Lock()
			p.asleep = time.Now()
			p.mu.Unlock()
			controllerutil.RemoveFinalizer(&pod, running)
		case pod.DeletionTimestamp.IsZero() && !held:
			controllerutil.AddFinalizer(&pod, running)
		default:
			continue
		}
		if platform.Client.Patch(ctx, &pod, client.MergeFrom(before)) == nil && pod.DeletionTimestamp.IsZero() {
			p.wake(ctx)
		}
	}
}

func (p *plane) wake(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.asleep.IsZero() {
		return
	}
	p.naps, p.asleep = append(p.naps, time.Since(p.asleep)), time.Time{}
	if err := p.server.RestartAPIServer(ctx); err != nil {
		p.t.Errorf("wake the API server: %v", err)
		return
	}
	if err := p.server.StartControllers(ctx); err != nil {
		p.t.Errorf("wake the controllers: %v", err)
	}
}

// napped gives the times that the control plane was without an API server, not counting how long one takes to start; and whether it is awake.
func (p *plane) napped() ([]time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.naps, p.asleep.IsZero()
}
