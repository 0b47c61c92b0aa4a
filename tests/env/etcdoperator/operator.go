package etcdoperator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"google.golang.org/grpc/grpclog"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/agent"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
)

// Operator is the running fake: an operator that can crash and restart, and a node that keeps running meanwhile.
type Operator struct {
	Faults Faults

	opts   Options
	scheme *runtime.Scheme
	// client reads from a cache, as the real operator does, but sees its own writes. Each start of the controllers
	// replaces it.
	client client.Client
	direct client.Client // uncached, and also works after Crash
	node   *node.Node
	log    logr.Logger
	file   *os.File

	serviceAccount client.Client // for Plan.AsServiceAccount

	stop   sync.Once
	mu     sync.Mutex
	cancel context.CancelFunc
	done   chan error
}

var quiet sync.Once

// Start runs the node and the operator until Stop is called.
func Start(ctx context.Context, o Options) (*Operator, error) {
	o = o.withDefaults()
	// Refused connections are normal here, and gRPC would log each one.
	quiet.Do(func() { grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) })
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}

	file, err := os.Create(filepath.Join(o.Dir, "etcdoperator.log"))
	if err != nil {
		return nil, err
	}
	op := &Operator{opts: o, scheme: api.NewScheme(), log: zap.New(zap.WriteTo(file)), file: file}
	if op.direct, err = client.New(o.Config, client.Options{Scheme: op.scheme}); err != nil {
		return nil, fmt.Errorf("client of the fake operator: %w", err)
	}
	config := rest.CopyConfig(o.Config)
	config.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:etcd-operator-system:etcd-operator",
		Groups:   []string{"system:masters"},
	}
	if op.serviceAccount, err = client.New(config, client.Options{Scheme: op.scheme}); err != nil {
		return nil, fmt.Errorf("client of the fake operator's ServiceAccount: %w", err)
	}

	fakeAgent := agent.Agent{
		Dial:         o.Router.DialContext,
		Bin:          o.Bin,
		TrustAnyName: o.Mutant == TLSNamesUnverified,
		CheckHash:    o.Mutant == RestoreWithHashCheck,
	}
	op.node, err = node.Start(ctx, node.Options{
		Config:        o.Config,
		Scheme:        op.scheme,
		Router:        o.Router,
		Agent:         fakeAgent,
		Bin:           o.Bin,
		Dir:           filepath.Join(o.Dir, "node"),
		ClusterDomain: o.ClusterDomain,
		TrustAnyName:  o.Mutant == TLSNamesUnverified,
		Fsync:         o.Fsync,
		Timing:        o.Timing.Node,
		Hooks:         op.hooks(),
		Log:           op.log.WithName("node"),
	})
	if err != nil {
		return nil, err
	}
	if err := op.Recover(ctx); err != nil {
		op.node.Stop()
		return nil, err
	}
	return op, nil
}

// hooks passes the node-level faults to the node.
func (o *Operator) hooks() node.Hooks {
	return node.Hooks{
		HoldReady:     o.tooEarly,
		BlockClaim:    func(ns, claim string) bool { f := o.Faults.in(ns).BlockPVC; return f != nil && f(ns, claim) },
		BlockStore:    func(ns, pod string) bool { f := o.Faults.in(ns).BlockStore; return f != nil && f(ns, pod) },
		HoldSecrets:   func(ns, pod string) bool { f := o.Faults.in(ns).HoldSecrets; return f != nil && f(ns, pod) },
		HoldStart:     func(ns, pod string) bool { f := o.Faults.in(ns).HoldStart; return f != nil && f(ns, pod) },
		StopGrace:     func(ns string) time.Duration { return o.Faults.in(ns).StopGrace },
		Partition:     func(from, to string) bool { f := o.Faults.in("").Partition; return f != nil && f(from, to) },
		Unschedulable: func(pod *corev1.Pod) bool { return triggered(o.Faults.in(pod.Namespace).Unschedulable, pod) },
		HoldContainer: func(ns, pod, container string) bool {
			plan := o.Faults.in(ns)
			if plan.HoldContainer != nil && plan.HoldContainer(ns, pod, container) {
				return true
			}
			if plan.FailSeed == nil || container != etcdContainer {
				return false
			}
			member := &etcdv1alpha2.EtcdMember{}
			err := o.direct.Get(context.Background(), client.ObjectKey{Namespace: ns, Name: pod}, member)
			return err == nil && member.Spec.Bootstrap && plan.FailSeed(ns, member.Spec.ClusterName)
		},
	}
}

