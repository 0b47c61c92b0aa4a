package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogwriter"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

const (
	writerCommand = "write-change-log"
	// programBytes is for the resident part of the binary, and for the sockets' buffers in the kernel.
	programBytes = 64 << 20
	// defaultBufferBytes applies without a memory limit.
	defaultBufferBytes = 128 << 20
)

// writerOptions are the flags of the subcommand that writes change logs.
type writerOptions struct {
	writer         changelogwriter.Writer
	metricsAddress string
	healthAddress  string
}

func (o *writerOptions) register(fs *flag.FlagSet) {
	fs.StringVar(&o.writer.Namespace, "namespace", os.Getenv("POD_NAMESPACE"),
		"`namespace` of the controller, which holds the state of change logs and their signing key "+
			"(default: $POD_NAMESPACE)")
	fs.IntVar(&o.writer.Shards, "shards", 1, "`number` of writers that divide the etcds among them")
	fs.IntVar(&o.writer.Shard, "shard", 0, "`number` of this writer, from 0")
	fs.Func("store-ca-bundle", "PEM `file` with private CAs of the stores that strategies name (default: none)",
		o.loadStoreCA)
	fs.StringVar(&o.metricsAddress, "metrics-bind-address", ":8080",
		"`address` of the process's Prometheus metrics; 0 disables them")
	fs.StringVar(&o.healthAddress, "health-probe-bind-address", ":8081", "`address` of /healthz and /readyz")
	fs.Var(&o.writer.Resolve, "etcd-resolve",
		"connect to HOST:PORT for etcd hosts that match PATTERN, given as `PATTERN=HOST:PORT`; "+
			"repeatable; for port-forwards and tests")
}

func (o *writerOptions) loadStoreCA(file string) (err error) {
	o.writer.Roots, err = storeca.ReadRoots(file)
	return err
}

func (o *writerOptions) validate() error {
	shard := o.writer.Shard
	shards := o.writer.Shards
	outOfRange := shard < 0 || shard >= shards
	return errors.Join(
		errorIf(o.writer.Namespace == "", noNamespace),
		errorIf(shards < 1, "--shards %d: must be at least 1", shards),
		errorIf(shards >= 1 && outOfRange, "--shard %d: must be between 0 and %d, or raise --shards", shard, shards-1),
	)
}

func runWriter(args []string) error {
	var o writerOptions
	o.register(flag.CommandLine)
	logOptions := registerLogFlags()
	flag.Usage = usage("etcd-controller "+writerCommand+" [flags]",
		"Writes the change logs of the etcds whose Plans enable one.")
	if err := flag.CommandLine.Parse(args); err != nil {
		return err
	}
	if err := errors.Join(rejectArguments(flag.CommandLine), o.validate()); err != nil {
		return err
	}

	config, err := setUp(logOptions)
	if err != nil {
		return err
	}
	o.writer.BufferBytes = divideWriterMemory()
	ctrl.Log.Info("Starting the writer of change logs", "version", version.String(),
		"shard", o.writer.Shard, "shards", o.writer.Shards)
	mgr, err := o.newManager(config)
	if err != nil {
		return fmt.Errorf("set up the writer: %w", err)
	}
	return mgr.Start(ctrl.SetupSignalHandler())
}

// divideWriterMemory reads the container's limit from GOMEMLIMIT, which the chart sets, and returns the part for
// buffers. It also lowers the Go runtime's limit by programBytes, because the runtime does not count that memory.
func divideWriterMemory() (bufferBytes int64) {
	container := currentMemoryLimit()
	if container == math.MaxInt64 {
		return defaultBufferBytes
	}
	debug.SetMemoryLimit(max(container-programBytes, container/2))
	return container / 4
}

// newManager returns the writer's manager. It elects no leader, so two writers overlap during a rolling update. That is
// harmless, and no etcd is ever left without a watch.
func (o *writerOptions) newManager(config *rest.Config) (ctrl.Manager, error) {
	config.UserAgent = "etcd-change-log-writer"
	config.QPS = noClientRateLimit

	watches := &watchHealth{gracePeriod: watchGracePeriod}
	mgr, err := ctrl.NewManager(config, ctrl.Options{
		Scheme:                  api.NewScheme(),
		Metrics:                 metricsserver.Options{BindAddress: o.metricsAddress},
		HealthProbeBindAddress:  o.healthAddress,
		GracefulShutdownTimeout: new(40 * time.Second),
		BaseContext:             func() context.Context { return ctrl.LoggerInto(context.Background(), ctrl.Log) },
		Cache: cache.Options{
			DefaultNamespaces:        map[string]cache.Config{o.writer.Namespace: {}},
			DefaultLabelSelector:     labels.SelectorFromSet(labels.Set{changelogstate.Label: "true"}),
			DefaultTransform:         cache.TransformStripManagedFields(),
			DefaultWatchErrorHandler: watches.failed,
		},
	})
	if err != nil {
		return nil, err
	}

	o.writer.States = mgr.GetCache()
	uncached := client.Options{Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(), HTTPClient: mgr.GetHTTPClient()}
	o.writer.Client, err = client.New(config, uncached)
	return mgr, errors.Join(
		err,
		mgr.Add(&o.writer),
		mgr.AddHealthzCheck("ping", healthz.Ping),
		mgr.AddReadyzCheck("watches", watches.check),
		mgr.AddReadyzCheck("states", o.writer.Check),
	)
}
