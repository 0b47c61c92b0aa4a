package soak

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// local is the environment of tests/env, with the controller and the writer as child processes.
type local struct {
	*harness.Platform
	t       *testing.T
	logs    string
	plugin  string
	store   *s3.Proxy // in front of the primary bucket
	offsite *stage.Offsite
	// accounts are two pairs of access key and secret key for the primary bucket.
	accounts [2][2]string
	programs map[program]*child

	mu      sync.Mutex
	stopped map[client.ObjectKey]int // by how many faults each member is stopped
	account map[string]int           // which of the accounts a namespace has
	revoked map[string]string        // the access key that no longer works for a namespace
}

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
	l := &local{
		t: t, logs: logs, programs: map[program]*child{controller: {}, writer: {}},
		stopped: map[client.ObjectKey]int{}, account: map[string]int{}, revoked: map[string]string{},
	}
	l.Platform, err = harness.Prepare(ctx, e)
	require.NoError(t, err)
	l.plugin = stage.Plugin(t, l.Platform)
	l.startStore(ctx)
	l.startMirror(ctx)
	e.Operator.Faults.Update(func(p *etcdoperator.Plan) {
		p.HoldContainer = func(namespace, pod, _ string) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.stopped[client.ObjectKey{Namespace: namespace, Name: pod}] > 0
		}
	})
	for p, c := range l.programs {
		require.NoError(t, os.WriteFile(l.logFile(p), nil, 0o600))
		require.NoError(t, l.start(ctx, p))
		t.Cleanup(func() { require.NoError(t, l.stop(p, c)) })
	}
	return l
}

