// Package node simulates the scheduler, kubelet, volume provisioner and Job controller, only for the Pods of etcd
// members, snapshot Jobs, workers, volume readers and download checks. Containers are child processes or in-process
// functions, volumes are directories, and the network is loopback.
package node

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/agent"
	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
)

// Name is the first of the three Nodes that Pods are bound to.
const Name = "loopback"

// Options configures the node.
type Options struct {
	Config        *rest.Config
	Scheme        *runtime.Scheme
	Router        *front.Router
	Agent         agent.Agent
	Bin           string // directory with etcd-<version>
	Dir           string // volumes, Pod directories, logs
	ClusterDomain string
	// TrustAnyName disables the check of a peer's certificate against its reverse DNS name.
	TrustAnyName bool
	Fsync        bool // members sync their writes
	Timing       Timing
	Hooks        Hooks
	Log          logr.Logger
}

// Timing shortens delays that take seconds or minutes on a real node.
type Timing struct {
	ReadinessDelay time.Duration // from the start of etcd to the first probe
	ProbePeriod    time.Duration
	CrashBackOff   time.Duration // after the second crash; doubles with each further one
	CrashBackOffTo time.Duration // upper limit of the back-off
	JobBackOff     time.Duration // before the first retry of a Job's Pod; doubles
	JobDeadline    time.Duration // overrides activeDeadlineSeconds where > 0
	JobTTL         time.Duration // overrides ttlSecondsAfterFinished where > 0
	Relist         time.Duration // until the node notices that a container has exited
	StopGrace      time.Duration // from SIGTERM to SIGKILL
}

// Hooks inject faults. Each may be nil.
type Hooks struct {
	BlockClaim    func(namespace, claim string) bool          // the claim stays Pending
	BlockStore    func(namespace, pod string) bool            // connections to the Pod's S3_ENDPOINT are refused
	HoldContainer func(namespace, pod, container string) bool // the container exits immediately with code 1
	StopGrace     func(namespace string) time.Duration        // overrides Timing.StopGrace for etcd where > 0
	HoldStart     func(namespace, pod string) bool            // the containers wait
	HoldReady     func(namespace, pod string) bool            // a healthy container is not reported as ready yet
	HoldSecrets   func(namespace, pod string) bool            // changed Secrets do not reach the running Pod
	Unschedulable func(*corev1.Pod) bool                      // no Node has the capacity for the Pod
	Partition     func(from, to string) bool                  // peer connections between two Pods are refused
}

// Node runs the Pods.
type Node struct {
	opts    Options
	client  client.Client // uncached
	manager ctrl.Manager
	peers   *peerNetwork
	kubelet *httptest.Server
	images  sync.Map // image → path of its entrypoint

	mu      sync.Mutex
	runners map[types.UID]*runner
	addrs   map[types.NamespacedName]addresses
	logs    map[types.NamespacedName]string

	cancel context.CancelFunc
	done   chan error
	wg     sync.WaitGroup
}

// NewManager returns a manager whose client reads from the cache, once that has the client's own writes.
func NewManager(config *rest.Config, scheme *runtime.Scheme, log logr.Logger) (ctrl.Manager, error) {
	return ctrl.NewManager(config, ctrl.Options{
		Scheme:  scheme,
		Logger:  log,
		Metrics: metricsserver.Options{BindAddress: "0"},
		Client:  client.Options{Cache: &client.CacheOptions{EnableReadYourWritesConsistency: new(true)}},
	})
}

// Start runs the node until Stop.
func Start(ctx context.Context, o Options) (*Node, error) {
	if err := os.MkdirAll(filepath.Join(o.Dir, "volumes"), 0o700); err != nil {
		return nil, fmt.Errorf("node directory: %w", err)
	}
	direct, err := client.New(o.Config, client.Options{Scheme: o.Scheme})
	if err != nil {
		return nil, fmt.Errorf("client of the node: %w", err)
	}

	n := &Node{
		opts:    o,
		client:  direct,
		runners: map[types.UID]*runner{},
		addrs:   map[types.NamespacedName]addresses{},
		logs:    map[types.NamespacedName]string{},
		done:    make(chan error, 1),
	}
	if err := n.register(ctx); err != nil {
		return nil, err
	}
	n.manager, err = NewManager(o.Config, o.Scheme, o.Log)
	if err != nil {
		return nil, fmt.Errorf("manager of the node: %w", err)
	}
	setups := []func(ctrl.Manager) error{n.setupPods, n.setupClaims, n.setupServices, n.setupJobs, n.setupBudgets}
	for _, setup := range setups {
		if err := setup(n.manager); err != nil {
			return nil, fmt.Errorf("controllers of the node: %w", err)
		}
	}
	if n.peers, err = newPeerNetwork(n); err != nil {
		return nil, err
	}
	if err := n.startKubelet(ctx); err != nil {
		n.peers.stop()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n.cancel = cancel
	go func() { n.done <- n.manager.Start(ctx) }()
	if !n.manager.GetCache().WaitForCacheSync(ctx) {
		n.Stop()
		return nil, fmt.Errorf("node: caches did not sync")
	}
	return n, nil
}

// Stop stops the controllers and all containers. It does not change any objects.
func (n *Node) Stop() {
	n.cancel()
	<-n.done //nolint:errcheck // it ends because it was cancelled
	n.mu.Lock()
	for _, r := range n.runners {
		r.abandon()
	}
	n.mu.Unlock()
	n.wg.Wait()
	n.peers.stop()
	n.kubelet.Close()
	n.releaseAll()
}

// Kill kills the process of a Pod to simulate a crash. A member's container is restarted in place.
func (n *Node) Kill(namespace, pod string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.runners {
		if r.key.Namespace == namespace && r.key.Name == pod && r.kill() {
			return nil
		}
	}
	return fmt.Errorf("kill %s/%s: the Pod has no running process", namespace, pod)
}

// End stops a Pod's containers permanently and leaves the Pod in phase Succeeded or Failed. It returns when the status
// is written.
func (n *Node) End(namespace, pod string, phase corev1.PodPhase) error {
	var found *runner
	n.mu.Lock()
	for _, r := range n.runners {
		if r.key.Namespace == namespace && r.key.Name == pod && r.ctx.Err() == nil {
			found = r
		}
	}
	n.mu.Unlock()
	if found == nil {
		return fmt.Errorf("end %s/%s: that Pod is not running", namespace, pod)
	}
	found.shutDown(phase)
	<-found.exited
	return nil
}

// Log returns what a Pod's agent printed, as the API server's log endpoint would.
func (n *Node) Log(namespace, pod string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.logs[types.NamespacedName{Namespace: namespace, Name: pod}]
}

func (n *Node) appendLog(key types.NamespacedName, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.logs[key] += text
}
