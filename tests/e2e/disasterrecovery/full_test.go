package disasterrecovery

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	parent = "tenant-a"
	child  = "tenant-a-dev"

	parentMembers = 3
)

// The cluster and its primary store are lost. The parent's control plane mounts an encryption key. The child has given
// its control plane a volume with the node's root directory.
func TestAFullRecoveryIntoANewCluster(t *testing.T) {
	stage.Silence()
	ctx := t.Context()
	p, _ := startPlatform(t, "new", startBucket(t))
	offsite := stage.StartMirror(t, p, parent)
	require.NoError(t, p.Client.Patch(ctx, offsite.DeepCopy(), merge(`{"spec":{"readOnly":true}}`)))
	require.NoError(t, p.CredentialsSecret(ctx, metav1.NamespaceDefault, "primary"))
	want := runAndLoseCluster(t, p, offsite)

	r := recoverer{p, stage.Plugin(t, p)}
	args := []string{"-A", "--full", "--yes", "--mirror=" + offsite.Name, "--identity=" + offsite.IdentityFile}
	_, log := r.run(t, 3, "", args...)
	require.Contains(t, log, "Its HelmRelease is not created")

	// The administrator applies the HelmRelease, but not the store's credentials.
	_, err := p.InstallTenant(ctx, parent, time.Hour, harness.Quick(parentMembers))
	require.NoError(t, err)
	require.NoError(t, p.Client.Delete(ctx, &corev1.Secret{ObjectMeta: named(parent, credentialsSecret)}))
	_, log = r.run(t, 3, "", args...)
	require.Contains(t, log, "a restore needs Secret "+credentialsSecret)
	require.Contains(t, log, "Nothing was changed")

	args = append(args, "--credentials=default/primary")
	r.interruptAt(t, "following RestoreJob", args...)
	_, log = r.run(t, 3, "", args...)
	require.Regexp(t, parent+"/kube: it was not created.*create Secret encryption", log)
	require.Regexp(t, child+"/kube: it was not created.*hostPath.*restored as privileged", log)
	controlPlanes := &kamajiv1alpha1.TenantControlPlaneList{}
	require.NoError(t, p.Client.List(ctx, controlPlanes))
	require.Empty(t, controlPlanes.Items)

	// The administrator supplies the key, and accepts the child's volume.
	require.NoError(t, p.Client.Create(ctx, &corev1.Secret{ObjectMeta: named(parent, "encryption")}))
	namespace := &corev1.Namespace{ObjectMeta: named("", child)}
	require.NoError(t, p.Client.Patch(ctx, namespace, merge(`{"metadata":{"labels":{"cozy-etcd.io/imported":null}}}`)))
	require.NotContains(t, namespace.Labels, "network")
	_, log = r.run(t, 0, "", args...)
	require.Regexp(t, parent+" +kube .* serves, Protected", log)
	require.Regexp(t, child+" +kube .* serves, Protected", log)

	got, err := harness.ReadKeys(ctx, stage.Login(t, &harness.Tenant{Platform: p, Namespace: parent}))
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	require.NoError(t, p.Client.List(ctx, controlPlanes, client.InNamespace(child)))
	require.Equal(t, "old-"+child, controlPlanes.Items[0].Status.Storage.Setup.Schema)

	plan := &backupsv1alpha1.Plan{}
	require.NoError(t, p.Client.Get(ctx, client.ObjectKey{Namespace: parent, Name: "yearly"}, plan))
	require.Equal(t, "5", plan.Annotations["cozy-etcd.io/retention.maxCount"])

	jobs := &backupsv1alpha1.RestoreJobList{}
	require.NoError(t, p.Client.List(ctx, jobs))
	require.Len(t, jobs.Items, 1)
	safetySnapshot := client.ObjectKeyFromObject(&jobs.Items[0])
	require.Error(t, p.Client.Get(ctx, safetySnapshot, &backupsv1alpha1.Backup{}))
}

func merge(patch string) client.Patch {
	return client.RawPatch(types.MergePatchType, []byte(patch))
}

