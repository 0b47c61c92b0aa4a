package node

import (
	"bufio"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

// peerNetwork replaces DNS and reverse DNS between members.
//
// etcd resolves the host names in peer URLs with the machine's DNS, which does not know them. With the scheme unixs,
// however, the host is a socket path, and TLS still verifies it as a name. Members therefore advertise unixs://<real
// host>:2380, and each member's working directory has one socket per peer that forwards to the peer's port.
//
// The socket identifies the caller, so the forwarder can check its reverse DNS name, which etcd cannot do on loopback.
// It rejects a mismatch with the TLS alert that a peer would send.
type peerNetwork struct {
	node *Node
	dir  string // must be short: socket paths are limited to about 100 bytes

	mu    sync.Mutex
	next  int
	links map[link]net.Listener
	conns map[net.Conn]struct{}
	wg    sync.WaitGroup
}

type link struct {
	caller types.UID
	target string
}

// badCertificate is a TLS record with the fatal alert 42.
var badCertificate = []byte{0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x2a}

var (
	toLoopback   = strings.NewReplacer("https://", "unixs://", "http://", "unix://")
	fromLoopback = strings.NewReplacer("unixs://", "https://", "unix://", "http://")
)

// ToLoopback translates the peer URLs in API objects to those that members advertise.
func ToLoopback(urls string) string { return toLoopback.Replace(urls) }

// FromLoopback reverses ToLoopback.
func FromLoopback(urls string) string { return fromLoopback.Replace(urls) }

func newPeerNetwork(n *Node) (*peerNetwork, error) {
	dir, err := os.MkdirTemp("", "peers-")
	if err != nil {
		return nil, fmt.Errorf("sockets for peers: %w", err)
	}
	return &peerNetwork{node: n, dir: dir, links: map[link]net.Listener{}, conns: map[net.Conn]struct{}{}}, nil
}

func (p *peerNetwork) stop() {
	p.mu.Lock()
	for _, l := range p.links {
		_ = l.Close()
	}
	for c := range p.conns {
		_ = c.Close()
	}
	p.mu.Unlock()
	p.wg.Wait()
	_ = os.RemoveAll(p.dir)
}

// join connects a member and its peers in both directions.
func (p *peerNetwork) join(r *runner, peers []*runner) error {
	for _, other := range peers {
		if err := p.connect(r, other); err != nil {
			return err
		}
		if err := p.connect(other, r); err != nil {
			return err
		}
	}
	return nil
}

func (p *peerNetwork) connect(caller, target *runner) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := link{caller.pod.UID, target.key.Name}
	if _, ok := p.links[key]; ok {
		return nil
	}
	p.next++
	path := filepath.Join(p.dir, strconv.Itoa(p.next))
	l, err := net.Listen("unix", path)
	if err != nil {
		return fmt.Errorf("socket from %s to %s: %w", caller.key, target.key, err)
	}
	if err := os.MkdirAll(caller.podDir(), 0o700); err != nil {
		return err
	}
	host := fmt.Sprintf("%s.%s.%s.svc:2380", target.key.Name, target.pod.Spec.Subdomain, target.key.Namespace)
	if err := os.Symlink(path, filepath.Join(caller.podDir(), host)); err != nil {
		return err
	}
	p.links[key] = l
	to := target.key
	p.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.forward(c, caller, to) })
		}
	})
	return nil
}

// leave closes the sockets of a Pod that has ended.
func (p *peerNetwork) leave(caller types.UID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, l := range p.links {
		if key.caller == caller {
			_ = l.Close()
			delete(p.links, key)
		}
	}
}

func (p *peerNetwork) keep(c net.Conn, open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if open {
		p.conns[c] = struct{}{}
	} else {
		_ = c.Close()
		delete(p.conns, c)
	}
}

func (p *peerNetwork) forward(c net.Conn, caller *runner, target types.NamespacedName) {
	p.keep(c, true)
	defer p.keep(c, false)
	if cut := p.node.opts.Hooks.Partition; cut != nil && cut(caller.key.Name, target.Name) {
		return
	}
	addr, ok := p.node.peerAddress(target)
	if !ok {
		return
	}

	in := bufio.NewReader(c)
	if !p.node.opts.TrustAnyName && !caller.certMatchesAddress() {
		_, _ = in.Peek(1) // the alert answers the ClientHello
		_, _ = c.Write(badCertificate)
		return
	}
	backend, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	p.keep(backend, true)
	defer p.keep(backend, false)
	done := make(chan struct{}, 2)
	pipe := func(dst io.Writer, src io.Reader) {
		_, _ = io.Copy(dst, src)
		done <- struct{}{}
	}
	go pipe(backend, in)
	go pipe(c, backend)
	<-done
	_ = c.Close()
	_ = backend.Close()
	<-done
}

// certMatchesAddress simulates etcd's check of a peer's client certificate. Either the fully qualified reverse DNS name
// of the peer's address matches a SAN, or a SAN without a wildcard resolves to that address. The names of two headless
// Services do: the Pod's subdomain, and the cluster's own Service, which selects all members.
func (r *runner) certMatchesAddress() bool {
	raw, err := os.ReadFile(filepath.Join(r.podDir(), "volumes", "tls-peer", current, "tls.crt"))
	if os.IsNotExist(err) {
		return true // peers without TLS
	}
	block, _ := pem.Decode(raw)
	if block == nil {
		return false
	}

	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	own := r.key.Name + "." + r.pod.Spec.Subdomain + "." + r.key.Namespace + ".svc"
	if cert.VerifyHostname(own+"."+r.opts.ClusterDomain) == nil || slices.Contains(cert.DNSNames, own) {
		return true
	}

	for _, service := range []string{r.pod.Spec.Subdomain, r.pod.Labels[ClusterLabel]} {
		base := service + "." + r.key.Namespace
		for _, name := range []string{service, base, base + ".svc", base + ".svc." + r.opts.ClusterDomain} {
			if slices.Contains(cert.DNSNames, name) {
				return true
			}
		}
	}
	return false
}
