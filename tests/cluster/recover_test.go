package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

// TestRecover deletes a tenant's namespace and all that the primary bucket has of it, and recovers it from a mirror with one command.
// The credentials of the old kubeconfig must then read the old objects from a real control plane, also one that was written after the
// last Backup.
func TestRecover(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	for _, name := range []string{"CREDENTIALS", "MIRROR_ENDPOINT", "MIRROR_BUCKET", "MIRROR_CA", "MIRROR_CREDENTIALS"} {
		if setting(name, "") == "" {
			t.Skip("needs " + name)
		}
	}
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("needs helm on the PATH")
	}
	plugin := filepath.Join(pluginDir(t), "kubectl-cozy_etcd")
	tn := c.install(t, nil)
	identity := tn.createOffsiteMirror()
	plane := tn.startControlPlane()
	plane.put("note", "before the disaster")
	old := &corev1.Secret{}
	require.NoError(t, tn.Get(t.Context(), tn.key(controlPlaneName+"-admin-kubeconfig"), old))
	tn.planWithChangeLog()
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, tn.Get(t.Context(), tn.key(tn.awaitBaseOtherThan("")), backup))
	plane.put("late", "after the last Backup")
	run := func(ctx context.Context, flags ...string) (string, error) {
		output, err := exec.CommandContext(ctx, plugin, append([]string{
			"recover", "--kubeconfig=" + explicitKubeconfig(t), "-n", tn.namespace, "--mirror=" + tn.namespace, "--identity=" + identity,
			"--class=" + setting("BACKUP_CLASS", "etcd-s3"), "--credentials=" + setting("CREDENTIALS", ""), "--chart=" + chart,
			"--timeout=" + patience.String(),
		}, flags...)...).CombinedOutput()
		return string(output), err
	}
	written := time.Now().Add(2 * time.Second).UTC().Format(time.RFC3339)
	eventually(t, "the mirror's change log to reach "+written, func(ctx context.Context) error {
		output, err := run(ctx, "--dry-run", "--to="+written)
		return unless(err == nil, "%v: %s", err, output)
	})

	tn.deleteNamespace()
	object, err := backupstrategy.RestoreSource(backup)
	require.NoError(t, err)
	primary := s3.Config{Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle}
	require.GreaterOrEqual(t, tn.emptyOwnPrefix(primary, tn.credentials(), path.Dir(object.Key)+"/"), 2, "the snapshot and its manifest")

	for _, want := range []string{"created control plane", "already restored"} {
		output, err := run(t.Context(), "--apply", "--yes")
		t.Logf("%s", output)
		require.NoError(t, err)
		require.Contains(t, output, want)
	}
	tn.patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: tn.namespace}},
		fmt.Sprintf(`{"metadata":{"labels":{%q:"true"}}}`, suiteLabel))
	require.Equal(t, "before the disaster", plane.getWith(old.Data["admin.conf"], "note"))
	require.Equal(t, "after the last Backup", plane.getWith(old.Data["admin.conf"], "late"))
	plane.put("note", "after the disaster")
}

