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
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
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
	c := connectParallel(t)
	c.needKamaji(t)
	needMirror(t)
	tn := c.install(t, nil)
	recovery := tn.newRecovery(tn.createBackupMirror())
	plane := tn.startControlPlane()
	plane.put("note", "before the disaster")
	old := plane.kubeconfig()
	tn.planWithChangeLog()
	backup := &backupsv1alpha1.Backup{}
	require.NoError(t, tn.Get(t.Context(), tn.key(tn.awaitBaseOtherThan("")), backup))
	plane.put("late", "after the last Backup")
	recovery.awaitLog()

	tn.deleteNamespace(controlPlaneName)
	object, err := backupstrategy.RestoreSource(backup)
	require.NoError(t, err)
	primary := s3.Config{Endpoint: object.Endpoint, Bucket: object.Bucket, Region: object.Region, ForcePathStyle: object.ForcePathStyle}
	require.GreaterOrEqual(t, tn.emptyOwnPrefix(primary, tn.credentials(), path.Dir(object.Key)+"/"), 2, "the snapshot and its manifest")

	// The cluster still knows how far the log was written.
	output := recovery.mustFollow([]string{"--apply", "--yes"}, "recover .* without its newer data", bringBackDeleted)
	require.Contains(t, output, "created control plane")
	require.Contains(t, recovery.apply(), "already restored")
	require.Equal(t, "before the disaster", plane.getWith(old, "note"))
	require.Equal(t, "after the last Backup", plane.getWith(old, "late"))
	plane.put("note", "after the disaster")
}

// TestNewPrefix recovers a tenant whose control plane is then created without a schema, as Cozystack does. A run that names it gives
// it the data, also while a member is replaced, and another one changes nothing.
func TestNewPrefix(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needMirror(t)
	tn := c.install(t, nil)
	recovery := tn.newRecovery(tn.createBackupMirror())
	plane := tn.startControlPlane()
	schema := plane.schema()
	if strings.Contains(schema, controlPlaneName) {
		t.Skip("needs Kamaji 26.7.4-edge or later, which derives the prefix from the UID")
	}
	shop := shopIn(plane)
	shop.Create()
	old := plane.kubeconfig()
	uids := shop.UIDs()
	tn.planWithChangeLog()
	tn.awaitBaseOtherThan("")
	plane.put("late", "after the last Backup")
	recovery.awaitLog()
	tn.deleteNamespace(controlPlaneName)

	recovery.mustRun("--yes")
	require.NotEqual(t, schema, tn.startControlPlane().schema())
	require.Empty(t, plane.get("late"))
	include := "--include-control-planes=" + tn.namespace + "/" + controlPlaneName
	output, err := recovery.run("--yes", "--overwrite")
	require.Error(t, err)
	require.Contains(t, output, include)
	require.NoError(t, tn.Delete(t.Context(), &tn.members()[0]))
	require.Contains(t, recovery.mustRun("--yes", include), "has been serving without its data")
	require.Equal(t, "after the last Backup", plane.getWith(old, "late"))
	shop = shopIn(plane)
	shop.AwaitReady()
	shop.RequireAllocated()
	require.Equal(t, uids, shop.UIDs())
	token, err := shop.CoreV1().Secrets("shop").Get(t.Context(), "robot", metav1.GetOptions{})
	require.NoError(t, err)
	review, err := shop.AuthenticationV1().TokenReviews().Create(t.Context(),
		&authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: string(token.Data["token"])}}, metav1.CreateOptions{})
	require.NoError(t, err)
	require.True(t, review.Status.Authenticated, review.Status.Error)

	plane.put("late", "after the disaster")
	recovery.mustRun("--yes", include)
	require.Equal(t, "after the disaster", plane.get("late"))
}

func needMirror(t *testing.T) {
	t.Helper()
	needSetting(t, "CREDENTIALS")
	needMirrorStore(t)
}

// needMirrorStore is enough on Cozystack, where the controller provides the primary store's credentials.
func needMirrorStore(t *testing.T) {
	t.Helper()
	for _, name := range []string{"MIRROR_ENDPOINT", "MIRROR_BUCKET", "MIRROR_CA", "MIRROR_CREDENTIALS"} {
		if setting(name, "") == "" {
			t.Skip("needs " + name)
		}
	}
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("needs helm on the PATH")
	}
}

