package node

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// runEtcd runs the container's command as a child process and waits for it to exit.
func (r *runner) runEtcd(c corev1.Container, status *corev1.ContainerStatus) error {
	addrs, err := r.addressesOf(r.key)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.podDir(), 0o700); err != nil {
		return err
	}
	if err := r.peers.join(r, r.peersOf()); err != nil {
		return err
	}
	free, err := r.spaceLimit()
	if err != nil {
		return err
	}
	child, err := process.Start(r.ctx, process.Spec{
		Name:      r.key.Name,
		Path:      r.etcdBinary(c.Image),
		Dir:       r.podDir(),
		Args:      r.etcdArgs(c, addrs),
		FreeSpace: free,
	})
	if err != nil {
		return err
	}
	r.change(func() { r.process = child })
	defer r.change(func() { r.process = nil })
	r.started(status)
	r.retry(r.publish)
	r.watch(child, addrs, status)
	if r.ctx.Err() != nil {
		child.Stop(r.stopGrace())
		return nil
	}
	r.route(addrs, false)
	r.sleep(r.opts.Timing.Relist)
	if r.ctx.Err() != nil {
		return nil // the Pod was deleted before the exit was noticed
	}
	r.ready(status, false)
	return child.Err()
}

func (r *runner) stopGrace() time.Duration {
	if hook := r.opts.Hooks.StopGrace; hook != nil && hook(r.key.Namespace) > 0 {
		return hook(r.key.Namespace)
	}
	return r.opts.Timing.StopGrace
}

// peersOf returns the other Pods of the same cluster.
func (r *runner) peersOf() []*runner {
	r.Node.mu.Lock()
	defer r.Node.mu.Unlock()
	var out []*runner
	for _, o := range r.runners {
		if o == r || o.key.Namespace != r.key.Namespace {
			continue
		}
		sameCluster := o.pod.Labels[ClusterLabel] == r.pod.Labels[ClusterLabel]
		if sameCluster && o.pod.Spec.Subdomain != "" {
			out = append(out, o)
		}
	}
	return out
}

// etcdArgs returns the container's arguments with ports and paths translated for the host. Host names are unchanged.
func (r *runner) etcdArgs(c corev1.Container, a addresses) []string {
	listen := strings.NewReplacer("0.0.0.0:2379", ports.Join(a.client), "0.0.0.0:2380", ports.Join(a.peer),
		"0.0.0.0:2381", ports.Join(a.metrics))
	args := make([]string, 0, len(c.Command)+2)
	tls := false
	for _, arg := range c.Command[1:] {
		flag, value, _ := strings.Cut(arg, "=")
		switch {
		case strings.HasPrefix(flag, "--listen-"):
			value = listen.Replace(value)
		case flag == "--initial-cluster" || flag == "--initial-advertise-peer-urls":
			value = ToLoopback(value)
		}
		tls = tls || flag == "--peer-client-cert-auth"
		if value != "" {
			flag += "=" + r.hostPath(c, value)
		}
		args = append(args, flag)
	}
	if tls {
		// Every member connects from loopback, so etcd's own reverse lookup is useless. peerNetwork checks the real
		// names instead.
		args = append(args, sanFlag(c.Image))
	}
	if !r.opts.Fsync {
		args = append(args, "--unsafe-no-fsync")
	}

	// Without the strict check, etcd accepts another member immediately instead of after five seconds. The fake
	// operator checks quorum itself.
	args = append(args, "--strict-reconfig-check=false")
	// Heartbeats are most of an idle cluster's CPU time. This is the longest interval that the default election timeout
	// allows.
	return append(args, "--heartbeat-interval=200", "--logger=zap")
}

func sanFlag(image string) string {
	if strings.Contains(image, ":v3.5.") {
		return "--experimental-peer-skip-client-san-verification"
	}
	return "--peer-skip-client-san-verification"
}

// watch probes readiness until the child exits or the Pod is stopped.
func (r *runner) watch(child *process.Process, a addresses, status *corev1.ContainerStatus) {
	r.route(a, false)
	timer := time.NewTimer(r.opts.Timing.ReadinessDelay)
	defer timer.Stop()
	failures := 0
	for {
		select {
		case <-child.Done():
			return
		case <-r.ctx.Done():
			return
		case <-timer.C:
		}
		healthy := r.probe(a)
		failures++
		if healthy {
			failures = 0
		}

		becomesReady := healthy && !status.Ready
		hold := r.opts.Hooks.HoldReady
		if becomesReady && hold != nil && hold(r.key.Namespace, r.key.Name) {
			healthy = false
		}

		const failureThreshold = 3
		conclusive := healthy || failures >= failureThreshold
		if healthy != status.Ready && conclusive {
			r.ready(status, healthy)
			r.route(a, healthy)
			r.retry(r.publish)
		}
		timer.Reset(r.period(status.Ready, failures))
	}
}

// period returns the probe interval. It is longer for ready Pods, because each probe is a quorum read and many members
// share few cores.
func (r *runner) period(ready bool, failures int) time.Duration {
	switch {
	case !ready:
		return r.opts.Timing.ProbePeriod
	case failures > 0:
		return 5 * r.opts.Timing.ProbePeriod
	}
	return 20 * r.opts.Timing.ProbePeriod
}

func (r *runner) probe(a addresses) bool {
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d/health", a.metrics), nil)
	if err != nil {
		return false
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (r *runner) route(a addresses, ready bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.opts.Router.SetPod(r.key.Namespace, r.key.Name, front.Pod{
		Labels:    r.labels,
		Subdomain: r.pod.Spec.Subdomain,
		Addr:      ports.Join(a.client),
		Ready:     ready,
	})
}

// relabel passes changed Pod labels to the router, whose Services select by them.
func (r *runner) relabel(labels map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.labels = labels
	r.opts.Router.Relabel(r.key.Namespace, r.key.Name, labels)
}
