package status

import (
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

// forwardTimeout limits the time for opening a port-forward. The API server would wait half a minute for the kubelet of
// a dead node.
const forwardTimeout = 4 * time.Second

// withPortForward opens a port-forward to a member, and calls use with a dialer that connects through it. The member's
// certificate is verified as usual. The port-forward is closed when use returns.
func (c *collector) withPortForward(ctx context.Context, m *member, use func(etcd.NetDialer) error) error {
	streamDialer, err := c.portForwardDialer(m.pod)
	if err != nil {
		return err
	}

	stop := make(chan struct{})
	defer close(stop)
	ready := make(chan struct{})
	addresses := []string{"127.0.0.1"}
	clientPort := members.MemberTarget(m.host, nil).Port // The port does not depend on the TLS configuration.
	// The local port 0 makes the system choose a free port.
	ports := []string{fmt.Sprintf("0:%d", clientPort)}
	forwarder, err := portforward.NewOnAddressesForStreaming(
		streamDialer, addresses, ports, stop, ready, io.Discard, io.Discard)
	if err != nil {
		return err
	}

	ended := make(chan error, 1)
	go func() { ended <- forwarder.ForwardPorts() }()
	select {
	case <-ready:
	case err := <-ended:
		if err == nil {
			err = errors.New("it ended")
		}
		return fmt.Errorf("port-forward to Pod %s: %w", m.pod, recognizeForbidden(err))
	case <-time.After(forwardTimeout):
		return fmt.Errorf("port-forward to Pod %s: node %s did not answer within %s", m.pod, m.Node, forwardTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}

	forwarded, err := forwarder.GetPorts()
	if err != nil {
		return err
	}
	// The dialer sends the connections for all host names to the local end of the port-forward.
	var dialer etcd.NetDialer
	if err := dialer.Resolve.Set(fmt.Sprintf("*=127.0.0.1:%d", forwarded[0].Local)); err != nil {
		return err
	}
	return use(dialer)
}

// recognizeForbidden turns the text of an RBAC denial back into a Forbidden error, because the client library drops the
// type. It returns any other error unchanged.
func recognizeForbidden(err error) error {
	forbidden := apierrors.NewForbidden(corev1.Resource("pods"), "", err)
	if command.MissingPermission(forbidden) != "" {
		return forbidden
	}
	return err
}

// portForwardDialer returns a dialer for the port-forward to a Pod. It tries WebSockets first and then SPDY, as kubectl
// does, because proxies often pass only one of the two.
func (c *collector) portForwardDialer(pod string) (httpstream.Dialer, error) {
	config, err := c.restConfig()
	if err != nil {
		return nil, err
	}
	// A port-forward is a stream, so --request-timeout does not apply. withPortForward limits the time for opening it.
	config.Timeout = 0
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	url := core.RESTClient().Post().
		Namespace(c.cluster.GetNamespace()).
		Resource("pods").
		Name(pod).
		SubResource("portforward").
		URL()

	websocketDialer, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	spdyDialer := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)

	shouldFallBack := func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	}
	return portforward.NewFallbackDialerForStreaming(websocketDialer, spdyDialer, shouldFallBack), nil
}
