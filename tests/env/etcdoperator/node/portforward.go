package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// startKubelet serves the one part of the kubelet's API that is simulated: port-forwards to the client port of members.
func (n *Node) startKubelet(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.HandleFunc("/portForward/{namespace}/{pod}", n.servePortForward)
	n.kubelet = httptest.NewTLSServer(mux)
	patch := fmt.Appendf(nil,
		`{"status":{"addresses":[{"type":"InternalIP","address":"127.0.0.1"}],`+
			`"daemonEndpoints":{"kubeletEndpoint":{"Port":%d}}}}`,
		n.kubelet.Listener.Addr().(*net.TCPAddr).Port)
	for _, name := range names {
		node := &corev1.Node{Name: name}
		if err := n.client.Status().Patch(ctx, node, client.RawPatch(types.MergePatchType, patch)); err != nil {
			n.kubelet.Close()
			return fmt.Errorf("set the address of Node %s: %w", name, err)
		}
	}
	return nil
}

func (n *Node) servePortForward(w http.ResponseWriter, r *http.Request) {
	address, known := n.ClientAddress(r.PathValue("namespace"), r.PathValue("pod"))
	if !known {
		http.Error(w, "the Pod is not a running member", http.StatusNotFound)
		return
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}

	upgrader := spdy.NewResponseUpgrader()
	connection := upgrader.UpgradeResponse(w, r, func(stream httpstream.Stream, replied <-chan struct{}) error {
		if port := stream.Headers().Get(corev1.PortHeader); port != "2379" {
			return fmt.Errorf("port %s is not simulated", port)
		}
		go func() {
			<-replied
			defer func() { _ = stream.Close() }()
			if stream.Headers().Get(corev1.StreamType) == corev1.StreamTypeData {
				relay(stream, address)
			}
		}()
		return nil
	})
	if connection != nil {
		<-connection.CloseChan()
		_ = connection.Close()
	}
}

func relay(stream io.ReadWriter, address string) {
	member, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(member, stream)
		_ = member.Close()
	}()
	_, _ = io.Copy(stream, member)
}
