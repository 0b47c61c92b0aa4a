package live

import (
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/strvals"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// essentials returns the UIDs of the objects that an etcd and its control planes need, selected as the chart's notes select them.
func (f *fixture) essentials(t *testing.T, namespace string) []types.UID {
	t.Helper()
	var uids []types.UID
	selector := client.MatchingLabels{"cozystack.io/service": "etcd", "app.kubernetes.io/managed-by": "Helm"}
	for _, list := range []client.ObjectList{
		&etcdv1alpha2.EtcdClusterList{}, &cmapi.CertificateList{}, &cmapi.IssuerList{}, &corev1.ServiceList{},
	} {
		require.NoError(t, f.Client.List(t.Context(), list, client.InNamespace(namespace), selector))
		require.NoError(t, meta.EachListItem(list, func(o runtime.Object) error {
			object, err := meta.Accessor(o)
			if err == nil {
				uids = append(uids, object.GetUID())
			}
			return err
		}))
	}
	if store := (&kamajiv1alpha1.DataStore{}); !f.absent(t.Context(), "", store, namespace) {
		uids = append(uids, store.UID)
	}
	return uids
}

func (f *fixture) tryInstall(t *testing.T, namespace string, v values) error {
	t.Helper()
	_, err := f.helm.Install(t.Context(), namespace, "etcd", dir(), v)
	return err
}

// use makes a DataStore look as if a control plane used it.
func (f *fixture) use(t *testing.T, name string) *kamajiv1alpha1.DataStore {
	t.Helper()
	store := &kamajiv1alpha1.DataStore{Name: name}
	held := mergePatch{"metadata": values{"finalizers": []string{"kamaji.clastix.io/TenantControlPlane"}}}
	require.NoError(t, f.Client.Patch(t.Context(), store, held))
	store.Status.UsedBy = []string{name + "/one"}
	require.NoError(t, f.Client.Status().Update(t.Context(), store))
	return store
}

func uninstallKeepsTheEtcd(t *testing.T, f *fixture) {
	const ns = "kept"
	f.install(t, ns, ecdsa(nil))
	f.use(t, ns)
	before := f.essentials(t, ns)
	require.Len(t, before, 12)
	version := f.cluster(t, ns).ResourceVersion

	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	require.Equal(t, before, f.essentials(t, ns))

	f.install(t, ns, ecdsa(nil))
	require.Equal(t, before, f.essentials(t, ns))
	require.Equal(t, version, f.cluster(t, ns).ResourceVersion)
}

func helm3AdoptsOnlyWithTheLiveValues(t *testing.T, f *fixture) {
	const ns = "adopted"
	installed := func(more values) values {
		v := ecdsa(values{"podLabels": values{"team": "a"}, "allowDowntime": true})
		maps.Copy(v, more)
		return v
	}
	f.install(t, ns, installed(nil))
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))

	moreMemory := installed(values{"resources": values{"memory": "1Gi"}})
	for want, v := range map[string]values{
		`--set resources.memory=512Mi`:        moreMemory,
		`--set-json 'podLabels={"team":"a"}'`: installed(values{"podLabels": values{}}),
		`--set allowDowntime=true`:            installed(values{"allowDowntime": false}),
		`--set clusterDomain=cluster.local`:   installed(values{"clusterDomain": "cozy.local"}),
		// Unlike an upgrade, an install is not refused for too little memory.
		`--set size=4Gi`: installed(values{"size": "8Gi"}),
		// No value of the chart sets this field.
		`EtcdCluster etcd has spec.resources.requests.cpu "100m", these values give "200m"`: installed(values{
			"_cluster": values{"cpu-allocation-ratio": "5"},
		}),
	} {
		err := f.tryInstall(t, ns, v)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "delete", "the etcd may have data")
	}

	f.install(t, ns, installed(nil))
	require.NoError(t, f.upgrade(t, ns, moreMemory))
	require.Equal(t, "1Gi", f.cluster(t, ns).Spec.Resources.Limits.Memory().String())
}

func helm3NamesAllLostValuesAtOnce(t *testing.T, f *fixture) {
	const ns = "values-lost"
	f.install(t, ns, ecdsa(values{
		"version": "3.5.33", "replicas": 1, "size": "8Gi", "quotaBackendBytes": "4Gi", "storageClass": "-",
		"resources": values{"cpu": "2", "memory": "1Gi"}, "changes": "Off", "clusterDomain": "cozy.local",
		"podAnnotations": values{"note": "it's $HOME, a=b"}, "imagePullSecrets": []any{values{"name": "registry"}},
		"affinity": values{"podAntiAffinity": values{}}, "defragment": values{"schedule": "0 * * * *", "full": 70},
		"dataStore": values{"name": "values-lost.store", "isolate": false},
	}))
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))

	err := f.tryInstall(t, ns, nil)

	require.Error(t, err)
	advice, flags, _ := strings.Cut(err.Error(), "Add:\n")
	require.NotContains(t, advice, "these values give", "each difference has a flag")
	require.NotContains(t, advice, "recreate")
	words, err := exec.Command("sh", "-c", `printf '%s\n' `+flags).Output()
	require.NoError(t, err, flags)
	repeated := values{}
	for flag := range slices.Chunk(strings.Split(strings.TrimSpace(string(words)), "\n"), 2) {
		parse := map[string]func(string, map[string]any) error{"--set": strvals.ParseInto, "--set-json": strvals.ParseJSON}
		require.NoError(t, parse[flag[0]](flag[1], repeated))
	}
	f.install(t, ns, repeated)
}

