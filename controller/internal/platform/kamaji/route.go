package kamaji

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// The kubelet probes a new API server only every ten seconds, and its Service gets no endpoint until then. So this
// controller asks /readyz itself, and sets publishNotReadyAddresses on the Service in the meantime. That field covers all
// Pods of the Service, so it is set only while each of them passes. Its field manager shows that this controller set it.
//
// An EndpointSlice could name one Pod. But Kubernetes lists that Pod as unready in its own, and no rule says which wins.

// +kubebuilder:rbac:groups="",resources=services,verbs=get;patch

const (
	// readyzTimeout is short, because a network policy may drop the request.
	readyzTimeout = 2 * time.Second
	// apiServerName is in the certificate of each API server.
	apiServerName = "kubernetes"
)

// ObserveRoute reads the control plane's Service, for RouteEarly and EndEarlyRoute.
func (s Scaler) ObserveRoute(ctx context.Context, p *ControlPlane) error {
	service := &corev1.Service{}
	if err := s.Reader.Get(ctx, client.ObjectKeyFromObject(p.object), service); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Service %s: %w", p.Observed.Name, err)
	}
	if !metav1.IsControlledBy(service, p.object) {
		return nil
	}
	p.service = service
	published := service.Spec.PublishNotReadyAddresses
	manager := managerOf(service, fieldpath.MakePathOrDie("spec", "publishNotReadyAddresses"))
	p.Observed.RoutedEarly = published && manager == backupsv1alpha1.RestoreFieldManager
	p.Observed.Routable = !published || p.Observed.RoutedEarly
	return nil
}

// RouteEarly routes the Service to the API servers if all of them pass /readyz, and ends that if one does not. A failure
// to begin is only logged, because the kubelet's probes follow.
func (s Scaler) RouteEarly(ctx context.Context, p *ControlPlane) error {
	serve := s.allServe(ctx, p)
	switch {
	case p.Observed.RoutedEarly && !serve:
		return s.EndEarlyRoute(ctx, p)
	case serve && !p.Observed.RoutedEarly:
		if err := s.beginEarlyRoute(ctx, p); err != nil {
			log.FromContext(ctx).Info("cannot route a Service early, so it waits for the kubelet's probes",
				"service", p.Observed.Name, "cause", err.Error())
		}
	}
	return nil
}

func (s Scaler) beginEarlyRoute(ctx context.Context, p *ControlPlane) error {
	tried, err := s.publish(ctx, p, true, client.DryRunAll)
	if err != nil {
		return err
	}
	// The write policy admits metadata that admission adds, but would refuse the next patch if that changes it again.
	if !maps.Equal(tried.Labels, p.service.Labels) || !maps.Equal(tried.Annotations, p.service.Annotations) {
		return fmt.Errorf("admission changes the labels or annotations of Service %s", p.Observed.Name)
	}
	if _, err := s.publish(ctx, p, true); err != nil {
		return err
	}
	log.FromContext(ctx).Info("routed a Service to API servers that have passed /readyz", "service", p.Observed.Name)
	return nil
}

// EndEarlyRoute leaves the endpoints of the Service to the kubelet's probes again.
func (s Scaler) EndEarlyRoute(ctx context.Context, p *ControlPlane) error {
	_, err := s.publish(ctx, p, false)
	return client.IgnoreNotFound(err)
}

func (s Scaler) publish(ctx context.Context, p *ControlPlane, on bool, options ...client.PatchOption) (*corev1.Service, error) {
	service := p.service.DeepCopy()
	service.Spec.PublishNotReadyAddresses = on
	options = append(options, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if err := s.Client.Patch(ctx, service, client.MergeFrom(p.service), options...); err != nil {
		return nil, fmt.Errorf("set publishNotReadyAddresses of Service %s to %t: %w", p.Observed.Name, on, err)
	}
	return service, nil
}

// allServe reports whether the Deployment has all its Pods, and the API server of each passes /readyz.
func (s Scaler) allServe(ctx context.Context, p *ControlPlane) bool {
	cannotServe := func(pod *corev1.Pod) bool { return pod.Status.PodIP == "" || !pod.DeletionTimestamp.IsZero() }
	allCreated := p.Observed.Deployed > 0 && len(p.pods) >= p.Observed.Deployed
	// Kamaji gives the API server's port the name of its container.
	port := slices.IndexFunc(p.service.Spec.Ports, func(port corev1.ServicePort) bool { return port.Name == APIServerContainer })
	if !allCreated || port < 0 || slices.ContainsFunc(p.pods, cannotServe) {
		return false
	}

	// The CA proves that the answer is from this control plane. A Pod in a VPC may share its address with another.
	secret := &corev1.Secret{}
	name, _, _ := unstructured.NestedString(p.object.Object, "status", "certificates", "ca", "secretName")
	if s.Reader.Get(ctx, client.ObjectKey{Namespace: p.object.GetNamespace(), Name: name}, secret) != nil {
		return false
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(secret.Data["ca.crt"])
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: apiServerName, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}

	ctx, cancel := context.WithTimeout(ctx, readyzTimeout)
	defer cancel()
	return !slices.ContainsFunc(p.pods, func(pod *corev1.Pod) bool {
		return !passesReadyz(ctx, transport, net.JoinHostPort(pod.Status.PodIP, p.service.Spec.Ports[port].TargetPort.String()))
	})
}

// passesReadyz asks without credentials, as the kubelet does. It follows no redirect.
func passesReadyz(ctx context.Context, transport http.RoundTripper, address string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz", http.NoBody)
	if err != nil {
		return false
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}