// Recover starts the operator's controllers, initially and after Crash. They keep no state outside the API objects.
func (o *Operator) Recover(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cancel != nil {
		return errors.New("the fake operator is already running")
	}
	m, err := node.NewManager(o.opts.Config, o.scheme, o.log)
	if err != nil {
		return fmt.Errorf("manager of the fake operator: %w", err)
	}
	o.client = m.GetClient()
	if err := o.setup(m); err != nil {
		return fmt.Errorf("controllers of the fake operator: %w", err)
	}
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	o.cancel = cancel
	o.done = make(chan error, 1)
	go func() { o.done <- m.Start(run) }()
	if !m.GetCache().WaitForCacheSync(run) {
		return errors.New("the fake operator's caches did not sync: are its CRDs installed?")
	}
	return nil
}

// Crash stops the operator's controllers immediately. Members and Jobs keep running.
func (o *Operator) Crash() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cancel == nil {
		return
	}
	o.cancel()
	<-o.done //nolint:errcheck // it ends because it was cancelled
	o.cancel = nil
}

// Stop stops the operator, the node and all child processes. It is safe to call more than once.
func (o *Operator) Stop() {
	o.stop.Do(func() {
		o.Crash()
		o.node.Stop()
		_ = o.file.Close()
	})
}

// KillMember kills a member's process to simulate a crash.
func (o *Operator) KillMember(namespace, member string) error { return o.node.Kill(namespace, member) }

// MemberAddress returns the loopback address of a member's client port.
func (o *Operator) MemberAddress(namespace, member string) (string, bool) {
	return o.node.ClientAddress(namespace, member)
}

// MetricsAddress returns the loopback address of a member's metrics port.
func (o *Operator) MetricsAddress(namespace, member string) (string, bool) {
	return o.node.MetricsAddress(namespace, member)
}

// PodLog returns the output of a snapshot or restore Pod.
func (o *Operator) PodLog(namespace, pod string) string { return o.node.Log(namespace, pod) }

func (o *Operator) setup(m ctrl.Manager) error {
	options := controller.Options{
		// A worker blocks on an unresponsive etcd, which must not delay other clusters.
		SkipNameValidation:      new(true),
		MaxConcurrentReconciles: 16,
		RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](
			50*time.Millisecond, time.Second),
	}

	err := ctrl.NewControllerManagedBy(m).
		Named("fake-clusters").
		WithOptions(options).
		For(&etcdv1alpha2.EtcdCluster{}).
		Owns(&etcdv1alpha2.EtcdMember{}).
		Owns(&corev1.Service{}).
		Owns(&policyv1.PodDisruptionBudget{}).
		Complete(clusters{o})
	if err != nil {
		return err
	}
	err = ctrl.NewControllerManagedBy(m).
		Named("fake-members").
		WithOptions(options).
		For(&etcdv1alpha2.EtcdMember{}).
		Owns(&corev1.Pod{}).
		Owns(&corev1.PersistentVolumeClaim{}).
		Complete(members{o})
	if err != nil {
		return err
	}
	err = ctrl.NewControllerManagedBy(m).
		Named("fake-defrags").
		WithOptions(options).
		For(newDefrag()).
		Complete(defrags{o})
	if err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(m).
		Named("fake-snapshots").
		WithOptions(options).
		For(&etcdv1alpha2.EtcdSnapshot{}).
		Owns(&batchv1.Job{}).
		Complete(snapshots{o})
}

func (o *Operator) requeue() ctrl.Result { return ctrl.Result{RequeueAfter: o.opts.Timing.Poll} }
