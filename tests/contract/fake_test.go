package contract

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// platform is the environment that all tests share. launched lists the operators that have run on it, one at a time.
var (
	platform *env.Env
	launched []*etcdoperator.Operator
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if os.Getenv("CONTRACT_KUBECONFIG") != "" {
		return m.Run()
	}
	if servers.SkipPackage() {
		return 0
	}
	// The scenes mostly wait, so more of them can run than there are cores.
	if err := flag.Set("test.parallel", "5"); err != nil {
		panic(err)
	}
	e, err := env.Start(context.Background(), env.Options{
		Name: "contract", NoFlux: true, NoKamaji: true, NoCertManager: true, NoOperator: true,
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer e.Stop()
	platform = e
	if err := installController(e); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() {
		for _, op := range launched {
			op.Stop()
		}
	}()
	return m.Run()
}

// installController installs the controller chart, because the facts must also hold on a cluster with its admission policies. Its
// Deployment starts no Pods here.
func installController(e *env.Env) error {
	root, err := env.Root()
	if err != nil {
		return err
	}
	const namespace = "cozy-etcd-system"
	if err := e.Client.Create(context.Background(), &corev1.Namespace{Name: namespace}); err != nil {
		return err
	}
	_, err = e.Helm.Install(context.Background(), namespace, "etcd-controller", filepath.Join(root, "charts", "etcd-controller"),
		map[string]any{
			"crds": map[string]any{"install": false, "ops": false},
		})
	return err
}

func targetOf(t *testing.T) *Target {
	t.Helper()
	e := platform
	return &Target{
		Client: e.Client, Dial: e.Front.DialContext, ClusterDomain: "cluster.local", Version: "3.6.11", OtherMinor: "3.5.37",
		Bin: e.Bin, AuthLatch: authLatch, HasTolerations: true,
		Store: Store{
			Inside: e.S3.Endpoint, Outside: e.S3.Endpoint, Denying: denying(t, e.S3.Endpoint), Bucket: e.S3.Bucket, Region: e.S3.Region,
			AccessKey: e.S3.AccessKey, SecretKey: e.S3.SecretKey,
		},
		// An idle machine needs only seconds.
		Patience: 2 * time.Minute, Quiet: 1500 * time.Millisecond,
	}
}

// denying returns an S3 endpoint that answers 403 for missing objects, as S3 does without permission to list the bucket.
func denying(t *testing.T, endpoint string) string {
	t.Helper()
	to, err := url.Parse(endpoint)
	require.NoError(t, err)
	proxy := &httputil.ReverseProxy{
		// Keep the Host header, which the signature covers.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = to.Scheme
			r.Out.URL.Host = to.Host
			r.Out.Host = r.In.Host
		},
		ModifyResponse: func(r *http.Response) error {
			if r.StatusCode == http.StatusNotFound {
				r.StatusCode = http.StatusForbidden
				r.Status = "403 Forbidden"
			}
			return nil
		},
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

func checkAll(t *testing.T, target *Target) {
	t.Helper()
	for _, scene := range Scenes(target) {
		t.Run(scene.Name, func(t *testing.T) {
			t.Parallel()
			stage := &Stage{Target: target}
			t.Cleanup(func() { stage.Close(context.Background()) })
			for _, f := range scene.Facts {
				t.Run(f.Name, func(t *testing.T) { require.NoError(t, stage.See(t.Context(), f), f.Statement) })
			}
		})
	}
}

// checkFact checks a single fact in its own namespace.
func checkFact(t *testing.T, target *Target, name string) error {
	t.Helper()
	f, ok := Find(target, name)
	require.True(t, ok, name)
	stage := &Stage{Target: target}
	defer stage.Close(t.Context())
	return stage.See(t.Context(), f)
}

// authLatch is short enough to wait for, and long enough to observe a waiting snapshot on a busy machine.
const authLatch = 20 * time.Second

// sharedOperator is the operator of the parallel tests, which start after the tests with their own operators have finished.
var sharedOperator = sync.OnceValues(func() (*etcdoperator.Operator, error) {
	return launch(etcdoperator.Options{Timing: etcdoperator.Timing{AuthLatch: authLatch}})
})

func TestFakeOperator(t *testing.T) {
	t.Parallel()
	_, err := sharedOperator()
	require.NoError(t, err)
	checkAll(t, targetOf(t))
}

// start runs an operator for one test.
func start(t *testing.T, o etcdoperator.Options) *etcdoperator.Operator {
	t.Helper()
	op, err := launch(o)
	require.NoError(t, err)
	t.Cleanup(op.Stop)
	return op
}

func launch(o etcdoperator.Options) (*etcdoperator.Operator, error) {
	dir, err := os.MkdirTemp(platform.Dir, "operator-")
	if err != nil {
		return nil, err
	}
	o.Config = platform.Config
	o.Router = platform.Front
	o.Bin = platform.Bin
	o.Dir = dir
	op, err := etcdoperator.Start(context.Background(), o)
	if err == nil {
		launched = append(launched, op)
	}
	return op, err
}

// TestMutantsAreDetected checks that each deliberate defect of the fake makes the matching facts fail, with the expected error.
func TestMutantsAreDetected(t *testing.T) {
	breaks := map[etcdoperator.Mutant]map[string]string{
		etcdoperator.AvailableOnlyWhenWhole: {"available-before-ready": "the first reason of Available=True is QuorumHealthy"},
		etcdoperator.NoClientService:        {"services": `services "etcd-client" not found`},
		etcdoperator.TLSNamesUnverified:     {"snapshot-hangs-without-name": "phase Complete", "peers-need-full-name": "none has crashed"},
		etcdoperator.RestoreWithHashCheck:   {"restore-takes-bare-database": "the init container fails"},
	}
	for _, mutant := range etcdoperator.Mutants() {
		t.Run(string(mutant), func(t *testing.T) {
			start(t, etcdoperator.Options{Mutant: mutant})
			require.NotEmpty(t, breaks[mutant])
			for name, message := range breaks[mutant] {
				require.ErrorContains(t, checkFact(t, targetOf(t), name), message, name)
			}
		})
	}
}

func TestFactNamesAreUnique(t *testing.T) {
	var names []string
	for _, s := range Scenes(&Target{OtherMinor: "x", Store: Store{Denying: "x"}, AuthLatch: 1}) {
		for _, f := range s.Facts {
			require.NotContains(t, names, f.Name)
			require.NotEmpty(t, f.Statement)
			names = append(names, f.Name)
		}
	}
	require.Contains(t, names, "objects")
}
