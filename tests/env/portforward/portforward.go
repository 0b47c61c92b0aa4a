// Package portforward connects to Pods of a real cluster through its API server.
package portforward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
)

// Dial opens a connection to a port of a Pod. Closing it ends the port-forward.
func Dial(ctx context.Context, config *rest.Config, pod types.NamespacedName, port int) (net.Conn, error) {
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}

	url := core.RESTClient().
		Post().
		Resource("pods").
		Namespace(pod.Namespace).
		Name(pod.Name).
		SubResource("portforward").
		URL()
	dialer := spdy.NewDialer(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	stopped := make(chan struct{})
	up := make(chan struct{})
	stop := sync.OnceFunc(func() { close(stopped) })
	forward, err := portforward.NewOnAddresses(dialer, []string{"127.0.0.1"}, []string{fmt.Sprintf("0:%d", port)},
		stopped, up, io.Discard, io.Discard)
	if err != nil {
		return nil, err
	}

	ended := make(chan error, 1)
	go func() { ended <- forward.ForwardPorts() }()
	select {
	case <-up:
	case err := <-ended:
		return nil, errors.Join(fmt.Errorf("the port-forward to Pod %s ended", pod), err)
	case <-ctx.Done():
		stop()
		return nil, ctx.Err()
	}

	ports, err := forward.GetPorts()
	if err != nil {
		stop()
		return nil, err
	}
	conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", ports[0].Local))
	if err != nil {
		stop()
		return nil, err
	}
	return forwarded{conn, stop}, nil
}

type forwarded struct {
	net.Conn
	stop func()
}

func (f forwarded) Close() error {
	defer f.stop()
	return f.Conn.Close()
}
