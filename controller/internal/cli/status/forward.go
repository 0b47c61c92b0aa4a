package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// forwardTimeout limits opening a port-forward. The API server would wait half a minute for the kubelet of a dead node.
const forwardTimeout = 4 * time.Second

// forward calls use with a dialer that reaches the member through the API server. The member's certificate is verified as usual.
func (r *reader) forward(ctx context.Context, m *member, use func(etcd.NetDialer) error) error {
	dialer, err := r.forwardDialer(m.pod)
	if err != nil {
		return err
	}
	stop, ready, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	defer close(stop)
	ports := []string{fmt.Sprintf("0:%d", members.MemberTarget(m.host, nil).Port)}
	forwarder, err := portforward.NewOnAddressesForStreaming(dialer, []string{"127.0.0.1"}, ports, stop, ready, io.Discard, io.Discard)
	if err != nil {
		return err
	}
	go func() { ended <- forwarder.ForwardPorts() }()
	select {
	case <-ready:
	case err := <-ended:
		return fmt.Errorf("port-forward to Pod %s: %w", m.pod, typed(cmp.Or(err, errors.New("it ended"))))
	case <-time.After(forwardTimeout):
		return fmt.Errorf("port-forward to Pod %s: node %s did not answer within %s", m.pod, m.Node, forwardTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}
	local, err := forwarder.GetPorts()
	if err != nil {
		return err
	}
	var through etcd.NetDialer
	if err := through.Resolve.Set(fmt.Sprintf("*=127.0.0.1:%d", local[0].Local)); err != nil {
		return err
	}
	return use(through)
}

// typed restores the type of an RBAC denial, which the client library reduces to text.
func typed(err error) error {
	if forbidden := apierrors.NewForbidden(corev1.Resource("pods"), "", err); command.MissingPermission(forbidden) != "" {
		return forbidden
	}
	return err
}

// forwardDialer tries WebSockets first and then SPDY, as kubectl does: proxies often pass only one of them.
func (r *reader) forwardDialer(pod string) (httpstream.Dialer, error) {
	config, err := r.config()
	if err != nil {
		return nil, err
	}
	config.Timeout = 0
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	url := core.RESTClient().Post().Namespace(r.cluster.GetNamespace()).Resource("pods").Name(pod).SubResource("portforward").URL()
	websocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	fallback := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	return portforward.NewFallbackDialerForStreaming(websocket, fallback, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	}), nil
}
