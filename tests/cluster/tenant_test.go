package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const (
	chart = "../../charts/etcd"
	// release is the name of the Helm release, the application and the EtcdCluster.
	release = "etcd"
	// suiteLabel marks the namespaces of this suite.
	suiteLabel = "cozy-etcd.io/test-cluster"
)

// tenant is a dedicated namespace with one release of charts/etcd, or with a Kubernetes application's own etcd.
type tenant struct {
	*cluster
	t         *testing.T
	namespace string
	values    map[string]any
	dataStore string // of its control planes, if that is not named after the namespace
	reusable  bool   // KEEP keeps it after a success too
	// application is the Kubernetes application whose own etcd the methods act on. If it is empty, they act on the release.
	application string
}

// etcdName returns the name of the EtcdCluster.
func (tn *tenant) etcdName() string {
	if tn.application == "" {
		return release
	}
	return tn.cozyKubernetes(tn.application).name + "-etcd"
}

// newTenant creates an empty namespace.
func (c *cluster) newTenant(t *testing.T) *tenant {
	t.Helper()
	return c.newNamedTenant(t, "etcd-test-"+rand.String(5))
}

func (c *cluster) newNamedTenant(t *testing.T, name string) *tenant {
	t.Helper()
	namespace := &corev1.Namespace{Name: name, Labels: map[string]string{suiteLabel: "true"}}
	require.NoError(t, c.Create(t.Context(), namespace))
	t.Logf("namespace %s", namespace.Name)
	return &tenant{cluster: c, t: t, namespace: namespace.Name, values: map[string]any{}}
}

// install creates a tenant, waits for its members, and removes it when the test ends.
func (c *cluster) install(t *testing.T, values map[string]any) *tenant {
	t.Helper()
	return c.newTenant(t).installEtcd(values)
}

func (tn *tenant) installEtcd(values map[string]any) *tenant {
	tn.t.Helper()
	tn.prepareInstall(values)
	_, err := tn.helm.Install(tn.t.Context(), tn.namespace, release, chart, tn.values)
	require.NoError(tn.t, err)
	tn.awaitHealthy()
	return tn
}

// prepareInstall creates the credentials, and sets the values of the release.
func (tn *tenant) prepareInstall(values map[string]any) {
	t := tn.t
	t.Helper()
	t.Cleanup(tn.remove)
	if secret := tn.credentials(); secret != nil {
		require.NoError(t, tn.Create(t.Context(), &corev1.Secret{ObjectMeta: tn.meta(secret.Name), Data: secret.Data}))
	}
	maps.Copy(tn.values, values)
	if domain := setting("CLUSTER_DOMAIN", ""); domain != "" {
		tn.values["clusterDomain"] = domain
	}
	if !tn.hasKamaji() {
		tn.values["dataStore"] = map[string]any{"enabled": false}
	}
}

func (tn *tenant) hasKamaji() bool { return tn.serves(tn.t, "kamaji.clastix.io", "DataStore") }

// credentials returns the Secret that CREDENTIALS names, or nil if it is unset.
func (tn *tenant) credentials() *corev1.Secret {
	source := setting("CREDENTIALS", "")
	if source == "" {
		return nil
	}
	namespace, name, ok := strings.Cut(source, "/")
	require.True(tn.t, ok, "CREDENTIALS=%s: write NAMESPACE/NAME of a Secret", source)
	secret := &corev1.Secret{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), types.NamespacedName{Namespace: namespace, Name: name}, secret))
	return secret
}

// upgrade changes one value of the release.
func (tn *tenant) upgrade(name string, value any) {
	tn.t.Helper()
	tn.values[name] = value
	_, err := tn.helm.Upgrade(tn.t.Context(), tn.namespace, release, chart, tn.values)
	require.NoError(tn.t, err)
}

func (tn *tenant) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: tn.namespace, Name: name}
}

func (tn *tenant) key(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: tn.namespace, Name: name}
}