// runAndLoseCluster starts another cluster that writes to the mirror, and stops it after its first copy.
func runAndLoseCluster(t *testing.T, next *harness.Platform, offsite *stage.Mirror) harness.Keys {
	ctx := t.Context()
	p, controller := startPlatform(t, "lost", startBucket(t))
	defer p.Stop()
	defer controller.Kill()

	shareMirror(t, p, next, offsite)

	owner, err := p.InstallTenant(ctx, parent, time.Hour, harness.Quick(parentMembers))
	require.NoError(t, err)
	_, err = owner.AwaitWhole(ctx, parentMembers, stepTimeout)
	require.NoError(t, err)

	namespace := &corev1.Namespace{ObjectMeta: named("", child)}
	namespace.Labels = map[string]string{
		"namespace.cozystack.io/etcd":        parent,
		"pod-security.kubernetes.io/enforce": "privileged",
		"network":                            "trusted",
	}
	require.NoError(t, p.Client.Create(ctx, namespace))
	addControlPlane(t, p, parent, `{"name":"key","secret":{"secretName":"encryption"}}`)
	addControlPlane(t, p, child, `{"name":"node","hostPath":{"path":"/"}}`)

	plan := &backupsv1alpha1.Plan{ObjectMeta: named(parent, "yearly")}
	plan.Annotations = map[string]string{"cozy-etcd.io/retention.maxCount": "5"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: harness.ReleaseName}
	plan.Spec.BackupClassName = "etcd-s3"
	plan.Spec.Schedule.Cron = "0 0 1 7 *"
	require.NoError(t, p.Client.Create(ctx, plan))

	etcd := stage.Login(t, owner)
	require.NoError(t, harness.Write(ctx, etcd, "/old-"+child, "good", 10))
	for _, namespace := range []string{parent, child} {
		require.NoError(t, harness.WriteAdminRole(ctx, etcd, "/old-"+namespace))
	}
	keys, err := harness.ReadKeys(ctx, etcd)
	require.NoError(t, err)
	_, err = owner.Backup(ctx, "last")
	require.NoError(t, err)
	stage.AwaitCopy(t, owner, "last")
	return keys
}

// addControlPlane creates a control plane on the parent's etcd. It also creates the keys, as the fake Kamaji does not.
func addControlPlane(t *testing.T, p *harness.Platform, namespace, volume string) {
	ctx := t.Context()
	user := &harness.Tenant{Platform: p, Namespace: namespace}
	tcp, err := user.CreateControlPlaneOn(ctx, parent, "kube", "old-"+namespace)
	require.NoError(t, err)
	mount := merge(`{"spec":{"controlPlane":{"deployment":{"additionalVolumes":[` + volume + `]}}}}`)
	require.NoError(t, p.Client.Patch(ctx, tcp, mount))

	for name := range keySecrets {
		secret := &corev1.Secret{ObjectMeta: named(namespace, name), StringData: map[string]string{"key": name}}
		require.NoError(t, p.Client.Create(ctx, secret))
	}
	reportKeys(t, p, namespace)
}

// reportKeys names a control plane's keys in its status, as the fake Kamaji does not.
func reportKeys(t *testing.T, p *harness.Platform, namespace string) {
	tcp := &kamajiv1alpha1.TenantControlPlane{ObjectMeta: named(namespace, "kube")}
	const keys = `{"ca":{"secretName":"kube-ca"},"sa":{"secretName":"kube-sa-certificate"}}`
	require.NoError(t, p.Client.Status().Patch(t.Context(), tcp, merge(`{"status":{"certificates":`+keys+`}}`)))
}

// shareMirror lets a cluster write to the mirror that the next cluster reads.
func shareMirror(t *testing.T, p, next *harness.Platform, offsite *stage.Mirror) {
	ctx := t.Context()
	credentials := &corev1.Secret{ObjectMeta: named(harness.SystemNamespace, offsite.Name)}
	require.NoError(t, next.Client.Get(ctx, client.ObjectKeyFromObject(credentials), credentials))
	credentials.ObjectMeta = named(credentials.Namespace, credentials.Name)
	require.NoError(t, p.Client.Create(ctx, credentials))
	mirror := &mirrorv1alpha1.BackupMirror{ObjectMeta: named("", offsite.Name), Spec: offsite.Spec}
	require.NoError(t, p.Client.Create(ctx, mirror))
}

// interruptAt runs the command, and presses Ctrl-C when it prints a text.
func (r recoverer) interruptAt(t *testing.T, text string, args ...string) {
	args = append([]string{"recover", "--kubeconfig=" + r.Kubeconfig, "--timeout=3m"}, args...)
	cmd := exec.CommandContext(t.Context(), r.plugin, args...)
	cmd.Env = process.Environ()
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())

	var log strings.Builder
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		log.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), text) {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
		}
	}
	t.Log(log.String())
	require.Error(t, cmd.Wait())
	require.Contains(t, log.String(), "Interrupted")
}
