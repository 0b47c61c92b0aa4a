package backuprestore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	caConfigMap = "cozy-etcd-store-ca"
	caKey       = "ca-bundle.crt"
)

// caPolicy is the chart's admission policy for a CA bundle, and its binding.
type caPolicy struct{ policy, binding *unstructured.Unstructured }

// newCAPolicy renders the objects, and deletes them when the test ends.
func newCAPolicy(t *testing.T, ca string) caPolicy {
	t.Helper()
	objects, err := chart.Objects(chart.Request{
		Chart: "charts/etcd-controller", Values: fmt.Sprintf("store: {caBundle: %q}", ca),
		Kinds: []string{"admissionregistration.k8s.io/v1/MutatingAdmissionPolicy"},
	})
	require.NoError(t, err)
	find := func(kind string) *unstructured.Unstructured {
		o := objects[slices.IndexFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == kind })]
		t.Cleanup(func() { require.NoError(t, client.IgnoreNotFound(platform.Client.Delete(context.Background(), o))) })
		return o
	}
	return caPolicy{find("MutatingAdmissionPolicy"), find("MutatingAdmissionPolicyBinding")}
}

func (p caPolicy) install(t *testing.T) {
	t.Helper()
	require.NoError(t, platform.Apply(t.Context(), p.policy))
	require.NoError(t, platform.Apply(t.Context(), p.binding))
	awaitCAMounted(t, true)
}

func awaitCAMounted(t *testing.T, want bool) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		pod := operatorPod(nil, agent("snapshot-agent", "/manager", "snapshot-agent", "https://s3.example"))
		require.NoError(c, platform.Client.Create(t.Context(), pod, client.DryRunAll))
		require.Equal(c, want, len(pod.Spec.Volumes) == 2)
	}, time.Minute, harness.Poll)
}

func agent(name, program, command, endpoint string) corev1.Container {
	return corev1.Container{
		Name: name, Image: "operator", Command: []string{program, command},
		Env: []corev1.EnvVar{
			{Name: "AWS_ACCESS_KEY_ID", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
				Name: "credentials", Key: "AWS_ACCESS_KEY_ID",
			}}},
			{Name: "S3_ENDPOINT", Value: endpoint}, {Name: "S3_REGION"},
		},
		VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/var/lib/etcd"}},
	}
}

func operatorPod(init []corev1.Container, containers ...corev1.Container) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: "pod", Labels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
		Spec: corev1.PodSpec{
			InitContainers: init, Containers: containers, AutomountServiceAccountToken: new(false),
			Volumes: []corev1.Volume{{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		},
	}
}