func (tn *tenant) patch(object client.Object, patch string) {
	tn.t.Helper()
	require.NoError(tn.t, tn.Patch(tn.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (tn *tenant) etcdCluster() *etcdv1alpha2.EtcdCluster {
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(tn.etcdName()), etcd))
	return etcd
}

func (tn *tenant) pods(ctx context.Context, labels client.MatchingLabels) ([]corev1.Pod, error) {
	pods := &corev1.PodList{}
	err := tn.List(ctx, pods, client.InNamespace(tn.namespace), labels)
	return pods.Items, err
}

// memberPods leaves out the Pods of snapshots, which carry the same labels.
func (tn *tenant) memberPods(ctx context.Context) ([]corev1.Pod, error) {
	pods, err := tn.pods(ctx, client.MatchingLabels{etcdv1alpha2.LabelCluster: tn.etcdName()})
	return slices.DeleteFunc(pods, func(p corev1.Pod) bool { return p.Spec.Containers[0].Name != "etcd" }), err
}

func (tn *tenant) members() []corev1.Pod {
	tn.t.Helper()
	pods, err := tn.memberPods(tn.t.Context())
	require.NoError(tn.t, err)
	return pods
}

func ready(pod corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func (tn *tenant) awaitHealthy() {
	tn.t.Helper()
	eventually(tn.t, "all members to be ready", tn.healthy)
}

// healthy returns an error unless the cluster has as many ready voters as its spec asks for.
func (tn *tenant) healthy(ctx context.Context) error {
	etcd := &etcdv1alpha2.EtcdCluster{}
	if err := tn.Get(ctx, tn.key(tn.etcdName()), etcd); err != nil {
		return err
	}
	pods, err := tn.memberPods(ctx)
	if err != nil {
		return err
	}
	voters := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !ready(p) || p.Labels[etcdv1alpha2.LabelRole] == "" })
	want := *etcd.Spec.Replicas
	return unless(len(voters) == int(want) && etcd.Status.ReadyMembers == want, "%d of %d voters are ready", len(voters), want)
}

// remove deletes the tenant's jobs, control planes, Backups with their objects, release and namespace.
func (tn *tenant) remove() {
	if (tn.t.Failed() || tn.reusable) && setting("KEEP", "") != "" {
		tn.t.Logf("keeping namespace %s", tn.namespace)
		return
	}
	tn.removeAll(&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.BackupJobList{})
	tn.removeAll(&backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.RestoreJobList{})
	tn.removeControlPlane()
	tn.removeBackups()
	if _, err := tn.helm.Get(tn.namespace, release); err == nil {
		tn.awaitUnusedDataStore()
		require.NoError(tn.t, tn.helm.Purge(tn.namespace, release))
	}
	tn.removeAll(&opsv1alpha1.EtcdOpsRequest{}, &opsv1alpha1.EtcdOpsRequestList{})
	tn.removeDataStore()
	eventually(tn.t, "the namespace to be deleted", func(ctx context.Context) error {
		err := tn.Delete(ctx, &corev1.Namespace{Name: tn.namespace})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
}

// removeBackups deletes the Backups with their objects, except for those that it is told to keep.
func (tn *tenant) removeBackups(keep ...string) {
	eventually(tn.t, "the Backups to be removed", func(ctx context.Context) error {
		left, err := tn.markBackupsForRemoval(ctx, keep...)
		if err != nil {
			return err
		}
		return unless(left == 0, "%d are left", left)
	})
}

// markBackupsForRemoval is removeBackups without the wait. It returns the number of marked Backups.
func (tn *tenant) markBackupsForRemoval(ctx context.Context, keep ...string) (int, error) {
	backups := &backupsv1alpha1.BackupList{}
	if err := tn.List(ctx, backups, client.InNamespace(tn.namespace)); err != nil {
		return 0, err
	}
	backups.Items = slices.DeleteFunc(backups.Items, func(b backupsv1alpha1.Backup) bool {
		return slices.Contains(keep, b.Name)
	})
	mark := client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, backupsv1alpha1.AnnotationRemove))
	for i := range backups.Items {
		if err := client.IgnoreNotFound(tn.Patch(ctx, &backups.Items[i], mark)); err != nil {
			return 0, err
		}
	}
	return len(backups.Items), nil
}

func (tn *tenant) removeAll(kind client.Object, list client.ObjectList) {
	eventually(tn.t, fmt.Sprintf("each %T to be deleted", kind), func(ctx context.Context) error {
		if err := tn.DeleteAllOf(ctx, kind, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		if err := tn.List(ctx, list, client.InNamespace(tn.namespace)); err != nil {
			return err
		}
		return unless(meta.LenList(list) == 0, "%d are left", meta.LenList(list))
	})
}
