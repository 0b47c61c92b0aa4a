package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/workerjobs"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/rollout"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// options are the command-line flags. Every default works in the Deployment of charts/etcd-controller.
type options struct {
	namespace          string
	metricsAddress     string
	healthAddress      string
	pprofAddress       string
	leaderElect        bool
	plans              bool
	defaultPlanClass   string
	backupDeadline     time.Duration
	queueLimit         time.Duration
	missingFence       bool
	fixCertificates    bool
	operatorDeployment types.NamespacedName
	credentials        types.NamespacedName
	dedicatedSource    types.NamespacedName
	storeCA            *storeca.Bundle
	builtInDriver      string
	handBack           bool
	resolve            etcd.Resolver
	concurrency        int
	maxSnapshots       int
	maxChanging        int
	scratchDir         string
	scratchLimit       int64
	etcdutlDir         string
	workers            workerOptions
}

func (o *options) register(fs *flag.FlagSet) {
	fs.StringVar(&o.namespace, "namespace", os.Getenv("POD_NAMESPACE"),
		"`namespace` of the controller, which holds its Lease and the checkpoints of restores "+
			"(default: $POD_NAMESPACE)")
	fs.StringVar(&o.metricsAddress, "metrics-bind-address", ":8080",
		"`address` of the Prometheus metrics endpoint; 0 disables it")
	fs.StringVar(&o.healthAddress, "health-probe-bind-address", ":8081", "`address` of /healthz and /readyz")
	fs.StringVar(&o.pprofAddress, "pprof-bind-address", "",
		"`address` of Go's profiles at /debug/pprof/, which has no authentication (default: none)")
	fs.BoolVar(&o.leaderElect, "leader-elect", true, "enable leader election; required with more than one replica")
	fs.BoolVar(&o.plans, "plans", true,
		"create BackupJobs for Plans; false leaves Plans to Cozystack's backup-controller")
	fs.StringVar(&o.defaultPlanClass, "default-plan-class", "",
		"`name` of a BackupClass; each etcd that a control plane uses gets a nightly Plan of it with a change log, "+
			"unless it has one (default: no such Plans)")
	o.backupDeadline = backupjob.DefaultDeadline
	o.queueLimit = lock.DefaultQueueLimit
	fs.Func("backup-deadline",
		"`duration` after its start at which a BackupJob fails, including all waiting; at least 1m "+
			"(default "+o.backupDeadline.String()+")", parseDuration(&o.backupDeadline))
	fs.Func("operator-deployment",
		"`NAMESPACE/NAME` of the etcd-operator's Deployment; no cluster is deleted while it is unavailable or "+
			"too old (default: its Pods are found by their labels)",
		parseNamespacedName(&o.operatorDeployment))
	fs.Func("credentials-source",
		"`NAMESPACE/NAME` of the Secret with the platform's S3 credentials; it is copied to "+credentials.SecretName+
			" in the namespace of each job, as Cozystack's built-in driver does (default: no copies)",
		parseNamespacedName(&o.credentials))
	fs.Func("dedicated-credentials-source",
		"`NAMESPACE/NAME` of the Secret with the S3 credentials of a bucket for etcds only; it is copied to "+
			credentials.DedicatedSecretName+" in namespaces that have an etcd or restore one; {namespace} in it stands "+
			"for that namespace, so that each has its own key (default: no copies)",
		parseNamespacedName(&o.dedicatedSource))
	fs.Func("store-ca-bundle", "PEM `file` with private CAs of the stores that strategies name; "+
		"an admission policy of charts/etcd-controller gives them to the etcd-operator's Pods (default: none)",
		o.loadStoreCA)
	fs.StringVar(&o.builtInDriver, "stock-driver-namespace", cozystack.DefaultNamespace,
		"`namespace` of Cozystack's built-in driver, backupstrategy-controller; while it holds its Lease, "+
			"new jobs start only if the admission policies of charts/etcd-controller are active")
	fs.BoolVar(&o.handBack, "hand-back", false,
		"list the jobs in progress, wait until they have finished, and exit; used by the Helm hook of "+
			"charts/etcd-controller")
	fs.Func("queue-limit", "`duration` after its creation at which a BackupJob or RestoreJob fails if it has "+
		"not acquired its application's lock; at least 1m (default "+o.queueLimit.String()+")",
		parseDuration(&o.queueLimit))
	fs.BoolVar(&o.missingFence, "allow-missing-fence", false,
		"restore even if the fence, an admission policy of charts/etcd-controller, is not active; "+
			"an edit of the application during a restore can then create an empty cluster")
	fs.BoolVar(&o.fixCertificates, "mend-certificates", true,
		"add the host name that the etcd-operator's snapshot Jobs use to a tenant's Certificate etcd-server if "+
			"it is missing; false fails the job instead")
	fs.Var(&o.resolve, "etcd-resolve",
		"connect to HOST:PORT for etcd hosts that match PATTERN, given as `PATTERN=HOST:PORT`; "+
			"certificates are still verified against the original name; repeatable; for port-forwards and tests")
	fs.IntVar(&o.maxSnapshots, "max-running-snapshots", backupjob.DefaultMaxRunning,
		"maximum `number` of snapshots in progress, across all namespaces")
	fs.IntVar(&o.maxChanging, "max-changing-clusters", rollout.DefaultMaxChanging,
		"maximum `number` of clusters that are changed automatically at the same time, at most one per "+
			"namespace, newest edit first; 0 requires manual approval")
	fs.IntVar(&o.concurrency, "concurrency", 4,
		"maximum `number` of concurrent reconciles per kind; RestoreJobs get four times as many")
	o.registerWorkers(fs)
}