// recovery runs the command recover on the tenant's mirror.
type recovery struct {
	*tenant
	plugin, identity string
}

func (tn *tenant) newRecovery(identity string) recovery {
	return recovery{tn, filepath.Join(pluginDir(tn.t), "kubectl-cozy_etcd"), identity}
}

// run recovers the tenant, unless the flags have -A or -n.
func (r recovery) run(flags ...string) (string, error) {
	if !slices.Contains(flags, "-A") && !slices.Contains(flags, "-n") {
		flags = append(flags, "-n", r.namespace)
	}
	output, err := exec.CommandContext(r.t.Context(), r.plugin, append([]string{
		"recover", "--kubeconfig=" + explicitKubeconfig(r.t), "--mirror=" + r.namespace, "--identity=" + r.identity,
		"--class=" + setting("BACKUP_CLASS", "etcd-s3"), "--chart=" + chart, "--timeout=" + patience.String(),
	}, append(credentialsFlags(), flags...)...)...).CombinedOutput()
	return string(output), err
}

// credentialsFlags make "recover" copy the key that all test tenants share, unless the controller provides it.
func credentialsFlags() []string {
	if secret := setting("CREDENTIALS", ""); secret != "" {
		return []string{"--credentials=" + secret, "--share-credentials"}
	}
	return nil
}

// awaitLog waits until the mirror has the change log up to now.
func (r recovery) awaitLog() { r.awaitLogInMirror(r.namespace) }

// awaitLogInMirror waits for a segment that was copied after the flush of all writes up to now. It reads the mirror's
// bucket below a key, because "recover" would also find the segments in the primary store.
func (tn *tenant) awaitLogInMirror(key string) { tn.awaitLogInMirrorUntil(key, time.Now()) }

// awaitLogInMirrorUntil waits only for the writes up to a time.
func (tn *tenant) awaitLogInMirrorUntil(key string, written time.Time) {
	const margin = 5 * time.Second
	flushed := written.Add(shortestFlush + margin)
	config, _, credentials := tn.mirrorStore()
	bucket := openStore(config, credentials)
	eventually(tn.t, "a new segment in the mirror", func(ctx context.Context) error {
		// An idle etcd would get no further segment.
		tn.put("clock", time.Now().String())
		for object, err := range bucket.List(ctx, key+"/~changelog/segments/"+tn.namespace+"/") {
			if err != nil || object.Modified.After(flushed) {
				return err
			}
		}
		return errors.New("all are older")
	})
}

// printedCommand returns the command that "recover" prints for a purpose, or "". The purpose is a regular expression.
func printedCommand(output, purpose string) string {
	match := regexp.MustCompile(`To ` + purpose + `, run:\n +(.+)`).FindStringSubmatch(output)
	if match == nil {
		return ""
	}
	return match[1]
}

// runInShell runs a printed command. It has the flag --kubeconfig of the run that printed it.
func (r recovery) runInShell(line string) (string, error) {
	r.t.Log(line)
	withoutKubectl := strings.Replace(line, "kubectl cozy-etcd", r.plugin, 1)
	output, err := exec.CommandContext(r.t.Context(), "sh", "-c", withoutKubectl).CombinedOutput()
	return string(output), err
}

// apply recovers the tenant with its control planes.
func (r recovery) apply() string { return r.mustRun("--apply", "--yes") }

// bringBackDeleted is needed if Kamaji has deleted a control plane's data before the etcd was gone, and the log has that.
const bringBackDeleted = "bring back .*"

// mustRun requires exit code 0, at the latest from the printed command that brings control planes back.
func (r recovery) mustRun(flags ...string) string { return r.mustFollow(flags, bringBackDeleted) }

// mustFollow runs the command. After a refusal, it runs the printed command for the first of the purposes that has one.
// It uses each purpose once, and returns the output of the run that has succeeded.
func (r recovery) mustFollow(flags []string, purposes ...string) string {
	output, err := r.run(flags...)
	r.t.Logf("%s", output)
	for err != nil {
		i := slices.IndexFunc(purposes, func(purpose string) bool { return printedCommand(output, purpose) != "" })
		require.NotEqual(r.t, -1, i, "%v, and no command to %q", err, purposes)
		output, err = r.runInShell(printedCommand(output, purposes[i]))
		r.t.Logf("%s", output)
		purposes = slices.Delete(purposes, i, i+1)
	}
	r.patch(&corev1.Namespace{Name: r.namespace}, fmt.Sprintf(`{"metadata":{"labels":{%q:"true"}}}`, suiteLabel))
	return output
}

