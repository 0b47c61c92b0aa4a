package front

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// ErrNobody is wrapped by the error for a name that has no endpoint.
var ErrNobody = errors.New("no endpoint")

// Pod describes a member for Service selection and DNS.
type Pod struct {
	Labels    map[string]string
	Subdomain string
	Addr      string // of the client port
	Ready     bool
}

// Service routes to the Pods that it selects.
type Service struct {
	Selector map[string]string
	NotReady bool // also route to unready Pods
}

func (s Service) selects(p Pod) bool {
	for k, v := range s.Selector {
		if p.Labels[k] != v {
			return false
		}
	}
	published := p.Ready || s.NotReady
	return len(s.Selector) > 0 && published
}

type key struct{ namespace, name string }

// table holds the Services and Pods and resolves names to addresses.
type table struct {
	mu       sync.Mutex
	pods     map[key]Pod
	services map[key]Service
	next     int
}

func newTable() *table { return &table{pods: map[key]Pod{}, services: map[key]Service{}} }

// SetPod adds or replaces a Pod.
func (r *Router) SetPod(namespace, name string, p Pod) {
	r.table.change(func(t *table) { t.pods[key{namespace, name}] = p })
}

// Relabel changes the labels of a registered Pod.
func (r *Router) Relabel(namespace, name string, labels map[string]string) {
	r.table.change(func(t *table) {
		if p, ok := t.pods[key{namespace, name}]; ok {
			p.Labels = maps.Clone(labels)
			t.pods[key{namespace, name}] = p
		}
	})
}

// RemovePod removes a Pod.
func (r *Router) RemovePod(namespace, name string) {
	r.table.change(func(t *table) { delete(t.pods, key{namespace, name}) })
}

// SetService adds a Service or replaces it.
func (r *Router) SetService(namespace, name string, s Service) {
	r.table.change(func(t *table) { t.services[key{namespace, name}] = s })
}

// RemoveService removes a Service.
func (r *Router) RemoveService(namespace, name string) {
	r.table.change(func(t *table) { delete(t.services, key{namespace, name}) })
}

func (t *table) change(f func(*table)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t)
}

// lookup resolves <service>.<namespace>.svc[.domain] and <pod>.<service>.<namespace>.svc[.domain]. As in Kubernetes, a
// Pod's name resolves only under the Service that its subdomain names, and only if that Service selects it.
// <pod>.<namespace>.pod stands for the Pod's IP.
func (t *table) lookup(host string) (string, error) {
	labels := strings.Split(strings.TrimSuffix(host, "."), ".")
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case len(labels) == 3 && labels[2] == "pod":
		if p, ok := t.pods[key{labels[1], labels[0]}]; ok {
			return p.Addr, nil
		}
	case len(labels) > 2 && labels[2] == "svc":
		if s, ok := t.services[key{labels[1], labels[0]}]; ok {
			return t.any(host, labels[1], s.selects)
		}
	case len(labels) > 3 && labels[3] == "svc":
		s := t.services[key{labels[2], labels[1]}]
		p := t.pods[key{labels[2], labels[0]}]
		if p.Subdomain == labels[1] && s.selects(p) {
			return p.Addr, nil
		}
	}
	return "", fmt.Errorf("%w behind %q", ErrNobody, host)
}

// anyReady returns the address of a ready member of a cluster.
func (t *table) anyReady(cluster key) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	members := Service{Selector: map[string]string{etcdv1alpha2.LabelCluster: cluster.name}}
	return t.any(cluster.namespace+"/"+cluster.name, cluster.namespace, members.selects)
}

// any picks a matching Pod round-robin. Unready Pods are used only if none is ready, because a real client would get
// all addresses and try the next one.
func (t *table) any(what, namespace string, fits func(Pod) bool) (string, error) {
	var ready, others []string
	for k, p := range t.pods {
		switch {
		case k.namespace != namespace || !fits(p):
		case p.Ready:
			ready = append(ready, p.Addr)
		default:
			others = append(others, p.Addr)
		}
	}
	if len(ready) == 0 {
		ready = others
	}
	if len(ready) == 0 {
		return "", fmt.Errorf("%w behind %q", ErrNobody, what)
	}
	slices.Sort(ready) // round-robin needs a stable order, and map order is random
	t.next++
	return ready[t.next%len(ready)], nil
}
