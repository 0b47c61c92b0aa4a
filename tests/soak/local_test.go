package soak

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// local is the environment of tests/env, with the controller and the writer as child processes.
type local struct {
	*platform
	logs     string
	programs map[program]*child
	stopped  map[client.ObjectKey]int // by how many faults each member is stopped
	blocked  map[string]bool          // the namespaces whose Pods cannot reach the store
	// upgrade switches to the current programs. It is nil unless those of a release run.
	upgrade func()
}

var _ storeBlocker = (*local)(nil)

type child struct {
	sync.Mutex
	*harness.Controller
}

func startLocal(t *testing.T, logs string) *local {
	stage.Silence()
	ctx := context.Background() // the environment must outlive the test's context, for the cleanup
	e, err := env.Start(ctx, env.Options{Name: "soak", NoS3: true})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	prepared, err := harness.Prepare(ctx, e)
	require.NoError(t, err)
	l := &local{
		platform: startPlatform(t, prepared, s3.Loopback), logs: logs,
		programs: map[program]*child{controller: {}, writer: {}}, stopped: map[client.ObjectKey]int{},
		blocked: map[string]bool{},
	}
	if dir := os.Getenv("SOAK_RELEASE"); dir != "" {
		binary := l.Binary
		plugin := l.plugin
		l.Binary = filepath.Join(dir, "etcd-controller")
		l.plugin = filepath.Join(dir, "kubectl-cozy_etcd")
		l.upgrade = func() {
			l.Binary = binary
			l.plugin = plugin
			l.upgrade = nil
		}
	}
	e.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.AsServiceAccount = true
		p.HoldStart = func(namespace, pod string) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.stopped[client.ObjectKey{Namespace: namespace, Name: pod}] > 0
		}
		p.BlockStore = func(namespace, _ string) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.blocked[namespace]
		}
	})
	for p, c := range l.programs {
		require.NoError(t, os.WriteFile(l.logFile(p), nil, 0o600))
		require.NoError(t, l.start(ctx, p))
		t.Cleanup(func() { require.NoError(t, l.stop(p, c)) })
	}
	return l
}

func (l *local) logFile(p program) string { return filepath.Join(l.logs, string(p)+".log") }

func (l *local) start(ctx context.Context, p program) error {
	start := map[program]func(context.Context, ...string) (*harness.Controller, error){controller: l.StartController, writer: l.StartWriter}
	var flags []string
	if p == controller && l.upgrade == nil {
		flags = []string{harness.AllInJobs}
	}
	started, err := start[p](ctx, flags...)
	l.programs[p].Controller = started
	return err
}

// stop kills a program, and appends its log to that of its predecessors.
func (l *local) stop(p program, c *child) error {
	if c.Controller == nil {
		return nil
	}
	c.Kill()
	log := c.LogTail(1 << 26)
	c.Controller = nil
	file, err := os.OpenFile(l.logFile(p), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, log)
	return errors.Join(err, file.Close())
}

func (l *local) Kill(ctx context.Context, p program, downtime time.Duration) error {
	c := l.programs[p]
	c.Lock()
	defer c.Unlock()
	if err := l.stop(p, c); err != nil {
		return err
	}
	time.Sleep(downtime)
	return l.start(ctx, p)
}

func (l *local) Upgrade(ctx context.Context, downtime time.Duration) error {
	if l.upgrade == nil {
		return errors.New("the current programs run already: name a release with COMMIT=…")
	}
	l.upgrade()
	return errors.Join(l.Kill(ctx, writer, 0), l.Kill(ctx, controller, downtime))
}

func (l *local) PassTime(_ context.Context, d time.Duration) (end func() error, err error) {
	if l.upgrade != nil {
		return nil, nil
	}
	return func() error { return l.SetRetentionClock(0) }, l.SetRetentionClock(d)
}

func (l *local) Metrics(_ context.Context, p program) (string, error) {
	response, err := http.Get(l.programs[p].Metrics + "/metrics")
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

func (l *local) Login(ctx context.Context, namespace string) (*clientv3.Client, error) {
	return kamaji.ClientFromDataStore(ctx, l.Client, namespace, l.Resolve)
}

func (l *local) Values() map[string]any { return nil }

// APIServers returns 1, because the fake Kamaji only pretends to run them.
func (l *local) APIServers() int { return 1 }

// IssueKeys does what the fake Kamaji leaves out. Nothing verifies the certificates, so their content is random.
func (l *local) IssueKeys(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	for field, suffix := range map[string]string{"ca": "-ca", "sa": "-sa-certificate"} {
		secret := &corev1.Secret{Namespace: tcp.Namespace, Name: tcp.Name + suffix}
		secret.Data = map[string][]byte{
			field + ".crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(rand.Text())}), field + ".key": []byte(rand.Text()),
		}
		if err := client.IgnoreAlreadyExists(l.Client.Create(ctx, secret)); err != nil {
			return err
		}
		if err := l.Client.Status().Patch(ctx, tcp, mergePatch(`{"status":{"certificates":{%q:{"secretName":%q,"lastUpdate":%q}}}}`,
			field, secret.Name, time.Now().UTC().Format(time.RFC3339))); err != nil {
			return err
		}
	}
	return nil
}

// ReportStarted writes the state that the fake Kamaji leaves out.
func (l *local) ReportStarted(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	return l.Client.Status().Patch(ctx, tcp, mergePatch(`{"status":{"kubernetesResources":{"version":{"status":"Ready"}}}}`))
}

func (l *local) StopMember(_ context.Context, namespace, member string) (start func() error, err error) {
	count := func(n int) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.stopped[client.ObjectKey{Namespace: namespace, Name: member}] += n
		return nil
	}
	_ = count(1)
	_ = l.Operator.KillMember(namespace, member) // it may be down already
	return func() error { return count(-1) }, nil
}

func (l *local) BlockStore(namespace string) (unblock func()) {
	setBlocked := func(blocked bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.blocked[namespace] = blocked
	}
	setBlocked(true)
	return func() { setBlocked(false) }
}

func (l *local) CreateStorageClass(ctx context.Context, name string) error {
	class := &storagev1.StorageClass{Name: name, Provisioner: "cozy-etcd.test/loopback"}
	return l.Client.Create(ctx, class)
}

func (l *local) StopOperator(ctx context.Context) (start func() error, err error) {
	l.Operator.Crash()
	return func() error { return l.Operator.Recover(ctx) }, nil
}

func (l *local) EraseVolume(ctx context.Context, namespace, member string) error {
	claim := &corev1.PersistentVolumeClaim{}
	volume := &corev1.PersistentVolume{}
	if err := l.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "data-" + member}, claim); err != nil {
		return err
	}
	if err := l.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, volume); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(volume.Spec.HostPath.Path), os.Mkdir(volume.Spec.HostPath.Path, 0o700))
}