// mirrorStore returns the store of the settings MIRROR_…, its CA, and the Secret with its credentials.
func (tn *tenant) mirrorStore() (config s3.Config, ca []byte, credentials *corev1.Secret) {
	ca, err := os.ReadFile(setting("MIRROR_CA", ""))
	require.NoError(tn.t, err, "MIRROR_CA must be an absolute path")
	config = s3.Config{Endpoint: setting("MIRROR_ENDPOINT", ""), Bucket: setting("MIRROR_BUCKET", ""), Region: "us-east-1", ForcePathStyle: true}
	config.Roots, err = s3.RootsWith(ca)
	require.NoError(tn.t, err)
	namespace, name, _ := strings.Cut(setting("MIRROR_CREDENTIALS", ""), "/")
	credentials = &corev1.Secret{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, credentials),
		"MIRROR_CREDENTIALS must be NAMESPACE/NAME")
	return config, ca, credentials
}

// createBackupMirror mirrors the tenant and the other namespaces under a prefix of its own, and returns the file with the private key.
func (tn *tenant) createBackupMirror(others ...string) string {
	t, ctx := tn.t, tn.t.Context()
	store, ca, given := tn.mirrorStore()
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "key.txt")
	require.NoError(t, os.WriteFile(file, []byte(pair.String()+"\n"), 0o600))

	recipient := mirrorv1alpha1.Recipient(pair.Recipient().String())
	to := mirrorv1alpha1.S3{
		Endpoint: store.Endpoint, Bucket: store.Bucket, Key: tn.namespace, Region: store.Region,
		ForcePathStyle: true, CABundle: string(ca), CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: tn.namespace},
	}
	t.Cleanup(func() {
		if !t.Failed() {
			tn.emptyOwnPrefix(store, given, to.Key+"/")
		}
	})
	for _, o := range []client.Object{
		&corev1.Secret{Namespace: "cozy-etcd-system", Name: tn.namespace, Data: given.Data},
		&mirrorv1alpha1.BackupMirror{Name: tn.namespace, Spec: mirrorv1alpha1.BackupMirrorSpec{
			NamespaceSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
				{Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpIn, Values: append(others, tn.namespace)},
			}},
			Destination: mirrorv1alpha1.Destination{S3: to},
			Encryption:  mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{recipient}},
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
func (tn *tenant) deleteNamespace(controlPlanes ...string) {
	namespace := &corev1.Namespace{Name: tn.namespace}
	require.NoError(tn.t, tn.Delete(tn.t.Context(), namespace))
	eventually(tn.t, "the namespace to be deleted", func(ctx context.Context) error {
		for _, name := range controlPlanes { // they may be gone
			_ = tn.Patch(ctx, &corev1.Secret{ObjectMeta: tn.meta(name + "-datastore-config")}, removeFinalizers)
			_ = tn.Patch(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta(name)}, removeFinalizers)
		}
		err := tn.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)
		return unless(apierrors.IsNotFound(err), "it still exists (%v): %v", err, namespace.Status.Conditions)
	})
}

func openStore(config s3.Config, credentials *corev1.Secret) *s3.Store {
	config.AccessKeyID = string(credentials.Data["AWS_ACCESS_KEY_ID"])
	config.SecretAccessKey = string(credentials.Data["AWS_SECRET_ACCESS_KEY"])
	return s3.New(config)
}

// emptyOwnPrefix deletes all objects under a prefix that has the test's namespace in it, and returns their number.
func (tn *tenant) emptyOwnPrefix(config s3.Config, credentials *corev1.Secret, prefix string) (deleted int) {
	require.Contains(tn.t, strings.Split(prefix, "/"), tn.namespace, "the prefix must be the test's own")
	bucket := openStore(config, credentials)
	ctx := context.Background()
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
		pod, err := p.apiServer(ctx)
		if err != nil {
			return err
		}
		config.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return portforward.Dial(ctx, p.config, p.key(pod.Name), 6443)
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
