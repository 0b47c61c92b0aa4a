package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	probeInterval     = 100 * time.Millisecond
	probeDialTimeout  = 500 * time.Millisecond
	probeWriteTimeout = 2 * time.Second
)

// clientProbe is a tenant's client. It creates and watches the ConfigMaps of the default namespace, through the
// control plane's Service.
type clientProbe struct {
	plane controlPlane
	// stop waits until the writer and the watchers have ended.
	stop func()

	mu           sync.Mutex
	acknowledged []probeWrite
	views        []probeView // one for each watcher
}

// probeWrite is a creation that was sent at begun, and acknowledged at at.
type probeWrite struct {
	name      string
	begun, at time.Time
	// endsOutage is set if the previous write has failed.
	endsOutage bool
}

// probeView is a watcher's cache, by the names of the ConfigMaps.
type probeView map[string]probeSighting

type probeSighting struct {
	value string
	since time.Time
}

// sighting keeps the time of a value that the view already has.
func (v probeView) sighting(configMap *corev1.ConfigMap) probeSighting {
	value := configMap.Data["value"]
	if known, ok := v[configMap.Name]; ok && known.value == value {
		return known
	}
	return probeSighting{value: value, since: time.Now()}
}

// startProbe returns once all watchers have seen a write.
func (p controlPlane) startProbe(watches int) *clientProbe {
	p.t.Helper()
	return p.startProbeWithInterval(watches, probeInterval)
}

func (p controlPlane) startProbeWithInterval(watches int, writeInterval time.Duration) *clientProbe {
	p.t.Helper()
	ctx, cancel := context.WithCancel(p.t.Context())
	var clients sync.WaitGroup
	probe := &clientProbe{plane: p, views: make([]probeView, watches)}
	probe.stop = func() {
		cancel()
		clients.Wait()
	}
	p.t.Cleanup(probe.stop)

	writer := p.configMapsThroughService()
	clients.Go(func() { probe.keepWriting(ctx, writer, writeInterval) })
	for i := range watches {
		watcher := p.configMapsThroughService()
		clients.Go(func() { probe.keepWatching(ctx, watcher, i) })
	}
	probe.awaitWrite()
	probe.awaitSeen(probe.writes()[0].name, "")
	return probe
}

// configMapsThroughService returns a client with a connection of its own.
func (p controlPlane) configMapsThroughService() corev1client.ConfigMapInterface {
	core, err := corev1client.NewForConfig(p.configThroughService())
	require.NoError(p.t, err)
	return core.ConfigMaps(metav1.NamespaceDefault)
}

func (p controlPlane) configThroughService() *rest.Config {
	config, err := clientcmd.RESTConfigFromKubeConfig(p.kubeconfig())
	require.NoError(p.t, err)
	// The kubeconfig of a Cozystack application may name an ingress.
	service := &corev1.Service{}
	require.NoError(p.t, p.Get(p.t.Context(), p.key(p.name), service))
	config.Host = "https://" + net.JoinHostPort(service.Spec.ClusterIP, "6443")
	config.ServerName = p.name + "." + p.namespace + ".svc"
	config.QPS = -1
	config.Dial = (&net.Dialer{Timeout: probeDialTimeout}).DialContext
	return config
}

func (c *clientProbe) keepWriting(
	ctx context.Context, configMaps corev1client.ConfigMapInterface, interval time.Duration,
) {
	failed := false
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, probeWriteTimeout)
		defer cancel()
		write := probeWrite{name: "probe-" + rand.String(12), begun: time.Now(), endsOutage: failed}
		configMap := &corev1.ConfigMap{Name: write.name}
		_, err := configMaps.Create(ctx, configMap, metav1.CreateOptions{})
		failed = err != nil
		if failed {
			return
		}
		write.at = time.Now()

		c.mu.Lock()
		defer c.mu.Unlock()
		c.acknowledged = append(c.acknowledged, write)
	}, interval)
}

// keepWatching resumes a broken watch, and lists again only if the API server rejects the resource version. An informer
// does the same, but its backoff of up to a minute would hide what is measured.
func (c *clientProbe) keepWatching(ctx context.Context, configMaps corev1client.ConfigMapInterface, watcher int) {
	var version string
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		if version == "" {
			list, err := configMaps.List(ctx, metav1.ListOptions{})
			if err != nil {
				return
			}
			c.replaceView(watcher, list.Items)
			version = list.ResourceVersion
		}

		changes, err := configMaps.Watch(ctx, metav1.ListOptions{ResourceVersion: version})
		if err != nil {
			return
		}
		defer changes.Stop()
		for change := range changes.ResultChan() {
			configMap, ok := change.Object.(*corev1.ConfigMap)
			if !ok {
				version = ""
				return
			}
			c.updateView(watcher, change.Type, configMap)
			version = configMap.ResourceVersion
		}
	}, probeInterval)
}

func (c *clientProbe) replaceView(watcher int, configMaps []corev1.ConfigMap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	view := probeView{}
	for _, configMap := range configMaps {
		view[configMap.Name] = c.views[watcher].sighting(&configMap)
	}
	c.views[watcher] = view
}

func (c *clientProbe) updateView(watcher int, change watch.EventType, configMap *corev1.ConfigMap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.views[watcher]
	if change == watch.Deleted {
		delete(view, configMap.Name)
	} else {
		view[configMap.Name] = view.sighting(configMap)
	}
}

// writes returns the acknowledged writes, oldest first.
func (c *clientProbe) writes() []probeWrite {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acknowledged)
}

// awaitWrite waits until a write that began after the call is acknowledged.
func (c *clientProbe) awaitWrite() {
	c.plane.t.Helper()
	called := time.Now()
	eventually(c.plane.t, "a write through the control plane's Service", func(context.Context) error {
		written := slices.ContainsFunc(c.writes(), func(w probeWrite) bool { return w.begun.After(called) })
		return unless(written, "none was acknowledged")
	})
}

// awaitSeen waits until all watchers have a ConfigMap with this value, and returns when the last one got it.
func (c *clientProbe) awaitSeen(name, value string) (last time.Time) {
	c.plane.t.Helper()
	eventually(c.plane.t, fmt.Sprintf("the watchers to see %s=%q", name, value), func(context.Context) (err error) {
		last, err = c.seenSince(name, value)
		return err
	})
	return last
}

// seenSince is awaitSeen without the wait.
func (c *clientProbe) seenSince(name, value string) (last time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, view := range c.views {
		seen, ok := view[name]
		if !ok || seen.value != value {
			return time.Time{}, fmt.Errorf("watcher %d has %q", i, seen.value)
		}
		if seen.since.After(last) {
			last = seen.since
		}
	}
	return last, nil
}

// longestGap returns the times of the two consecutive acknowledgements that are furthest apart.
func (c *clientProbe) longestGap() (from, to time.Time) {
	writes := c.writes()
	for i := 1; i < len(writes); i++ {
		if writes[i].at.Sub(writes[i-1].at) > to.Sub(from) {
			from = writes[i-1].at
			to = writes[i].at
		}
	}
	return from, to
}