// createOffsiteMirror mirrors the tenant under a prefix of its own, and returns the file with the private key.
func (tn *tenant) createOffsiteMirror() string {
	t, ctx := tn.t, tn.t.Context()
	ca, err := os.ReadFile(setting("MIRROR_CA", ""))
	require.NoError(t, err, "MIRROR_CA must be an absolute path")
	roots, err := s3.RootsWith(ca)
	require.NoError(t, err)
	namespace, name, _ := strings.Cut(setting("MIRROR_CREDENTIALS", ""), "/")
	given := &corev1.Secret{}
	require.NoError(t, tn.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, given), "MIRROR_CREDENTIALS must be NAMESPACE/NAME")
	pair, err := age.GenerateX25519Identity()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "key.txt")
	require.NoError(t, os.WriteFile(file, []byte(pair.String()+"\n"), 0o600))

	recipient := mirrorv1alpha1.Recipient(pair.Recipient().String())
	to := mirrorv1alpha1.S3{
		Endpoint: setting("MIRROR_ENDPOINT", ""), Bucket: setting("MIRROR_BUCKET", ""), Key: tn.namespace, Region: "us-east-1",
		ForcePathStyle: true, CABundle: string(ca), CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: tn.namespace},
	}
	t.Cleanup(func() {
		store := s3.Config{Endpoint: to.Endpoint, Bucket: to.Bucket, Region: to.Region, ForcePathStyle: true, Roots: roots}
		if !t.Failed() {
			tn.emptyOwnPrefix(store, given, to.Key+"/")
		}
	})
	for _, o := range []client.Object{
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "cozy-etcd-system", Name: tn.namespace}, Data: given.Data},
		&mirrorv1alpha1.BackupMirror{ObjectMeta: metav1.ObjectMeta{Name: tn.namespace}, Spec: mirrorv1alpha1.BackupMirrorSpec{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: tn.namespace}},
			Destination:       mirrorv1alpha1.Destination{S3: to},
			Encryption:        mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{recipient}},
		}},
	} {
		require.NoError(t, tn.Create(ctx, o))
		t.Cleanup(func() {
			if !t.Failed() || setting("KEEP", "") == "" {
				require.NoError(t, tn.Delete(context.Background(), o))
			}
		})
	}
	return file
}

// deleteNamespace deletes everything at once. Kamaji then cannot reach the etcd to finalize the control plane. The DataStore remains.
func (tn *tenant) deleteNamespace() {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: tn.namespace}}
	require.NoError(tn.t, tn.Delete(tn.t.Context(), namespace))
	eventually(tn.t, "the namespace to be deleted", func(ctx context.Context) error {
		for _, o := range []client.Object{
			&corev1.Secret{ObjectMeta: tn.meta(controlPlaneName + "-datastore-config")},
			&kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta(controlPlaneName)},
		} {
			_ = tn.Patch(ctx, o, removeFinalizers) // it may be gone
		}
		err := tn.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)
		return unless(apierrors.IsNotFound(err), "it still exists (%v): %v", err, namespace.Status.Conditions)
	})
}

// emptyOwnPrefix deletes all objects under a prefix that has the test's namespace in it, and returns their number.
func (tn *tenant) emptyOwnPrefix(config s3.Config, credentials *corev1.Secret, prefix string) (deleted int) {
	require.Contains(tn.t, strings.Split(prefix, "/"), tn.namespace, "the prefix must be the test's own")
	config.AccessKeyID = string(credentials.Data["AWS_ACCESS_KEY_ID"])
	config.SecretAccessKey = string(credentials.Data["AWS_SECRET_ACCESS_KEY"])
	bucket, ctx := s3.New(config), context.Background()
	for object, err := range bucket.List(ctx, prefix) {
		require.NoError(tn.t, err)
		require.NoError(tn.t, bucket.Delete(ctx, object.Key))
		deleted++
	}
	return deleted
}

// getWith reads an entry with the CA and the client certificate of a kubeconfig. The control plane's address may have changed.
func (p controlPlane) getWith(kubeconfig []byte, name string) (value string) {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	require.NoError(p.t, err)
	config.ServerName = "kubernetes.default.svc"
	eventually(p.t, "a read with the old kubeconfig", func(ctx context.Context) error {
		pods, err := p.pods(ctx, apiServerLabels)
		i := slices.IndexFunc(pods, ready)
		if err != nil || i < 0 {
			return errors.Join(err, errors.New("no API server is ready"))
		}
		config.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return portforward.Dial(ctx, p.config, p.key(pods[i].Name), 6443)
		}
		core, err := corev1client.NewForConfig(config)
		if err != nil {
			return err
		}
		entry, err := core.ConfigMaps(metav1.NamespaceDefault).Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			value = entry.Data["value"]
		}
		return client.IgnoreNotFound(err)
	})
	return value
}