func startTLSStore(t *testing.T) *s3.Proxy {
	t.Helper()
	proxy, err := s3.StartTLSProxy(platform.S3.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	return proxy
}

func TestTheCAPolicyChangesOnlyTheOperatorsS3Containers(t *testing.T) {
	const https, http = "https://s3.example", "http://s3.example"
	type list = []corev1.Container
	plain := func(name string) corev1.Container { return corev1.Container{Name: name, Image: name} }
	snapshot := agent("snapshot-agent", "/manager", "snapshot-agent", https)
	restore := agent("restore", "/manager", "restore-agent", https)
	unlabelled := operatorPod(nil, snapshot)
	unlabelled.Labels = nil
	cases := map[string]struct {
		pod     *corev1.Pod
		changed string
	}{
		"snapshot":              {operatorPod(nil, snapshot), "snapshot-agent"},
		"snapshot and sidecars": {operatorPod(list{plain("init")}, plain("before"), snapshot, plain("after")), "snapshot-agent"},
		"restored member":       {operatorPod(list{restore}, plain("etcd")), "restore"},
		"later operator": {
			operatorPod(list{plain("tools"), agent("restore", "/tools/manager", "restore-agent", https), plain("last")}, plain("etcd")), "restore",
		},
		"member":           {operatorPod(nil, plain("etcd")), ""},
		"plain HTTP":       {operatorPod(nil, agent("snapshot-agent", "/manager", "snapshot-agent", http)), ""},
		"no S3":            {operatorPod(nil, corev1.Container{Name: "snapshot-agent", Image: "operator", Command: snapshot.Command}), ""},
		"another program":  {operatorPod(list{agent("restore", "/bin/restore", "postgres", https)}, plain("etcd")), ""},
		"not the operator": {unlabelled, ""},
	}
	admit := func(pod *corev1.Pod) corev1.PodSpec {
		pod = pod.DeepCopy()
		require.NoError(t, platform.Client.Create(t.Context(), pod, client.DryRunAll))
		return pod.Spec
	}
	awaitCAMounted(t, false)
	before := map[string]corev1.PodSpec{}
	for name, c := range cases {
		before[name] = admit(c.pod)
	}
	newCAPolicy(t, string(startTLSStore(t).CA)).install(t)
	for name, c := range cases {
		got := admit(c.pod)
		if c.changed != "" {
			got.Volumes = removeOne(t, got.Volumes, func(v corev1.Volume) bool {
				return v.Name == caConfigMap && v.ConfigMap.Name == caConfigMap && *v.ConfigMap.Optional
			})
		}
		for _, containers := range []list{got.InitContainers, got.Containers} {
			if i := slices.IndexFunc(containers, func(o corev1.Container) bool { return o.Name == c.changed }); i >= 0 {
				mount := corev1.VolumeMount{Name: caConfigMap, MountPath: "/etc/cozy-etcd/store-ca", ReadOnly: true}
				variable := corev1.EnvVar{Name: "AWS_CA_BUNDLE", Value: mount.MountPath + "/" + caKey}
				containers[i].Env = removeOne(t, containers[i].Env, func(e corev1.EnvVar) bool { return e == variable })
				containers[i].VolumeMounts = removeOne(t, containers[i].VolumeMounts, func(m corev1.VolumeMount) bool {
					return assert.ObjectsAreEqual(mount, m)
				})
			}
		}
		assert.Equal(t, before[name], got, name)
	}
}

func removeOne[T any](t *testing.T, list []T, match func(T) bool) []T {
	t.Helper()
	i := slices.IndexFunc(list, match)
	require.GreaterOrEqual(t, i, 0, "%+v", list)
	return slices.Delete(list, i, i+1)
}

func TestBackupAndRestoreWithAPrivateCA(t *testing.T) {
	ctx := t.Context()
	store := startTLSStore(t)
	ca := string(store.CA)
	require.NoError(t, platform.InstallBackupClassAt(ctx, store.Endpoint))
	t.Cleanup(func() { require.NoError(t, platform.InstallBackupClass(context.Background())) })
	start := func(bundle string) *harness.Controller {
		file := filepath.Join(t.TempDir(), "ca.crt")
		require.NoError(t, os.WriteFile(file, []byte(bundle), 0o600))
		return stage.Controller(t, platform, "--store-ca-bundle="+file)
	}
	controller := start(ca)
	policy := newCAPolicy(t, ca)
	tenant := stage.Tenant(t, platform, "tenant-private-ca", time.Hour, harness.Quick(1))
	copied := &corev1.ConfigMap{Namespace: tenant.Namespace, Name: caConfigMap}
	awaitCopy := func(private string) {
		t.Helper()
		require.Eventually(t, func() bool {
			return platform.Client.Get(ctx, client.ObjectKeyFromObject(copied), copied) == nil && strings.HasPrefix(copied.Data[caKey], private)
		}, time.Minute, harness.Poll)
		require.Greater(t, strings.Count(copied.Data[caKey], "BEGIN CERTIFICATE"), 50, "the public roots")
	}

	t.Log("without the policy, a backup is refused")
	_, err := tenant.Backup(ctx, "refused")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(ctx, "refused", time.Minute)
	require.ErrorContains(t, err, backupsv1alpha1.ReasonStoreUntrusted+": the store "+store.Endpoint+" has a private CA")

	policy.install(t)
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/data/", "before", 5))
	want, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
	require.NoError(t, err)
	stage.Backup(t, tenant, "private")
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/data/", "after", 8))

	t.Log("an edited or deleted ConfigMap is repaired")
	awaitCopy(ca)
	copied.Data[caKey] = "edited"
	require.NoError(t, platform.Client.Update(ctx, copied))
	awaitCopy(ca)
	require.NoError(t, platform.Client.Delete(ctx, copied))
	awaitCopy(ca)

	t.Log("a policy without effect stops a restore before it deletes anything, even without a safety snapshot")
	previous, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.NoError(t, platform.Client.Delete(ctx, policy.binding))
	awaitCAMounted(t, false)
	_, err = tenant.Restore(ctx, "refused", "private", map[string]any{"safetySnapshot": false})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "refused", 2*time.Minute)
	require.ErrorContains(t, err, backupsv1alpha1.ReasonStoreUntrusted)
	require.ErrorContains(t, err, "did not mount the CA bundle")
	require.Equal(t, previous.UID, requireHealthy(t, tenant).UID)

	t.Log("a new bundle reaches the namespace, and a restore works with it")
	policy.install(t)
	controller.Stop(10 * time.Second)
	rotated := string(startTLSStore(t).CA) + ca
	start(rotated)
	awaitCopy(rotated)
	_, err = tenant.Restore(ctx, "private", "private", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "private", 3*time.Minute)
	require.NoError(t, err)
	require.NotEqual(t, previous.UID, requireHealthy(t, tenant).UID)
	got, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))

	t.Log("the ConfigMap is deleted with the policy")
	require.NoError(t, platform.Client.Delete(ctx, policy.policy))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(ctx, client.ObjectKeyFromObject(copied), copied))
	}, time.Minute, harness.Poll)
}

