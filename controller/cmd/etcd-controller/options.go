package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/drift"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// options are the command line. Every flag has a default that works in the Deployment of charts/etcd-controller.
type options struct {
	namespace      string
	metricsAddress string
	healthAddress  string
	leaderElect    bool
	plans          bool
	backupDeadline time.Duration
	queueLimit     time.Duration
	missingFence   bool
	mend           bool
	restoreMinors  string
	operator       types.NamespacedName
	credentials    types.NamespacedName
	stockDriver    string
	handBack       bool
	resolve        etcd.Resolver
	concurrency    int
	maxSnapshots   int
	maxChanging    int
	deleteEnded    bool
	scratchDir     string
	scratchLimit   byteSize
	etcdutlDir     string
}

func (o *options) register(fs *flag.FlagSet) {
	fs.StringVar(&o.namespace, "namespace", os.Getenv("POD_NAMESPACE"), "the controller's own namespace: its Lease and the records of restores live there (default: $POD_NAMESPACE)")
	fs.StringVar(&o.metricsAddress, "metrics-bind-address", ":8080", "where Prometheus metrics are served; 0 switches them off")
	fs.StringVar(&o.healthAddress, "health-probe-bind-address", ":8081", "where /healthz and /readyz are served")
	fs.BoolVar(&o.leaderElect, "leader-elect", true, "run the controllers only while holding the Lease; needed as soon as there is a second replica")
	fs.BoolVar(&o.plans, "plans", true, "create BackupJobs for Plans; false leaves Plans to Cozystack's backup-controller")
	fs.DurationVar(&o.backupDeadline, "backup-deadline", backupjob.DefaultDeadline, "a BackupJob fails this long after its start, whatever it waits for")
	fs.StringVar(&o.restoreMinors, "operator-restore-minors", "3.6", "comma-separated etcd minors that the running etcd-operator can restore, where --operator-deployment does not tell; others are refused before anything is touched")
	fs.Func("operator-deployment", "NAMESPACE/NAME of the etcd-operator's Deployment: its image's tag and the kinds of its chart tell which etcd minors it can restore (default: nobody looks)", named(&o.operator))
	fs.Func("credentials-source", "NAMESPACE/NAME of the platform's S3 credentials: jobs get a copy called "+credentials.CopyName+" in their namespace, as from Cozystack's own driver (default: nobody copies)", named(&o.credentials))
	fs.StringVar(&o.stockDriver, "stock-driver-namespace", cozystack.DefaultNamespace, "where Cozystack's own backupstrategy-controller runs: while it holds its Lease there, nothing new is begun without the admission policies of charts/etcd-controller")
	fs.BoolVar(&o.handBack, "hand-back", false, "only wait until no job is under way that the controllers have begun, and name those that are: the Job of charts/etcd-controller does so before the chart goes")
	fs.DurationVar(&o.queueLimit, "queue-limit", lock.DefaultQueueLimit, "a BackupJob or RestoreJob fails this long after its creation if it has not got the lock of its application")
	fs.BoolVar(&o.missingFence, "allow-missing-fence", false, "restore even where the admission policy of charts/etcd-controller does not work: an edit of the application may then bring up an empty cluster")
	fs.BoolVar(&o.mend, "mend-certificates", true, "add the name that the etcd-operator's snapshot Jobs dial to the Certificate etcd-server of a tenant where it lacks it; false fails the job instead")
	fs.Var(&o.resolve, "etcd-resolve", "PATTERN=HOST:PORT, repeatable: connect there for etcd hosts that match, and still verify the certificate against the host name; for port-forwards and tests")
	fs.IntVar(&o.maxSnapshots, "max-running-snapshots", backupjob.DefaultMaxRunning, "snapshots under way at once, over all namespaces")
	fs.IntVar(&o.maxChanging, "max-changing-clusters", drift.DefaultAtOnce,
		"clusters that are changed automatically at the same time, at most one per namespace, newest edit first; 0 requires manual approval")
	fs.BoolVar(&o.deleteEnded, "delete-ended-pods", true,
		"delete member Pods in phase Succeeded or Failed, as after a graceful node shutdown, so that the operator recreates them")
	fs.StringVar(&o.scratchDir, "scratch-dir", filepath.Join(os.TempDir(), "etcd-controller"), "where restores unpack snapshots, one at a time; about twice a snapshot's size and 160Mi are needed")
	fs.Var(&o.scratchLimit, "scratch-limit", "the most bytes that one snapshot and all that is made of it may take together in --scratch-dir, such as 8Gi; 0 means what the volume has")
	fs.StringVar(&o.etcdutlDir, "etcdutl-dir", "", "folder with etcdutl-X.Y.Z, one or more for each etcd minor that is restored (default: the folder of this program, else bin below it or the working directory)")
	fs.IntVar(&o.concurrency, "concurrency", 4, "reconciles of one kind that run at once")
}

// named reads NAMESPACE/NAME; the empty text is none.
func named(object *types.NamespacedName) func(string) error {
	return func(text string) error {
		namespace, name, ok := strings.Cut(text, "/")
		if text != "" && (!ok || namespace == "" || name == "" || strings.Contains(name, "/")) {
			return fmt.Errorf("%q is not NAMESPACE/NAME", text)
		}
		*object = types.NamespacedName{Namespace: namespace, Name: name}
		return nil
	}
}

// leftOver tells of words that are no flags. Go's parser stops at the first one, such as the "false" of "--plans false", and what follows would not count.
func leftOver(fs *flag.FlagSet) error {
	if fs.NArg() == 0 {
		return nil
	}
	return fmt.Errorf("%q is no flag: write --name=value, without a space", fs.Arg(0))
}

func (o *options) validate() error {
	var errs []error
	if o.namespace == "" {
		errs = append(errs, errors.New("--namespace is empty and POD_NAMESPACE is not set: say which namespace the controller runs in"))
	}
	if o.stockDriver == "" {
		errs = append(errs, errors.New("--stock-driver-namespace is empty: say where Cozystack's own driver runs, or would run"))
	}
	if o.backupDeadline < time.Minute {
		errs = append(errs, fmt.Errorf("--backup-deadline %s: at least 1m", o.backupDeadline))
	}
	if o.queueLimit < time.Minute {
		errs = append(errs, fmt.Errorf("--queue-limit %s: at least 1m", o.queueLimit))
	}
	if o.concurrency < 1 {
		errs = append(errs, fmt.Errorf("--concurrency %d: at least 1", o.concurrency))
	}
	if o.maxSnapshots < 1 {
		errs = append(errs, fmt.Errorf("--max-running-snapshots %d: at least 1", o.maxSnapshots))
	}
	if o.maxChanging < 0 {
		errs = append(errs, fmt.Errorf("--max-changing-clusters %d: write 0 for none at all, or how many at once", o.maxChanging))
	}
	return errors.Join(errs...)
}

func (o *options) minors() []string {
	var minors []string
	for m := range strings.SplitSeq(o.restoreMinors, ",") {
		if m = strings.TrimSpace(m); m != "" {
			minors = append(minors, m)
		}
	}
	return minors
}