func (l *local) startStore(ctx context.Context) {
	t := l.t
	binary, err := kube.Binary(l.Bin, "versitygw")
	require.NoError(t, err)
	l.S3, err = s3.Start(ctx, s3.Options{Dir: l.Dir, Binary: binary, Users: true})
	require.NoError(t, err)
	t.Cleanup(l.S3.Stop)
	access, secret, err := l.S3.WithoutDelete(ctx)
	require.NoError(t, err)
	everything := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":%q,"Action":"s3:*",
		"Resource":["arn:aws:s3:::%[2]s","arn:aws:s3:::%[2]s/*"]}]}`, access, l.S3.Bucket)
	_, err = l.S3.Client().PutBucketPolicy(ctx, &awss3.PutBucketPolicyInput{Bucket: &l.S3.Bucket, Policy: &everything})
	require.NoError(t, err)
	l.accounts = [2][2]string{{l.S3.AccessKey, l.S3.SecretKey}, {access, secret}}

	l.store, err = s3.StartProxy(l.S3.Endpoint)
	require.NoError(t, err)
	t.Cleanup(l.store.Stop)
	l.store.Inject(s3.Fault{Match: l.isRevoked, Status: http.StatusForbidden, Code: "InvalidAccessKeyId"})
	require.NoError(t, l.InstallBackupClassAt(ctx, l.store.Endpoint))
	require.NoError(t, l.CredentialsSecret(ctx, metav1.NamespaceDefault, "primary"))
}

// startMirror copies the Backups of all tenants. Its key also encrypts the recovery documents in the primary bucket.
func (l *local) startMirror(ctx context.Context) {
	t := l.t
	l.offsite = stage.StartOffsite(t, l.Platform, "offsite")
	require.NoError(t, l.Client.Patch(ctx, l.offsite.BackupMirror, mergePatch(`{"spec":{"namespaceSelector":null,"dailyLimit":10000}}`)))
	key, err := os.ReadFile(l.offsite.IdentityFile)
	require.NoError(t, err)
	require.NoError(t, l.Client.Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: harness.SystemNamespace, Name: "offsite-identity"},
		Data:       map[string][]byte{"identity.txt": key},
	}))
	require.NoError(t, l.Client.Patch(ctx, &strategyv1alpha1.Etcd{ObjectMeta: metav1.ObjectMeta{Name: className}},
		mergePatch(`{"metadata":{"annotations":{%q:%q}}}`, sealing.AnnotationRecipients, l.offsite.Spec.Encryption.Recipients[0])))
}

func (l *local) logFile(p program) string { return filepath.Join(l.logs, string(p)+".log") }

func (l *local) start(ctx context.Context, p program) error {
	start := map[program]func(context.Context, ...string) (*harness.Controller, error){controller: l.StartController, writer: l.StartWriter}
	started, err := start[p](ctx)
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

func (l *local) Usage(_ context.Context, p program) (u usage, err error) {
	response, err := http.Get(l.programs[p].Metrics + "/metrics")
	if err != nil {
		return u, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	for name, value := range map[string]*float64{"\ngo_goroutines ": &u.goroutines, "\ngo_gc_heap_live_bytes ": &u.liveHeapBytes} {
		_, rest, _ := strings.Cut(string(text), name)
		if _, scanErr := fmt.Sscan(rest, value); scanErr != nil {
			err = errors.Join(err, fmt.Errorf("metric %q of the %s: %w", name, p, scanErr))
		}
	}
	return u, err
}

func (l *local) Install(ctx context.Context, namespace string, values map[string]any) (*harness.Tenant, error) {
	return l.InstallTenant(ctx, namespace, time.Hour, values)
}

func (l *local) Login(ctx context.Context, namespace string) (*clientv3.Client, error) {
	return kamaji.ClientFromDataStore(ctx, l.Client, namespace, l.Resolve)
}

func (l *local) Plugin(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.plugin, args...)
	cmd.Env = process.Environ("KUBECONFIG="+l.Kubeconfig, "TMPDIR="+l.Dir, "HOME="+l.Dir)
	return cmd
}

func (l *local) RecoverFlags(fromMirror bool) []string {
	flags := []string{"--class", className, "--identity", l.offsite.IdentityFile, "--credentials", "default/primary"}
	if fromMirror {
		flags = append(flags, "--mirror", l.offsite.Name, "--apply")
	}
	return flags
}

// IssueKeys does what the fake Kamaji leaves out. Nothing verifies the certificates, so their content is random.
func (l *local) IssueKeys(ctx context.Context, tcp *kamajiv1alpha1.TenantControlPlane) error {
	for field, suffix := range map[string]string{"ca": "-ca", "sa": "-sa-certificate"} {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: tcp.Namespace, Name: tcp.Name + suffix}}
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

func (l *local) StopMember(namespace, member string) (start func() error) {
	count := func(n int) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.stopped[client.ObjectKey{Namespace: namespace, Name: member}] += n
		return nil
	}
	_ = count(1)
	_ = l.Operator.KillMember(namespace, member) // it may be down already
	return func() error { return count(-1) }
}

func (l *local) EraseVolume(ctx context.Context, namespace, member string) error {
	claim, volume := &corev1.PersistentVolumeClaim{}, &corev1.PersistentVolume{}
	if err := l.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "data-" + member}, claim); err != nil {
		return err
	}
	if err := l.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, volume); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(volume.Spec.HostPath.Path), os.Mkdir(volume.Spec.HostPath.Path, 0o700))
}

func (l *local) SlowStore() (end func() error) { return l.inject(s3.Fault{Delay: 2 * time.Second}) }

func (l *local) StopStore() (end func() error) {
	return l.inject(s3.Fault{Status: http.StatusServiceUnavailable, Code: "ServiceUnavailable"})
}

func (l *local) inject(f s3.Fault) func() error {
	remove := l.store.Inject(f)
	return func() error { remove(); return nil }
}

func (l *local) Stored(ctx context.Context, namespace string) ([]string, error) {
	return l.S3.List(ctx, "example/"+namespace+"/")
}

func (l *local) DeleteStored(ctx context.Context, key string) error { return l.S3.Delete(ctx, key) }

func (l *local) RotateCredentials(ctx context.Context, namespace string) (revoke func() error, err error) {
	l.mu.Lock()
	previous := l.accounts[l.account[namespace]]
	l.account[namespace] = 1 - l.account[namespace]
	next := l.accounts[l.account[namespace]]
	delete(l.revoked, namespace)
	l.mu.Unlock()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "etcd-backup-credentials"}}
	err = l.Client.Patch(ctx, secret, mergePatch(`{"stringData":{"AWS_ACCESS_KEY_ID":%q,"AWS_SECRET_ACCESS_KEY":%q}}`, next[0], next[1]))
	return func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.accounts[l.account[namespace]] != previous { // unless it is in use again
			l.revoked[namespace] = previous[0]
		}
		return nil
	}, err
}

func (l *local) ResetCredentials(namespace string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.account, namespace)
	delete(l.revoked, namespace)
}

func (l *local) isRevoked(r *http.Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	target, _ := url.QueryUnescape(r.URL.String())
	for namespace, key := range l.revoked {
		if strings.Contains(target, "/"+namespace+"/") && strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/") {
			return true
		}
	}
	return false
}

var retentionStart = regexp.MustCompile(`from [^ ]+: `)

// StartRetention backdates the announcement. The controller keeps the time at which the rules take effect in the condition's message.
func (l *local) StartRetention(ctx context.Context, name client.ObjectKey) error {
	plan := &backupsv1alpha1.Plan{}
	if err := l.Client.Get(ctx, name, plan); err != nil {
		return err
	}
	c := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention)
	if c == nil {
		return fmt.Errorf("Plan %s has not announced its retention", name)
	}
	c.Message = retentionStart.ReplaceAllString(c.Message, "from 2020-01-01T00:00:00Z: ")
	if err := l.Client.Status().Update(ctx, plan); err != nil {
		return err
	}
	return l.Client.Patch(ctx, plan, mergePatch(`{"metadata":{"annotations":{"example.org/reconcile":%q}}}`, rand.Text()))
}