// The strategy has both settings, as Cozystack renders them. The controller has no CA bundle.
func TestTheStrategysCAServesSnapshotsChangeLogsAndRestores(t *testing.T) {
	ctx := t.Context()
	const class = "with-ca"
	store := startTLSStore(t)
	require.NoError(t, platform.InstallNamedBackupClass(ctx, class, store.Endpoint))
	strategy := &strategyv1alpha1.Etcd{Name: class}
	t.Cleanup(func() {
		require.NoError(t, platform.Client.Delete(context.Background(), &backupsv1alpha1.BackupClass{Name: class}))
		require.NoError(t, platform.Client.Delete(context.Background(), strategy))
	})
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKeyFromObject(strategy), strategy))
	strategy.Spec.Template.Destination.S3.CASecretRef = &corev1.SecretKeySelector{Name: "store-ca", Key: "ca.crt"}
	strategy.Spec.Template.Destination.S3.InsecureSkipTLSVerify = true
	require.NoError(t, platform.Client.Update(ctx, strategy))

	stage.Controller(t, platform)
	writer, err := platform.StartWriter(ctx)
	require.NoError(t, err)
	defer writer.Stop(10 * time.Second)
	tenant := stage.Tenant(t, platform, "tenant-strategy-ca", time.Hour, harness.Quick(1))

	t.Log("without the Secret, a base and its log are stored unverified")
	etcd := client.ObjectKey{Namespace: tenant.Namespace, Name: harness.ReleaseName}
	stage.Plan(t, tenant.Client, etcd, "Etcd", class, "changeLog.enabled=true")
	var base backupsv1alpha1.Backup
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		backups := &backupsv1alpha1.BackupList{}
		require.NoError(c, tenant.Client.List(ctx, backups, client.InNamespace(tenant.Namespace)))
		require.NotEmpty(c, backups.Items)
		base = backups.Items[0]
		require.Contains(c, base.Annotations[backupsv1alpha1.AnnotationChangeLog], `"logID"`)
	}, 2*time.Minute, harness.Poll)
	require.Equal(t, "true", base.Spec.DriverMetadata[backupsv1alpha1.MetadataInsecureSkipTLSVerify])

	t.Log("with the Secret, the log, the download check, the safety snapshot and the new member use its CA")
	ca := &corev1.Secret{Namespace: tenant.Namespace, Name: "store-ca", Data: map[string][]byte{"ca.crt": store.CA}}
	require.NoError(t, platform.Client.Create(ctx, ca))
	written, err := stage.Login(t, tenant).Put(ctx, "/data/logged", "yes")
	require.NoError(t, err)
	_, err = tenant.Restore(ctx, "with-ca", base.Name, map[string]any{"recoveryRevision": written.Header.Revision})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "with-ca", 3*time.Minute)
	require.NoError(t, err)

	source := requireHealthy(t, tenant).Spec.Bootstrap.Restore.Source.S3
	require.Equal(t, strategy.Spec.Template.Destination.S3.CASecretRef, source.CASecretRef)
	restored, err := stage.Login(t, tenant).Get(ctx, "/data/logged")
	require.NoError(t, err)
	require.Len(t, restored.Kvs, 1)
}
