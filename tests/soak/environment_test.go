package soak

import (
	"context"
	"os/exec"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// environment is a platform with the BackupClass className, and a mirror of all its Backups. It has all that the steps cannot do through
// the Kubernetes API, etcd and the plugin.
type environment interface {
	// Install creates a namespace with S3 credentials and a HelmRelease. The steps use only the Kubernetes client of the result.
	Install(ctx context.Context, namespace string, values map[string]any) (*harness.Tenant, error)
	// Values are the chart values that this environment needs.
	Values() map[string]any
	Login(ctx context.Context, namespace string) (*clientv3.Client, error)
	// Plugin returns a command that runs as an administrator.
	Plugin(ctx context.Context, args ...string) *exec.Cmd
	// RecoverFlags name the source, the private key and the S3 credentials.
	RecoverFlags(fromMirror bool) []string
	// APIServers is the number of replicas of a control plane. None of them may write to etcd.
	APIServers() int
	// IssueKeys succeeds once a control plane has its Secrets NAME-ca and NAME-sa-certificate.
	IssueKeys(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error
	// ReportStarted makes sure that the status of a control plane will show that it has started.
	ReportStarted(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error

	// Kill returns when the program runs again.
	Kill(ctx context.Context, p program, downtime time.Duration) error
	Metrics(ctx context.Context, p program) (string, error)
	KillWorker(ctx context.Context, pod *corev1.Pod) error
	StopMember(ctx context.Context, namespace, member string) (start func() error, err error)
	EraseVolume(ctx context.Context, namespace, member string) error
	// StopOperator returns when the etcd-operator has stopped. Its Pods and Jobs keep running. start also works after ctx has ended.
	StopOperator(ctx context.Context) (start func() error, err error)

	SlowStore() (end func() error)
	StopStore() (end func() error)
	// Stored lists the keys of a tenant's objects in the primary bucket.
	Stored(ctx context.Context, namespace string) ([]string, error)
	DeleteStored(ctx context.Context, key string) error
	// Copies lists a tenant's snapshots in the mirror.
	Copies(ctx context.Context, namespace string) ([]mirror.Name, error)
	// CopiedLogs lists the keys of a tenant's base records and segments in the mirror.
	CopiedLogs(ctx context.Context, namespace string) ([]string, error)
	// RotateCredentials puts other credentials into the tenant's Secret. The previous ones work until revoke is called.
	RotateCredentials(ctx context.Context, namespace string) (revoke func() error, err error)
	// ResetCredentials makes those of Install and RecoverFlags valid for the namespace again.
	ResetCredentials(namespace string)
	// MakeStorePrivate switches the strategy to a private store with a new key, and revokes the tenants' key.
	MakeStorePrivate(ctx context.Context) error

	// StartRetention makes the announced retention rules of a Plan take effect now.
	StartRetention(ctx context.Context, plan client.ObjectKey) error
	// PruneMirror makes the mirror apply its retention now, and not within the next hour.
	PruneMirror(ctx context.Context) error
	// PassTime puts the clock of both retentions ahead until end is called. If this controller has no such clock, end is nil.
	PassTime(ctx context.Context, d time.Duration) (end func() error, err error)
	// Upgrade replaces the programs of a release with the current ones.
	Upgrade(ctx context.Context, downtime time.Duration) error
}

// storeBlocker is an environment that can keep a tenant's Pods from the store. A real cluster is none, because its
// network plugin may ignore NetworkPolicies.
type storeBlocker interface {
	// BlockStore affects the Pods of one namespace. The controller and its workers still reach the store.
	BlockStore(namespace string) (unblock func())
	// CreateStorageClass creates a class to which a blocked tenant can try to migrate.
	CreateStorageClass(ctx context.Context, name string) error
}

type program string

const (
	controller program = "controller"
	writer     program = "writer"
)
