// Package stockdriver is a fake of Cozystack's built-in backup driver, the backupstrategy-controller of v1.6.2. For
// Etcd it makes the same writes as the real driver, and can be blocked before each. Jobs for other kinds succeed
// without backing up or restoring anything. It does not implement backup deadlines or the objects that the driver's
// chart installs.
package stockdriver

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
	"github.com/cozy-etcd/cozy-etcd/tests/env/managed"
)

const (
	// Namespace is where Cozystack runs the driver, and keeps its Lease.
	Namespace = "cozy-backup-controller"
	// ServiceAccount is the name of the driver's service account in Namespace.
	ServiceAccount = "backupstrategy-controller"
	// User is the driver's user name in the API server and in admission policies.
	User = "system:serviceaccount:" + Namespace + ":" + ServiceAccount
)

// Options configures the fake.
type Options struct {
	// Config must have administrator access. The fake uses it to create the driver's RBAC objects, and then
	// impersonates the driver.
	Config *rest.Config
	// NoLease disables leader election. With leader election, the Lease outlives the driver, and the next driver waits
	// until it expires.
	NoLease bool
	// Poll is the interval at which the driver rechecks a job. The default is 250 ms; the real driver uses 10 s.
	Poll time.Duration
	// AfterWrite is called after each successful write, with the job or Backup that the write is for. It may be nil.
	AfterWrite func(client.Object, Stage)
}

// Driver is the running fake.
type Driver struct {
	opts   Options
	client client.Client // uncached
	faults faults.Set[point]
	cancel context.CancelFunc
	done   <-chan struct{}
}

// Start runs the fake until Stop is called or ctx is cancelled. It returns once the caches have synced, possibly before
// it holds the Lease.
func Start(ctx context.Context, o Options) (*Driver, error) {
	if o.AfterWrite == nil {
		o.AfterWrite = func(client.Object, Stage) {}
	}
	if o.Poll == 0 {
		o.Poll = 250 * time.Millisecond
	}
	if err := install(ctx, o.Config); err != nil {
		return nil, fmt.Errorf("create RBAC objects for the fake Cozystack driver: %w", err)
	}
	o.Config = rest.CopyConfig(o.Config)
	o.Config.QPS = -1
	o.Config.UserAgent = ServiceAccount
	o.Config.Impersonate = rest.ImpersonationConfig{
		UserName: User,
		Groups:   []string{"system:serviceaccounts", "system:serviceaccounts:" + Namespace, "system:authenticated"},
	}
	d := &Driver{opts: o}
	if err := d.run(ctx); err != nil {
		return nil, fmt.Errorf("run the fake Cozystack driver: %w", err)
	}
	return d, nil
}

// Stop stops the fake, even in the middle of a job, as if its Pod were deleted.
func (d *Driver) Stop() {
	d.cancel()
	<-d.done
}

func (d *Driver) run(ctx context.Context) (err error) {
	ctx, d.cancel = context.WithCancel(ctx)
	defer func() {
		if err != nil {
			d.cancel()
		}
	}()

	scheme := api.NewScheme()
	if d.client, err = client.New(d.opts.Config, client.Options{Scheme: scheme}); err != nil {
		return err
	}
	mgr, err := ctrl.NewManager(d.opts.Config, ctrl.Options{
		Scheme:                  scheme,
		Metrics:                 metricsserver.Options{BindAddress: "0"},
		LeaderElection:          !d.opts.NoLease,
		LeaderElectionID:        backupsv1alpha1.CozystackStrategyLease,
		LeaderElectionNamespace: Namespace,
	})
	if err != nil {
		return err
	}

	for _, c := range []struct {
		of client.Object
		do reconcile.Func
	}{
		{&backupsv1alpha1.BackupJob{}, d.reconcileBackupJob},
		{&backupsv1alpha1.RestoreJob{}, d.reconcileRestoreJob},
		{&backupsv1alpha1.Backup{}, d.reconcileBackup},
	} {
		if err := watch(mgr, c.of, c.do); err != nil {
			return err
		}
	}
	d.done, err = managed.Run(ctx, mgr)
	return err
}

func watch(mgr ctrl.Manager, of client.Object, do reconcile.Func) error {
	skip := true
	return ctrl.NewControllerManagedBy(mgr).
		For(of).
		WithOptions(controller.Options{
			SkipNameValidation:      &skip,
			MaxConcurrentReconciles: 4, // the real driver has one worker, but a blocked job must not block other tests
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](
				100*time.Millisecond, 2*time.Second),
		}).
		Complete(do)
}

// reconcileBackup adds the driver's finalizer to every Backup, including those of other drivers, and removes it on
// deletion.
func (d *Driver) reconcileBackup(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	backup := &backupsv1alpha1.Backup{}
	if err := d.client.Get(ctx, req.NamespacedName, backup); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	_, err := d.finalize(ctx, backup)
	return reconcile.Result{}, err
}
