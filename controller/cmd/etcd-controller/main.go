// Command etcd-controller backs up, restores and operates tenants' etcd clusters.
package main

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/go-logr/logr"
	"go.uber.org/zap/zapcore"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/workerjobs"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/stagingclaim"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "etcd-controller:", err)
		os.Exit(1)
	}
}

func run() error {
	if len(os.Args) > 1 {
		args := os.Args[2:]
		switch os.Args[1] {
		case importCommand:
			return runImport(args)
		case volumereader.Command:
			return volumereader.Run(ctrl.SetupSignalHandler(), args)
		case stagingclaim.Command:
			return stagingclaim.Run(ctrl.SetupSignalHandler(), args)
		case downloadcheck.Command:
			return downloadcheck.Run(ctrl.SetupSignalHandler(), args)
		case workerjobs.Command:
			return workerjobs.Run(ctrl.SetupSignalHandler(), args, artifact.Tools{Dir: etcdutlDir()})
		case writerCommand:
			return runWriter(args)
		}
	}
	return runController()
}

// runController runs the program without a subcommand.
func runController() error {
	var o options
	o.register(flag.CommandLine)
	printVersion := flag.Bool("version", false, "print the version and exit")
	logOptions := registerLogFlags()
	flag.Usage = usage("etcd-controller [flags]\n"+
		"       etcd-controller import [flags]\n"+
		"       etcd-controller write-change-log [flags]",
		"Runs the controllers for etcd backups, restores and EtcdOpsRequests. See also: etcd-controller import --help")
	flag.Parse()

	if *printVersion {
		fmt.Fprintln(os.Stdout, "etcd-controller", version.String())
		return nil
	}
	if err := errors.Join(rejectArguments(flag.CommandLine), o.validate()); err != nil {
		return err
	}

	config, err := setUp(logOptions)
	if err != nil {
		return err
	}
	if o.handBack {
		return handBack(ctrl.SetupSignalHandler(), config)
	}

	ctrl.Log.Info("Starting etcd-controller", "version", version.String())
	mgr, err := newManager(config, o)
	if err != nil {
		return err
	}
	return mgr.Start(ctrl.SetupSignalHandler())
}

func registerLogFlags() *zap.Options {
	// The stack of a logged error shows only the work queue. --zap-stacktrace-level overrides this.
	options := &zap.Options{StacktraceLevel: zapcore.PanicLevel}
	options.BindFlags(flag.CommandLine)
	return options
}

// setUp starts the logger, and returns the configuration for the API server.
func setUp(logOptions *zap.Options) (*rest.Config, error) {
	logger := zap.New(zap.UseFlagOptions(logOptions))
	ctrl.SetLogger(logger)
	klog.SetLogger(logger)
	config, err := ctrl.GetConfig()
	if err != nil {
		return nil, fmt.Errorf("no API server: %w (set --kubeconfig or run in a cluster)", err)
	}
	bypassProxyInCluster(config)
	return config, nil
}

func usage(synopsis, description string) func() {
	return func() {
		fmt.Fprintf(flag.CommandLine.Output(), "Usage: %s\n\n%s\n\nFlags:\n", synopsis, description)
		flag.PrintDefaults()
	}
}

// bypassProxyInCluster keeps HTTPS_PROXY, which is set for S3, from applying to the API server of the Pod's own
// cluster.
func bypassProxyInCluster(config *rest.Config) {
	inCluster := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	if config.Host == "https://"+inCluster {
		config.Proxy = http.ProxyURL(nil)
	}
}

func runImport(args []string) error {
	var o importer.Options
	o.Register(flag.CommandLine) // The global flag set already has --kubeconfig.
	flag.Usage = usage("etcd-controller import --class NAME [flags]",
		"Creates Backups for the snapshots in a bucket. Reads the S3 credentials from AWS_ACCESS_KEY_ID and "+
			"AWS_SECRET_ACCESS_KEY.")
	if err := flag.CommandLine.Parse(args); err != nil {
		return err
	}
	if err := rejectArguments(flag.CommandLine); err != nil {
		return err
	}
	ctrl.SetLogger(logr.Discard()) // The report is the only output.
	return importBackups(ctrl.SetupSignalHandler(), &o, os.Stdout)
}
