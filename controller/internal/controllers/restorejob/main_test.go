package restorejob

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

func TestMain(m *testing.M) {
	tabletest.Flip(Table)
	ctrl.SetLogger(logr.Discard())
	flag.Parse()
	// The tests mostly wait for the garbage collector, so run more of them in parallel than there are CPUs.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	code := m.Run()
	stopTestEnv()
	os.Exit(code)
}

// testEnv is the real API server and garbage collector that all tests of the package share. Each test has its own namespace.
var testEnv struct {
	once    sync.Once
	err     error
	dir     string
	cluster *kube.Cluster
	client  client.WithWatch
	names   atomic.Int64
}

// pollInterval is long because many tests poll at once, and each poll is a request.
const pollInterval = 150 * time.Millisecond

const controllerNamespace = "cozy-etcd"

func stopTestEnv() {
	if testEnv.cluster != nil {
		testEnv.cluster.Stop()
	}
	if testEnv.dir != "" {
		_ = os.RemoveAll(testEnv.dir)
	}
}

func startTestEnv(ctx context.Context) error {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		return err
	}
	if testEnv.dir, err = os.MkdirTemp("", "restorejob-"); err != nil {
		return err
	}
	if testEnv.cluster, err = kube.Start(ctx, kube.Options{Dir: testEnv.dir, Bin: servers.Dir(), FewerAPIs: true}); err != nil {
		return err
	}
	err = testEnv.cluster.PlantCRDs(ctx, filepath.Join(root, "charts", "etcd-controller", "files", "crds"),
		filepath.Join(root, "tests", "env", "crds"), filepath.Join(root, "tests", "env", "etcdoperator", "crds"),
		filepath.Join(root, "tests", "chart", "live", "testdata", "crds"))
	if err != nil {
		return err
	}
	if testEnv.client, err = client.NewWithWatch(testEnv.cluster.Config, client.Options{Scheme: api.NewScheme()}); err != nil {
		return err
	}
	if err := addFutureField(ctx, testEnv.client); err != nil {
		return err
	}
	if err := installPolicies(ctx, testEnv.client, filepath.Join(root, "charts", "etcd-controller")); err != nil {
		return err
	}
	if err := testEnv.cluster.StartControllers(ctx); err != nil {
		return err
	}
	if err := startFences(ctx); err != nil {
		return err
	}
	return testEnv.client.Create(ctx, &corev1.Namespace{Name: controllerNamespace})
}

// startFences runs the controllers that copy each fence to its Namespace, and that remove outdated marks.
func startFences(ctx context.Context) error {
	options := ctrl.Options{Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"}}
	mgr, err := ctrl.NewManager(testEnv.cluster.Config, options)
	if err != nil {
		return err
	}
	copier := &restorecleanup.Fences{Common: depstest.New(testEnv.client, nil, nil), Leases: mgr.GetCache()}
	if err := copier.SetupWithManager(mgr, deps.Unguarded); err != nil {
		return err
	}
	remover := &restorecleanup.Marks{Common: copier.Common}
	if err := remover.SetupWithManager(mgr, deps.Unguarded); err != nil {
		return err
	}
	go func() { utilruntime.Must(mgr.Start(ctx)) }()
	return nil
}

// addFutureField adds a field to the EtcdCluster CRD that our types do not know, as a later operator might.
func addFutureField(ctx context.Context, c client.Client) error {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := c.Get(ctx, client.ObjectKey{Name: "etcdclusters.etcd-operator.cozystack.io"}, crd); err != nil {
		return err
	}
	preserve := true
	spec := crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
	spec.Properties["futureField"] = apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &preserve}
	crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"] = spec
	return c.Update(ctx, crd)
}

// installPolicies applies the chart's admission policies for the fence, marks, S3 credentials and TLS changes. The policy that protects an etcd in
// use is left out, since it would treat the tests' admin client as a user.
func installPolicies(ctx context.Context, c client.Client, chart string) error {
	loaded, err := loader.Load(chart)
	if err != nil {
		return err
	}
	values, err := chartutil.ToRenderValues(loaded, nil, chartutil.ReleaseOptions{Name: "etcd-controller", Namespace: controllerNamespace},
		nil)
	if err != nil {
		return err
	}
	files, err := engine.Render(loaded, values)
	if err != nil {
		return err
	}
	for name, content := range files {
		kind, of, _ := strings.Cut(strings.TrimSuffix(path.Base(name), ".yaml"), "-")
		needed := of == "" || of == "credentials" || of == "authority" || of == "restore-marks"
		if !strings.HasPrefix(kind, "validatingadmissionpolicy") || !needed {
			continue
		}
		for document := range strings.SplitSeq(content, "\n---\n") {
			u := &unstructured.Unstructured{}
			if err := yaml.Unmarshal([]byte(document), &u.Object); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if err := c.Create(ctx, u); err != nil {
				return err
			}
		}
	}
	return nil
}
