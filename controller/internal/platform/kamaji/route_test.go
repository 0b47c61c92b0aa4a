package kamaji

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// starting is a control plane with 2 replicas, whose Pods lead to a fake API server.
type starting struct {
	Scaler
	t          *testing.T
	deployment *appsv1.Deployment
	readyz     atomic.Int64 // the status code
}

func selfSigned(t *testing.T) (certificate, key []byte) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{apiServerName}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err = x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

func newStarting(t *testing.T) *starting {
	t.Helper()
	s := &starting{t: t}
	s.readyz.Store(http.StatusOK)
	certificate, key := selfSigned(t)
	pair, err := tls.X509KeyPair(certificate, key)
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(s.readyz.Load()))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)

	tcp := tenantControlPlane(int64(2))
	tcp.Object["status"] = map[string]any{"certificates": map[string]any{"ca": map[string]any{"secretName": "kube-ca"}}}
	owners := []metav1.OwnerReference{*metav1.NewControllerRef(tcp, tcp.GroupVersionKind())}
	s.deployment = &appsv1.Deployment{Namespace: "a", Name: "kube", UID: "d", OwnerReferences: owners}
	s.deployment.Spec.Replicas = new(int32(2))
	s.deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"x": "y"}}
	service := &corev1.Service{Namespace: "a", Name: "kube", OwnerReferences: owners}
	port := intstr.FromInt(server.Listener.Addr().(*net.TCPAddr).Port)
	service.Spec.Ports = []corev1.ServicePort{{Name: APIServerContainer, Port: 6443, TargetPort: port}}
	ca := &corev1.Secret{Namespace: "a", Name: "kube-ca", Data: map[string][]byte{"ca.crt": certificate}}

	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithReturnManagedFields().WithObjects(tcp, s.deployment, service, ca).Build()
	s.Scaler = Scaler{Client: c, Reader: deps.Uncached{Reader: c}, Job: "job"}
	s.addPod("first", "127.0.0.1")
	return s
}

func (s *starting) addPod(name, address string) {
	pod := &corev1.Pod{Namespace: "a", Name: name, Labels: s.deployment.Spec.Selector.MatchLabels}
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(s.deployment, appsv1.SchemeGroupVersion.WithKind("Deployment"))}
	require.NoError(s.t, s.Client.Create(s.t.Context(), pod))
	pod.Status.PodIP = address
	require.NoError(s.t, s.Client.Status().Update(s.t.Context(), pod))
}

func (s *starting) observe() *ControlPlane {
	p := get(s.t, s.Scaler)
	require.NoError(s.t, s.ObserveRoute(s.t.Context(), p))
	return p
}

// route takes one step, and reports whether the Service then has the unready Pods.
func (s *starting) route() bool {
	require.NoError(s.t, s.RouteEarly(s.t.Context(), s.observe()))
	p := s.observe()
	require.Equal(s.t, p.service.Spec.PublishNotReadyAddresses, p.Observed.RoutedEarly)
	return p.Observed.RoutedEarly
}

func TestAServiceIsRoutedEarlyOnlyWhileAllItsAPIServersServe(t *testing.T) {
	s := newStarting(t)
	require.False(t, s.route(), "the second Pod would be exposed once it exists")
	s.addPod("second", "127.0.0.1")
	require.True(t, s.route())

	s.readyz.Store(http.StatusInternalServerError)
	require.False(t, s.route())
	s.readyz.Store(http.StatusOK)
	require.True(t, s.route())

	s.addPod("of-a-rollout", "")
	require.False(t, s.route())
}

func TestAServiceIsNotRoutedToTheAPIServerOfAnotherCA(t *testing.T) {
	s := newStarting(t)
	s.addPod("second", "127.0.0.1")
	other, _ := selfSigned(t)
	require.NoError(t, s.Client.Update(t.Context(), &corev1.Secret{Namespace: "a", Name: "kube-ca", Data: map[string][]byte{"ca.crt": other}}))
	require.False(t, s.route())
}

func TestAServiceIsNotRoutedEarlyIfThatMightNotBeUndone(t *testing.T) {
	s := newStarting(t)
	s.addPod("second", "127.0.0.1")
	s.Client = interceptor.NewClient(s.Client.(client.WithWatch), interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			o.SetLabels(map[string]string{"stamp": "now"})
			return c.Patch(ctx, o, p, opts...)
		},
	})
	require.False(t, s.route())
}

func TestAServiceThatAUserHasPublishedIsLeftAlone(t *testing.T) {
	s := newStarting(t)
	service := s.observe().service
	service.Spec.PublishNotReadyAddresses = true
	require.NoError(t, s.Client.Update(t.Context(), service, client.FieldOwner("user")))
	p := s.observe()
	require.False(t, p.Observed.Routable || p.Observed.RoutedEarly)
}