// defaultWorkerMaxMemory is the default of --worker-max-memory.
const defaultWorkerMaxMemory = 4 << 30

// workerOptions size the worker Jobs. There are none unless the chart sets WORKER_POD_TEMPLATE.
type workerOptions struct {
	maxJobs    int
	smallBytes int64
	maxMemory  int64
	maxScratch int64
}

func (o *options) registerWorkers(fs *flag.FlagSet) {
	fs.StringVar(&o.scratchDir, "scratch-dir", filepath.Join(os.TempDir(), "etcd-controller"),
		"`directory` in which the controller unpacks the snapshots that no worker Job handles; needs about "+
			"twice the size of a snapshot plus 160Mi")
	fs.Func("scratch-limit", "maximum total `size` of the snapshots and derived files in --scratch-dir, such as 8Gi; "+
		"0 uses the free space of the volume", parseSize(&o.scratchLimit))
	fs.StringVar(&o.etcdutlDir, "etcdutl-dir", "",
		"`directory` with at least one etcdutl-X.Y.Z for each etcd minor version to restore "+
			"(default: the directory of this program, or else bin in it or in the working directory)")

	o.workers.smallBytes = worker.DefaultSmallBytes
	o.workers.maxMemory = defaultWorkerMaxMemory
	fs.IntVar(&o.workers.maxJobs, "worker-max-jobs", worker.DefaultMaxJobs,
		"maximum `number` of worker Jobs; there are none unless $"+templateVariable+" has their Pod template")
	fs.Func("worker-small-snapshot-size",
		"`size` up to which snapshots are handled in the controller, several at a time; "+
			"0 treats none as small (default 32Mi)", parseSize(&o.workers.smallBytes))
	fs.Func("worker-max-memory", "highest memory limit of a worker Job, a `size` of at least 512Mi (default 4Gi)",
		parseSize(&o.workers.maxMemory))
	fs.Func("worker-max-scratch-size",
		"maximum `size` of a worker Job's scratch space (default: 32Gi, or --scratch-limit if that is larger)",
		parseSize(&o.workers.maxScratch))
}

func parseDuration(d *time.Duration) func(string) error {
	return func(text string) error {
		var ok bool
		if *d, ok = spelling.Duration(text); !ok {
			return errors.New("write a duration such as 45m or 2d")
		}
		return nil
	}
}

// parseNamespacedName parses NAMESPACE/NAME. An empty value clears it.
func parseNamespacedName(object *types.NamespacedName) func(string) error {
	return func(text string) error {
		namespace, name, _ := strings.Cut(text, "/")
		hasBothParts := namespace != "" && name != ""
		valid := hasBothParts && !strings.Contains(name, "/")
		if text != "" && !valid {
			return fmt.Errorf("%q is not NAMESPACE/NAME", text)
		}
		*object = types.NamespacedName{Namespace: namespace, Name: name}
		return nil
	}
}

// rejectArguments rejects positional arguments. The flag parser stops at the first one, such as the "false" of
// "--plans false", and would silently ignore the flags after it.
func rejectArguments(fs *flag.FlagSet) error {
	return errorIf(fs.NArg() > 0, "%q is not a flag: use --name=value, without a space", fs.Arg(0))
}

func (o *options) loadStoreCA(file string) (err error) {
	o.storeCA, err = storeca.Load(file)
	return err
}

func parseSize(bytes *int64) func(string) error {
	return func(text string) error {
		q, err := resource.ParseQuantity(text)
		isSize := err == nil && q.Sign() >= 0
		if !isSize {
			return fmt.Errorf("%q is not a size: use a quantity such as 8Gi", text)
		}
		*bytes = q.Value()
		return nil
	}
}

func (o *options) validate() error {
	return errors.Join(
		errorIf(o.namespace == "", noNamespace),
		errorIf(o.builtInDriver == "",
			"--stock-driver-namespace is empty: set the namespace of Cozystack's built-in driver, even if it is "+
				"not installed"),
		errorIf(o.backupDeadline < time.Minute, "--backup-deadline %s: must be at least 1m", o.backupDeadline),
		errorIf(o.queueLimit < time.Minute, "--queue-limit %s: must be at least 1m", o.queueLimit),
		errorIf(o.concurrency < 1, "--concurrency %d: must be at least 1", o.concurrency),
		errorIf(o.maxSnapshots < 1, "--max-running-snapshots %d: must be at least 1", o.maxSnapshots),
		errorIf(o.maxChanging < 0, "--max-changing-clusters %d: must be at least 0", o.maxChanging),
		errorIf(o.workers.maxJobs < 1, "--worker-max-jobs %d: must be at least 1", o.workers.maxJobs),
		errorIf(o.workers.maxMemory < workerjobs.BaseMemory, "--worker-max-memory %dMi: must be at least 512Mi",
			o.workers.maxMemory>>20),
	)
}

const noNamespace = "--namespace is empty and POD_NAMESPACE is not set: set the namespace that the controller runs in"

func errorIf(invalid bool, format string, args ...any) error {
	if !invalid {
		return nil
	}
	return fmt.Errorf(format, args...)
}
