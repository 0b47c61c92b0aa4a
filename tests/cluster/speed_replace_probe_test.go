package cluster

import (
	"context"
	"net"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
)

const etcdProbeKey = "write-probe"

// etcdProbe writes to each member that has an address, and keeps a watch open on it. Like the Service that API servers
// use, it does not wait until a member is ready.
type etcdProbe struct {
	tn       *tenant
	interval time.Duration
	cancel   context.CancelFunc
	clients  sync.WaitGroup

	mu           sync.Mutex
	acknowledged []time.Time
}

func (tn *tenant) startEtcdProbe(interval time.Duration) *etcdProbe {
	ctx, cancel := context.WithCancel(tn.t.Context())
	probe := &etcdProbe{tn: tn, interval: interval, cancel: cancel}
	probe.clients.Go(func() { probe.followMembers(ctx) })
	eventually(tn.t, "a write to a member's address", func(context.Context) error {
		probe.mu.Lock()
		defer probe.mu.Unlock()
		return unless(len(probe.acknowledged) > 0, "none was acknowledged")
	})
	return probe
}

// stop returns when the writes were acknowledged, oldest first.
func (p *etcdProbe) stop() []time.Time {
	p.cancel()
	p.clients.Wait()
	return p.acknowledged
}

// followMembers runs one client for each Pod, until that Pod is gone.
func (p *etcdProbe) followMembers(ctx context.Context) {
	running := map[types.UID]context.CancelFunc{}
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		pods, err := p.tn.memberPods(ctx)
		if err != nil {
			return
		}
		exists := map[types.UID]bool{}
		for _, pod := range pods {
			exists[pod.UID] = true
			if running[pod.UID] == nil && pod.Status.PodIP != "" {
				ctx, cancel := context.WithCancel(ctx)
				running[pod.UID] = cancel
				p.clients.Go(func() { p.keepWriting(ctx, pod) })
			}
		}
		for uid, cancel := range running {
			if !exists[uid] {
				cancel()
			}
		}
	}, memberPollInterval)
}

func (p *etcdProbe) keepWriting(ctx context.Context, member corev1.Pod) {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return dialUntilConnected(ctx, net.JoinHostPort(member.Status.PodIP, "2379"))
	}
	err := p.tn.onMemberThrough(ctx, dial, member.Name, func(etcd *clientv3.Client) error {
		// The watched key never changes, so there are no events to read.
		p.clients.Go(func() { etcd.Watch(ctx, etcdProbeKey+"-watched") })
		wait.UntilWithContext(ctx, func(ctx context.Context) { p.write(ctx, etcd) }, p.interval)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		p.tn.t.Errorf("create a client of member %s: %v", member.Name, err)
	}
}

func (p *etcdProbe) write(ctx context.Context, etcd *clientv3.Client) {
	ctx, cancel := context.WithTimeout(ctx, probeWriteTimeout)
	defer cancel()
	if _, err := etcd.Put(ctx, etcdProbeKey, ""); err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.acknowledged = append(p.acknowledged, time.Now())
}

// dialUntilConnected keeps gRPC's backoff out of the measurement.
func dialUntilConnected(ctx context.Context, address string) (conn net.Conn, err error) {
	dialer := &net.Dialer{Timeout: probeDialTimeout}
	err = wait.PollUntilContextCancel(ctx, probeInterval, true, func(ctx context.Context) (bool, error) {
		var dialErr error
		conn, dialErr = dialer.DialContext(ctx, "tcp", address)
		return dialErr == nil, nil
	})
	return conn, err
}
