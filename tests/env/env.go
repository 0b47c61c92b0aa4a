// Package env runs a complete platform on loopback for tests, the demo and benchmarks: a real Kubernetes API server and
// garbage collector, cert-manager's own controllers and a real S3 server. All other components are fakes, as their
// packages state.
package env

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/go-logr/logr"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helmcontroller"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// Options configures an environment. The zero value starts every component.
type Options struct {
	Name  string // appears in error messages; default "env"
	Dir   string // working directory, kept by Stop; default is a temporary directory that Stop removes
	Bin   string // directory of the binaries; default $COZY_ETCD_BIN, or bin in the repository
	Audit bool   // the API server writes an audit log at metadata level
	// APIServerHeap is for tests with very many objects. See kube.Options.
	APIServerHeap string
	CRDDirs       []string // default: kube.CRDDirs of the repository
	// Progress is called when a component is up; calls are serialized, but may come from different goroutines.
	Progress func(part string)

	// FluxMode is the Flux generation to simulate. Charts maps the chart names in HelmReleases to directories. By
	// default it contains "etcd", the tenant chart.
	FluxMode helmcontroller.Mode
	Charts   map[string]string

	KamajiMode kamaji.Mode // the Kamaji generation to simulate

	// Operator configures the fake etcd-operator. Start sets its Config, Router, Bin and Dir.
	Operator etcdoperator.Options

	NoOperator, NoFlux, NoKamaji, NoCertManager, NoS3 bool
}

// Env is a running environment.
type Env struct {
	Name       string
	Dir        string
	Bin        string
	Config     *rest.Config // an administrator without client-side throttling
	Kubeconfig string       // path
	AuditLog   string       // path, empty without Options.Audit
	Client     client.WithWatch

	Kube     *kube.Cluster
	S3       *s3.Server // nil with NoS3
	Front    *front.Router
	Helm     *helm.Client               // equivalent of the helm command
	Operator *etcdoperator.Operator     // nil with NoOperator
	Flux     *helmcontroller.Controller // nil with NoFlux
	Kamaji   *kamaji.Controller         // nil with NoKamaji

	opts     Options
	progress sync.Mutex
	stops    stack
	stopOnce sync.Once
	detach   func() bool
}

// setDefaultLogger prevents the warning and stack trace that controller-runtime prints without a logger. A logger that
// was set earlier is kept. It runs once, because concurrent calls of SetLogger race.
var setDefaultLogger = sync.OnceFunc(func() { ctrllog.SetLogger(logr.Discard()) })

// Start starts an environment, which runs until ctx is cancelled or Stop is called. If a component fails to start, the
// error names it and includes the end of its log, and nothing is left running. To see controller-runtime's log, set a
// logger before calling Start.
func Start(ctx context.Context, o Options) (*Env, error) {
	setDefaultLogger()
	e, err := prepare(o)
	if err != nil {
		return nil, fmt.Errorf("environment: %w", err)
	}
	if err := e.start(ctx); err != nil {
		e.Stop()
		return nil, fmt.Errorf("environment %s: %w", e.Name, err)
	}
	e.detach = context.AfterFunc(ctx, e.shutdown)
	return e, nil
}

// Stop stops all components and removes the working directory, unless the caller provided it. It is safe to call more
// than once.
func (e *Env) Stop() {
	if e.detach != nil {
		e.detach()
	}
	e.shutdown()
}

func (e *Env) shutdown() {
	e.stopOnce.Do(e.stops.run)
}

func prepare(o Options) (*Env, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	e := &Env{Name: o.Name, Dir: o.Dir, Bin: o.Bin, opts: o}
	if e.Name == "" {
		e.Name = "env"
	}
	if e.Bin == "" {
		e.Bin = defaultBin(root)
	}
	if o.CRDDirs == nil {
		e.opts.CRDDirs = kube.CRDDirs(root)
	}
	if e.Dir == "" {
		if e.Dir, err = os.MkdirTemp("", "cozy-etcd-"); err != nil {
			return nil, err
		}
		e.stops.push(func() { _ = os.RemoveAll(e.Dir) })
	}
	return e, os.MkdirAll(e.Dir, 0o700)
}

// start starts independent components in parallel. Startup keeps two cores busy, and the API server takes longest.
func (e *Env) start(ctx context.Context) error {
	group, gctx := errgroup.WithContext(ctx)
	group.Go(func() error { return e.startControlPlane(gctx, ctx) })
	group.Go(func() error { return e.part("s3", !e.opts.NoS3, func() error { return e.startS3(gctx) }) })
	group.Go(func() error { return e.part("front", true, e.startFront) })
	if err := group.Wait(); err != nil {
		return err
	}
	return e.startFakes(ctx)
}

// startControlPlane takes two contexts: one for the startup and one for the lifetime of the environment.
func (e *Env) startControlPlane(starting, running context.Context) error {
	if err := e.part("kubernetes", true, func() error { return e.startKube(starting) }); err != nil {
		return err
	}
	if err := e.part("crds", true, func() error { return e.installCRDs(starting) }); err != nil {
		return err
	}
	group, gctx := errgroup.WithContext(starting)
	group.Go(func() error {
		return e.part("kube-controller-manager", true, func() error { return e.Kube.StartControllers(gctx) })
	})
	group.Go(func() error {
		return e.part("cert-manager", !e.opts.NoCertManager, func() error { return e.startCertManager(running) })
	})
	return group.Wait()
}

// part starts one component, adds its name to any error, and reports progress.
func (e *Env) part(name string, wanted bool, start func() error) error {
	if !wanted {
		return nil
	}
	if err := start(); err != nil {
		return fmt.Errorf("component %q did not start: %w", name, err)
	}
	if e.opts.Progress != nil {
		e.progress.Lock()
		defer e.progress.Unlock()
		e.opts.Progress(name)
	}
	return nil
}

// stack runs functions in the reverse order in which they were added.
type stack struct {
	mu  sync.Mutex
	all []func()
}

func (s *stack) push(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, f)
}

func (s *stack) run() {
	s.mu.Lock()
	all := s.all
	s.all = nil
	s.mu.Unlock()
	for _, a := range slices.Backward(all) {
		a()
	}
}