// helm install --atomic uninstalls a failed install, and so keeps an EtcdCluster that never started.
func correctsAFailedFirstInstall(t *testing.T, f *fixture) {
	const ns = "never-started"
	f.install(t, ns, ecdsa(values{"storageClass": "missing"}))
	observed := mergePatch{"status": values{"observed": values{"replicas": 3, "version": "3.6.18", "storage": values{"size": "4Gi"}}}}
	require.NoError(t, f.Client.Status().Patch(t.Context(), f.cluster(t, ns), observed))

	const command = "kubectl -n never-started delete etcdcluster etcd"
	require.ErrorContains(t, f.upgrade(t, ns, ecdsa(values{"storageClass": "fast"})), command)
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	require.ErrorContains(t, f.tryInstall(t, ns, ecdsa(nil)), command)
	require.ErrorContains(t, f.tryInstall(t, ns, ecdsa(values{"storageClass": "missing", "replicas": 1})), command)

	require.NoError(t, f.Client.Delete(t.Context(), f.cluster(t, ns)))
	f.install(t, ns, ecdsa(nil))
}

func fluxAppliesNewValuesToAKeptEtcd(t *testing.T, f *fixture) {
	const ns = "kept-for-flux"
	f.install(t, ns, ecdsa(values{"replicas": 1}))
	before := f.essentials(t, ns)
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))

	f.installWithFlux(t, ns)
	require.Eventually(t, func() bool { return *f.cluster(t, ns).Spec.Replicas == 3 }, time.Minute, 50*time.Millisecond)
	require.Equal(t, before, f.essentials(t, ns))
}

func leavesNoRenamedDataStoreBehind(t *testing.T, f *fixture) {
	const ns = "renamed"
	const command = "kubectl delete datastore renamed"
	renamed := ecdsa(values{"dataStore": values{"name": "renamed.new"}})
	f.install(t, ns, ecdsa(nil))
	require.ErrorContains(t, f.upgrade(t, ns, renamed), command)
	require.ErrorContains(t, f.upgrade(t, ns, ecdsa(values{"dataStore": values{"enabled": false}})), command)
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	require.ErrorContains(t, f.tryInstall(t, ns, renamed), "--set dataStore.name=renamed")

	f.install(t, ns, ecdsa(nil))
	require.NoError(t, f.Client.Delete(t.Context(), &kamajiv1alpha1.DataStore{Name: ns}))
	require.NoError(t, f.upgrade(t, ns, renamed))
}

func installsNoEmptyEtcdForControlPlanes(t *testing.T, f *fixture) {
	for ns, keep := range map[string]bool{"used-kept": true, "used-terminating": false} {
		v := ecdsa(values{"keepOnUninstall": keep})
		f.install(t, ns, v)
		store := f.use(t, ns)
		require.NoError(t, f.Client.Delete(t.Context(), f.cluster(t, ns)))
		require.NoError(t, f.upgrade(t, ns, v), "an upgrade is never refused")
		require.NoError(t, f.Client.Delete(t.Context(), f.cluster(t, ns)))
		require.NoError(t, f.helm.Uninstall(ns, "etcd"))

		err := f.tryInstall(t, ns, v)
		require.ErrorContains(t, err, "kubectl -n "+ns+" scale tenantcontrolplane/one deployment/one --replicas=0")
		require.ErrorContains(t, err, "datastore "+ns+" cozy-etcd.io/allow-empty-etcd=true")
		require.True(t, f.absent(t.Context(), ns, &etcdv1alpha2.EtcdCluster{}, "etcd"))

		permit := mergePatch{"metadata": values{"annotations": values{kamajiv1alpha1.AnnotationAllowEmptyEtcd: "true"}}}
		require.NoError(t, f.Client.Patch(t.Context(), store, permit))
		f.install(t, ns, v)
		release, err := f.helm.Get(ns, "etcd")
		require.NoError(t, err)
		require.Contains(t, release.Info.Notes, "cozy-etcd.io/allow-empty-etcd-")
	}
}

// The EtcdCluster has the keep policy from the start, which must not count as a finished handover.
func entersGitOpsModeInTwoUpgrades(t *testing.T, f *fixture) {
	const ns = "handover"
	gitOps := ecdsa(values{"gitops": values{"enabled": true}})
	f.install(t, ns, ecdsa(nil))
	before := f.essentials(t, ns)
	require.NoError(t, f.upgrade(t, ns, gitOps))
	require.True(t, f.releaseContains(t, ns, "EtcdCluster"))

	byTheController := values{"argocd.argoproj.io/compare-options": "IgnoreExtraneous"}
	require.NoError(t, f.Client.Patch(t.Context(), f.cluster(t, ns), mergePatch{"metadata": values{"annotations": byTheController}}))
	require.NoError(t, f.upgrade(t, ns, gitOps))
	require.False(t, f.releaseContains(t, ns, "EtcdCluster"))

	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	f.install(t, ns, gitOps)
	require.False(t, f.releaseContains(t, ns, "EtcdCluster"))
	require.Equal(t, before, f.essentials(t, ns))
}
