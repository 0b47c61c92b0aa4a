package replay

import (
	"context"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// recovery is a tenant with a control plane whose only Backup is in a mirror.
type recovery struct {
	tenant  *harness.Tenant
	mirror  *stage.Mirror
	keys    harness.Keys
	plugin  string
	config  string
	journal *crash.Journal // of the plugin alone
}

var controlPlaneSecrets = []string{"kube-ca", "kube-sa-certificate"}

// If the recover command is killed at any write, the same command completes the recovery, with one restore.
func TestRecoverKilledAtEachWrite(t *testing.T) {
	p := acquire(t).Platform
	stage.Controller(t, p)
	r := newRecovery(t, p)
	kills := []crash.Point{{Write: "POST restorejobs", Nth: 1}}
	if points.All() {
		r.replay(t, crash.Point{})
		kills = points.Of(r.journal.Writes())
		require.GreaterOrEqual(t, len(kills), 10)
	}
	for _, at := range kills {
		t.Run(fmt.Sprint("kill ", at), func(t *testing.T) { r.replay(t, at) })
	}
}

func newRecovery(t *testing.T, p *harness.Platform) *recovery {
	ctx := t.Context()
	r := &recovery{plugin: stage.Plugin(t, p), journal: &crash.Journal{}}
	api, err := crash.NewAPI(p.Config, p.Config.BearerToken, r.journal)
	require.NoError(t, err)
	t.Cleanup(api.Close)
	r.config, err = p.KubeconfigVia(api.URL)
	require.NoError(t, err)
	require.NoError(t, p.CredentialsSecret(ctx, metav1.NamespaceDefault, "recover"))
	r.tenant = stage.Tenant(t, p, "crash-recover", time.Hour, harness.Quick(1))
	r.mirror = stage.StartMirror(t, p, r.tenant.Namespace)

	tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: r.tenant.Namespace, Name: "kube"}
	tcp.Spec.DataStore = r.tenant.Namespace
	tcp.Spec.DataStoreSchema = "registry"
	tcp.Spec.Kubernetes.Version = "v1.34.0"
	tcp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	tcp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	require.NoError(t, p.Client.Create(ctx, tcp))
	t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(p.Client.Delete(context.Background(), tcp))) })
	for _, name := range controlPlaneSecrets { // the fake Kamaji creates no keys
		require.NoError(t, p.Client.Create(ctx, &corev1.Secret{
			Namespace: tcp.Namespace, Name: name, StringData: map[string]string{"key": name},
		}))
	}
	const status = `{"status":{"certificates":{"ca":{"secretName":"kube-ca"},"sa":{"secretName":"kube-sa-certificate"}}}}`
	require.NoError(t, p.Client.Status().Patch(ctx, tcp, client.RawPatch(types.MergePatchType, []byte(status))))

	etcd := stage.Login(t, r.tenant)
	require.NoError(t, harness.Write(ctx, etcd, "/registry", "good", 10))
	require.NoError(t, harness.WriteAdminRole(ctx, etcd, "/registry"))
	r.keys, err = harness.ReadKeys(ctx, etcd)
	require.NoError(t, err)
	_, err = r.tenant.Backup(ctx, "b")
	require.NoError(t, err)
	stage.AwaitCopy(t, r.tenant, "b")
	return r
}

// replay destroys the tenant and recovers it. If the command is killed at a write, it is run again.
func (r *recovery) replay(t *testing.T, killedAt crash.Point) {
	ctx := t.Context()
	namespace := r.tenant.Namespace
	stage.Destroy(t, r.tenant)
	run := func(at crash.Point) (string, error) {
		cmd := exec.CommandContext(ctx, r.plugin, "recover", "--kubeconfig="+r.config, "-n", namespace, "--mirror="+r.mirror.Name,
			"--class=etcd-s3", "--identity="+r.mirror.IdentityFile, "--credentials=default/recover", "--share-credentials",
			"--apply", "--yes", "--timeout=2m")
		cmd.Env = process.Environ()
		return runKilledAt(cmd, r.journal, at)
	}
	if killedAt.Nth > 0 {
		out, err := run(killedAt)
		requireKilled(t, err, out)
		require.True(t, r.journal.Disturbed(), out)
	}
	out, err := run(crash.Point{})
	require.NoError(t, err, out)

	keys, err := harness.ReadKeys(ctx, stage.Login(t, r.tenant))
	require.NoError(t, err)
	require.Empty(t, r.keys.Diff(keys))
	jobs := &backupsv1alpha1.RestoreJobList{}
	imported := &backupsv1alpha1.BackupList{}
	require.NoError(t, r.tenant.Client.List(ctx, jobs, client.InNamespace(namespace)))
	require.Len(t, jobs.Items, 1)
	require.NoError(t, r.tenant.Client.List(ctx, imported, client.InNamespace(namespace), client.HasLabels{backupsv1alpha1.LabelImported}))
	require.Len(t, imported.Items, 1)
	secret := &corev1.Secret{}
	tcp := &kamajiv1alpha1.TenantControlPlane{}
	for _, name := range controlPlaneSecrets {
		require.NoError(t, r.tenant.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, secret))
		require.Equal(t, name, string(secret.Data["key"]))
	}
	require.NoError(t, r.tenant.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "kube"}, tcp))
	require.Equal(t, "registry", tcp.Spec.DataStoreSchema)
	err = r.tenant.Client.Get(ctx, client.ObjectKey{Namespace: harness.SystemNamespace, Name: r.mirror.Name + "-identity"}, secret)
	require.True(t, apierrors.IsNotFound(err), "the private key must not stay in the cluster: %v", err)
}
