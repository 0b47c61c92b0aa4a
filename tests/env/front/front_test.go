package front

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// backend is a TLS server that answers with its own name.
func backend(t *testing.T, name string) string {
	t.Helper()
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(name))
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// ask connects to addr with the given SNI and returns the name of the backend.
func ask(addr, sni string) (string, error) {
	d := net.Dialer{Timeout: 5 * time.Second}
	//nolint:gosec // only routing is tested
	c, err := tls.DialWithDialer(&d, "tcp", addr, &tls.Config{ServerName: sni, InsecureSkipVerify: true})
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil {
		return "", err
	}
	b := make([]byte, 4096)
	n, err := c.Read(b)
	return string(b[n-1 : n]), err
}

func start(t *testing.T) *Router {
	t.Helper()
	r, err := Start()
	require.NoError(t, err)
	t.Cleanup(r.Stop)
	return r
}

const cluster = "etcd-operator.cozystack.io/cluster"

var ofEtcd = map[string]string{cluster: "etcd"}

// member returns a Pod of the cluster "etcd", as the operator creates it.
func member(addr string, ready bool) Pod {
	return Pod{
		Labels:    map[string]string{cluster: "etcd", "more": "labels"},
		Subdomain: "etcd",
		Addr:      addr,
		Ready:     ready,
	}
}

func TestNamesReachMembers(t *testing.T) {
	r := start(t)
	r.SetService("ns", "etcd", Service{Selector: ofEtcd, NotReady: true})
	r.SetService("ns", "etcd-client", Service{Selector: ofEtcd})
	r.SetPod("ns", "etcd-a", member(backend(t, "a"), true))
	r.SetPod("ns", "etcd-b", member(backend(t, "b"), true))
	r.SetPod("ns", "etcd-c", member(backend(t, "c"), false))
	backendsByName := map[string]string{
		"etcd-a.etcd.ns.svc":            "a",
		"etcd-b.etcd.ns.svc.cozy.local": "b",
		"etcd-c.etcd.ns.svc":            "c",
	}

	for name, want := range backendsByName {
		got, err := ask(r.Addr(), name)
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	for _, service := range []string{"etcd-client.ns.svc", "etcd.ns.svc"} {
		seen := map[string]bool{}
		for range 4 {
			got, err := ask(r.Addr(), service)
			require.NoError(t, err)
			seen[got] = true
		}
		require.Equal(t, map[string]bool{"a": true, "b": true}, seen, "Services use the ready members round-robin")
	}
	r.SetPod("ns", "etcd-a", member(backend(t, "a"), false))
	r.SetPod("ns", "etcd-b", member(backend(t, "b"), false))
	_, err := ask(r.Addr(), "etcd.ns.svc")
	require.NoError(t, err, "a Service that publishes unready Pods routes to them")
	_, err = ask(r.Addr(), "etcd-client.ns.svc")
	require.Error(t, err)
}

// Kubernetes gives a Pod one DNS name, under the Service named by its subdomain, and only while that Service selects
// it.
func TestAMemberHasOneName(t *testing.T) {
	r := start(t)
	r.SetService("ns", "etcd", Service{Selector: ofEtcd, NotReady: true})
	r.SetService("ns", "etcd-headless", Service{Selector: ofEtcd, NotReady: true})
	adopted := member(backend(t, "o"), true)
	adopted.Subdomain = "etcd-headless"
	r.SetPod("ns", "etcd-0", adopted)
	r.SetPod("ns", "etcd-a", member(backend(t, "a"), true))
	for name, want := range map[string]string{
		"etcd-0.etcd-headless.ns.svc": "o",
		"etcd-a.etcd.ns.svc":          "a",
		"etcd-0.etcd.ns.svc":          "",
		"etcd-a.etcd-headless.ns.svc": "",
	} {
		got, err := ask(r.Addr(), name)
		require.Equal(t, want, got, name)
		require.Equal(t, want == "", err != nil, name)
	}
	r.SetService("ns", "etcd", Service{Selector: map[string]string{cluster: "etcd", "role": "voter"}, NotReady: true})
	_, err := ask(r.Addr(), "etcd-a.etcd.ns.svc")
	require.Error(t, err, "the Service does not select it")
	r.Relabel("ns", "etcd-a", map[string]string{cluster: "etcd", "role": "voter"})
	_, err = ask(r.Addr(), "etcd-a.etcd.ns.svc")
	require.NoError(t, err)
}

func TestNameWithoutEndpointFails(t *testing.T) {
	r := start(t)
	r.SetService("ns", "etcd", Service{Selector: ofEtcd, NotReady: true})
	r.SetService("ns", "manual", Service{})
	r.SetPod("ns", "etcd-a", member(backend(t, "a"), true))
	unknownNames := []string{
		"",
		"etcd-client.ns.svc",
		"etcd.other.svc",
		"etcd-z.etcd.ns.svc",
		"ns.svc",
		"etcd.ns",
		"manual.ns.svc",
	}
	for _, name := range unknownNames {
		_, err := ask(r.Addr(), name)
		require.Error(t, err, name)
	}
	r.RemoveService("ns", "etcd")
	_, err := ask(r.Addr(), "etcd.ns.svc")
	require.Error(t, err, "a deleted Service no longer resolves")
}

func TestClusterAddrNeedsNoSNIAndIsStable(t *testing.T) {
	r := start(t)
	addr := r.ClusterAddr("ns", "etcd")
	_, err := ask(addr, "")
	require.Error(t, err)
	r.SetPod("ns", "etcd-a", member(backend(t, "a"), true))
	got, err := ask(addr, "")
	require.NoError(t, err)
	require.Equal(t, "a", got)
	r.RemovePod("ns", "etcd-a")
	_, err = ask(addr, "")
	require.Error(t, err)
	r.SetPod("ns", "etcd-b", member(backend(t, "b"), true))
	require.Equal(t, addr, r.ClusterAddr("ns", "etcd"))
	got, err = ask(addr, "anything")
	require.NoError(t, err)
	require.Equal(t, "b", got)
}

func TestStopEndsOpenConnections(t *testing.T) {
	r, err := Start()
	require.NoError(t, err)
	c, err := net.Dial("tcp", r.Addr())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	stopped := make(chan struct{})
	go func() { r.Stop(); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(5 * time.Second):
		t.Fatal("Stop waits for an idle connection")
	}
}
