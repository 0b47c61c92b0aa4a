// Package live installs charts/etcd with Helm on a real API server with cert-manager's controllers. No operator runs, so the tests cover
// only Helm, the CRDs' validation rules and cert-manager.
package live

import (
	"context"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/cozystack"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// fixture is the environment and Helm client that all tests share. Each test uses its own namespace.
type fixture struct {
	*env.Env
	helm *helm.Client
}

func TestChartOnARealAPIServer(t *testing.T) {
	servers.Need(t)
	e, err := env.Start(t.Context(), env.Options{
		Name: "chart", CRDDirs: cozystack.CRDDirs(chart.Root()), NoOperator: true, NoFlux: true, NoKamaji: true, NoS3: true,
	})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	h, err := helm.New(e.Config)
	require.NoError(t, err)
	f := &fixture{e, h}
	for name, test := range map[string]func(*testing.T, *fixture){
		"certificates":          issuesUsableCertificates,
		"immutable fields":      refusesImmutableChanges,
		"failed rollback":       followsTheREADMEAfterAFailedRollback,
		"leaving GitOps mode":   leavesGitOpsModeOnlyWithThePolicyKeep,
		"deleted Etcd":          refusesUpgradesWhileTheEtcdIsBeingDeleted,
		"member policy":         protectsMembersWithoutTheController,
		"replaced first member": keepsTheOldestMemberIfTheFirstWasReplaced,
		"failed adoption":       keepsAnEtcdWhoseAdoptionHasFailed,
		"kept member policy":    keepsTheMemberPolicyUntilItIsSwitchedOff,
		"left member policy":    adoptsAMemberPolicyThatArgoCDHasLeft,
		"running versions":      checksRunningVersions,
		"restored cluster":      upgradesARestoredCluster,
		"foreign DataStore":     refusesAnotherTenantsDataStore,
		"narrow Role":           needsOnlyARoleForItsOwnKinds,
		"terminating DataStore": refusesTerminatingObjects,
		"deleted DataStore":     upgradesWhileADeletedDataStoreIsInUse,
		"precreated Secrets":    fillsPrecreatedSecrets,
		"DataStore is ready":    dataStoreIsReadyWithDefaultValues,
		"leftover Secrets":      reinstallsOverLeftovers,
		"uninstall leaves":      uninstallLeavesOnlySecrets,
		"uninstall keeps":       uninstallKeepsTheEtcd,
		"adoption by Helm 3":    helm3AdoptsOnlyWithTheLiveValues,
		"lost values":           helm3NamesAllLostValuesAtOnce,
		"adoption by Flux":      fluxAppliesNewValuesToAKeptEtcd,
		"adopted on Cozystack":  keepsAnAdoptedEtcdOnCozystack,
		"keep and delete":       refusesToKeepAndDeleteOnlyWhenNewlySet,
		"failed first install":  correctsAFailedFirstInstall,
		"renamed DataStore":     leavesNoRenamedDataStoreBehind,
		"empty etcd":            installsNoEmptyEtcdForControlPlanes,
		"entering GitOps mode":  entersGitOpsModeInTwoUpgrades,
		"quick start":           keepsTheTenantOfAQuickStart,
		"quick start in use":    keepsTheDataOfAQuickStart,
		"etcd arguments":        deniesNewEtcdArguments,
		"fence":                 fencesAfterEachInstall,
		"Cozystack's tenant":    changesTheChartOfATenant,
		"reserved values":       refusesOnlyNewReservedValues,
		"platform upgrades":     keepsOurChartThroughPlatformUpgrades,
		"rebuild":               keepsARecreatedApplicationStopped,
		"own etcd":              keepsTheRaisedSettingsOfAnOwnEtcd,
	} {
		t.Run(name, func(t *testing.T) { test(t, f) })
	}
}

type values = map[string]any

// ecdsa adds values for ECDSA keys, which are fast to generate. The slow default keys are tested only once.
func ecdsa(more values) values {
	v := values{"certificates": values{"privateKey": values{"algorithm": "ECDSA", "size": 256}}}
	maps.Copy(v, more)
	return v
}

func dir() string { return filepath.Join(chart.Root(), "charts", "etcd") }

func (f *fixture) install(t *testing.T, namespace string, v values) {
	t.Helper()
	require.NoError(t, f.Namespace(t.Context(), namespace))
	_, err := f.helm.Install(t.Context(), namespace, "etcd", dir(), v)
	require.NoError(t, err)
}

func (f *fixture) upgrade(t *testing.T, namespace string, v values) error {
	t.Helper()
	_, err := f.helm.Upgrade(t.Context(), namespace, "etcd", dir(), v)
	return err
}

func (f *fixture) cluster(t *testing.T, namespace string) *etcdv1alpha2.EtcdCluster {
	t.Helper()
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "etcd"}, cluster))
	return cluster
}

var allSecrets = []string{"etcd-ca-tls", "etcd-peer-ca-tls", "etcd-server-tls", "etcd-peer-tls", "etcd-client-tls"}

// secrets waits until all five Secrets hold a certificate, its key and its CA.
func (f *fixture) secrets(t *testing.T, namespace string) map[string]map[string][]byte {
	t.Helper()
	got := map[string]map[string][]byte{}
	require.Eventually(t, func() bool {
		for _, name := range allSecrets {
			secret := &corev1.Secret{}
			if f.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, secret) != nil {
				return false
			}
			for _, key := range []string{"tls.crt", "tls.key", "ca.crt"} {
				if len(secret.Data[key]) == 0 {
					return false
				}
			}
			got[name] = secret.Data
		}
		return true
	}, 10*time.Minute, 100*time.Millisecond, "default-size keys usually take seconds, but sometimes a minute")
	return got
}

// uninstall removes the release and returns the remaining Secrets. They are read afterwards, because on a busy machine cert-manager may
// issue a certificate twice before its cache shows the first.
func (f *fixture) uninstall(t *testing.T, namespace string) map[string]map[string][]byte {
	t.Helper()
	require.NoError(t, f.helm.Purge(namespace, "etcd"))
	return f.secrets(t, namespace)
}

func refusesImmutableChanges(t *testing.T, f *fixture) {
	const ns = "immutable"
	f.install(t, ns, ecdsa(values{"storageClass": "fast", "size": "4Gi"}))
	before := f.cluster(t, ns)
	member := &etcdv1alpha2.EtcdMember{Namespace: ns, Name: "etcd-x7k2p"}
	member.Spec.ClusterName = "etcd"
	member.Spec.ClusterToken = "t"
	member.Spec.InitialCluster = "i"
	member.Spec.Version = before.Spec.Version
	require.NoError(t, f.Client.Create(t.Context(), member))
	for _, c := range []struct {
		change values
		want   string
	}{
		{values{"storageClass": "slow"}, "spec.storage.storageClassName"},
		{values{"storageClass": ""}, "spec.storage.storageClassName"},
		{values{"storageClass": "-"}, "spec.storage.storageClassName"},
		{values{"storageClass": "fast", "size": "4G"}, "spec.storage.size"},
	} {
		v := ecdsa(values{"replicas": 5})
		maps.Copy(v, c.change)
		err := f.upgrade(t, ns, v)
		require.ErrorContains(t, err, c.want, c.change)
		require.ErrorContains(t, err, "backup + restore", c.change)
	}
	require.ErrorContains(t, f.upgrade(t, ns, values{"storageClass": "fast"}), "certificates.privateKey")
	require.ErrorContains(t, f.upgrade(t, ns, ecdsa(values{"storageClass": "fast", "version": "3.5.26"})),
		"version: members run 3.6.18, these values give 3.5.26")
	grown := ecdsa(values{"storageClass": "fast", "size": "8Gi", "replicas": 5, "version": "3.6.19"})
	require.ErrorContains(t, f.upgrade(t, ns, grown), "add --set resources.memory=872Mi")
	require.Equal(t, before.ResourceVersion, f.cluster(t, ns).ResourceVersion, "nothing was applied")
	release, err := f.helm.Get(ns, "etcd")
	require.NoError(t, err)
	require.Equal(t, 1, release.Version, "no failed revision is left")

	grown["resources"] = values{"memory": "872Mi"}
	require.NoError(t, f.upgrade(t, ns, grown))
	require.EqualValues(t, 5, *f.cluster(t, ns).Spec.Replicas)
}

// A restored EtcdCluster has spec.bootstrap, which the chart never sets.
func upgradesARestoredCluster(t *testing.T, f *fixture) {
	const ns = "restored"
	f.install(t, ns, ecdsa(nil))
	old := f.cluster(t, ns)
	require.NoError(t, f.Client.Delete(t.Context(), old))
	restored := &etcdv1alpha2.EtcdCluster{
		Namespace: ns, Name: "etcd", Labels: old.Labels, Annotations: old.Annotations,
		Spec: *old.Spec.DeepCopy(),
	}
	restored.Spec.Bootstrap = &etcdv1alpha2.BootstrapSpec{Restore: &etcdv1alpha2.RestoreSpec{}}
	s3 := &etcdv1alpha2.S3Location{Endpoint: "https://s3.example.org", Bucket: "b", Key: "k.db"}
	s3.CredentialsSecretRef.Name = "creds"
	restored.Spec.Bootstrap.Restore.Source.S3 = s3
	require.NoError(t, f.Client.Create(t.Context(), restored))
	require.NoError(t, f.upgrade(t, ns, ecdsa(values{"replicas": 5})))
	after := f.cluster(t, ns)
	require.Equal(t, restored.UID, after.UID)
	require.EqualValues(t, 5, *after.Spec.Replicas)
	require.Equal(t, restored.Spec.Bootstrap, after.Spec.Bootstrap)
}

// The DataStore is cluster-scoped, so its name can conflict with another tenant's.
func refusesAnotherTenantsDataStore(t *testing.T, f *fixture) {
	const ns, other = "store-a", "store-b"
	f.install(t, ns, ecdsa(nil))
	require.NoError(t, f.Namespace(t.Context(), other))
	_, err := f.helm.Install(t.Context(), other, "etcd", dir(), ecdsa(values{"dataStore": values{"name": ns}}))
	require.ErrorContains(t, err, `DataStore "store-a" belongs to the release store-a/etcd`)
	err = f.Client.Get(t.Context(), client.ObjectKey{Namespace: other, Name: "etcd"}, &etcdv1alpha2.EtcdCluster{})
	require.True(t, apierrors.IsNotFound(err))
	f.install(t, other, ecdsa(nil))
}

// An install would patch a terminating object, such as a DataStore that no TenantControlPlane uses, and lose it a moment later.
func refusesTerminatingObjects(t *testing.T, f *fixture) {
	const ns = "held"
	f.install(t, ns, ecdsa(nil))
	store := &kamajiv1alpha1.DataStore{}
	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Name: ns}, store))
	store.Finalizers = append(store.Finalizers, "kamaji.clastix.io/TenantControlPlane")
	require.NoError(t, f.Client.Update(t.Context(), store))
	cluster := f.cluster(t, ns)
	cluster.Finalizers = append(cluster.Finalizers, "example.org/hold")
	require.NoError(t, f.Client.Update(t.Context(), cluster))
	require.NoError(t, f.helm.Purge(ns, "etcd"))
	_, err := f.helm.Install(t.Context(), ns, "etcd", dir(), ecdsa(nil))
	require.ErrorContains(t, err, `EtcdCluster "etcd" is being deleted`)
	require.ErrorContains(t, err, "example.org/hold")

	cluster = f.cluster(t, ns)
	cluster.Finalizers = nil
	require.NoError(t, f.Client.Update(t.Context(), cluster))
	_, err = f.helm.Install(t.Context(), ns, "etcd", dir(), ecdsa(nil))
	require.ErrorContains(t, err, `DataStore "held" is being deleted`)
	require.ErrorContains(t, err, "TenantControlPlane")
	require.ErrorContains(t, err, "kubectl patch datastore held", "older Kamaji versions do not finalize an unused DataStore")

	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Name: ns}, store))
	store.Finalizers = nil
	require.NoError(t, f.Client.Update(t.Context(), store))
	f.install(t, ns, ecdsa(nil))
}

// A refused uninstall has deleted the DataStore, and no rollback can undo that.
func upgradesWhileADeletedDataStoreIsInUse(t *testing.T, f *fixture) {
	const ns = "still-used"
	ctx := t.Context()
	f.install(t, ns, ecdsa(nil))
	store := f.use(t, ns)
	require.NoError(t, f.Client.Delete(ctx, store))

	moreMemory := ecdsa(values{"resources": values{"memory": "1Gi"}})
	require.NoError(t, f.upgrade(t, ns, moreMemory))
	require.Equal(t, "1Gi", f.cluster(t, ns).Spec.Resources.Limits.Memory().String())
	require.False(t, f.releaseContains(t, ns, "DataStore"), "Helm 4 and Flux would wait for it")

	require.NoError(t, f.Client.Patch(ctx, store, mergePatch{"metadata": values{"finalizers": nil}}))
	require.True(t, f.absent(ctx, "", store, ns))
	require.NoError(t, f.upgrade(t, ns, moreMemory))
	require.False(t, f.absent(ctx, "", store, ns), "the next upgrade recreates it")
}

// The Secrets exist before the DataStore and cert-manager fills them. Neither an upgrade nor a reinstall overwrites them.
func fillsPrecreatedSecrets(t *testing.T, f *fixture) {
	const ns = "precreated"
	v := ecdsa(values{"dataStore": values{"precreateSecrets": true}})
	f.install(t, ns, v)
	store := &kamajiv1alpha1.DataStore{}
	ca := &corev1.Secret{}
	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Name: ns}, store))
	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "etcd-ca-tls"}, ca))
	require.False(t, store.CreationTimestamp.Before(&ca.CreationTimestamp))
	filled := f.secrets(t, ns)
	require.NoError(t, f.upgrade(t, ns, ecdsa(values{"replicas": 5, "dataStore": values{"precreateSecrets": true}})))
	require.NoError(t, f.upgrade(t, ns, ecdsa(nil)))
	left := f.uninstall(t, ns)
	require.Equal(t, filled["etcd-ca-tls"]["tls.key"], left["etcd-ca-tls"]["tls.key"], "an upgrade over the filled Secrets")
	f.install(t, ns, v)
	require.Equal(t, left, f.secrets(t, ns), "a second install over the Secrets of the first")
}

// Covers all Secrets left, none left, and a mixture that cert-manager would not repair.
func reinstallsOverLeftovers(t *testing.T, f *fixture) {
	const ns = "again"
	f.install(t, ns, ecdsa(nil))
	f.secrets(t, ns)
	first := f.uninstall(t, ns)
	f.install(t, ns, ecdsa(nil))
	require.Equal(t, first, f.secrets(t, ns))

	require.NoError(t, f.helm.Purge(ns, "etcd"))
	_, err := f.helm.Install(t.Context(), ns, "etcd", dir(), nil)
	require.ErrorContains(t, err, "Secret etcd-ca-tls of an earlier install has the key type ECDSA 256, these values give RSA 4096")
	f.deleteSecrets(t, ns, "etcd-ca-tls")
	_, err = f.helm.Install(t.Context(), ns, "etcd", dir(), ecdsa(nil))
	require.ErrorContains(t, err, "Secret etcd-server-tls is left from an earlier install")

	f.deleteSecrets(t, ns, allSecrets...)
	f.install(t, ns, ecdsa(nil))
	second := f.secrets(t, ns)
	require.NotEqual(t, first["etcd-ca-tls"]["tls.crt"], second["etcd-ca-tls"]["tls.crt"])
	for leaf, ca := range map[string]string{
		"etcd-server-tls": "etcd-ca-tls", "etcd-client-tls": "etcd-ca-tls", "etcd-peer-tls": "etcd-peer-ca-tls",
	} {
		verify(t, second[leaf], second[ca])
	}
}

func (f *fixture) deleteSecrets(t *testing.T, namespace string, names ...string) {
	t.Helper()
	for _, name := range names {
		err := f.Client.Delete(t.Context(), &corev1.Secret{Namespace: namespace, Name: name})
		require.NoError(t, client.IgnoreNotFound(err))
	}
}

// Only the certificate Secrets, which cert-manager does not delete, remain after an uninstall without keepOnUninstall.
func uninstallLeavesOnlySecrets(t *testing.T, f *fixture) {
	const ns = "gone"
	f.install(t, ns, ecdsa(nil))
	f.secrets(t, ns)
	require.NoError(t, f.upgrade(t, ns, ecdsa(values{"keepOnUninstall": false})))
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	require.Eventually(t, func() bool { return len(f.essentials(t, ns)) == 0 }, time.Minute, 50*time.Millisecond)
	f.secrets(t, ns)
}

// Disabling the tenant chart in an upgrade would delete its data, so the EtcdCluster must be deleted explicitly first.
func keepsTheTenantOfAQuickStart(t *testing.T, f *fixture) {
	const ns = "quick"
	v := values{"install": values{"controller": false}, "etcd": ecdsa(nil)}
	require.NoError(t, f.Namespace(t.Context(), ns))
	_, err := f.helm.Install(t.Context(), ns, "etcd", chart.Root(), v)
	require.NoError(t, err)
	v["install"] = values{"controller": false, "etcd": false}
	_, err = f.helm.Upgrade(t.Context(), ns, "etcd", chart.Root(), v)
	require.ErrorContains(t, err, "first upgrade with etcd.keepOnUninstall=false")
	require.NoError(t, f.Client.Delete(t.Context(), f.cluster(t, ns)))
	_, err = f.helm.Upgrade(t.Context(), ns, "etcd", chart.Root(), v)
	require.ErrorContains(t, err, "first upgrade with etcd.keepOnUninstall=false", "the other objects would stay")

	_, err = f.helm.Upgrade(t.Context(), ns, "etcd", chart.Root(), values{
		"install": values{"controller": false}, "etcd": ecdsa(values{"keepOnUninstall": false}),
	})
	require.NoError(t, err)
	require.NoError(t, client.IgnoreNotFound(f.Client.Delete(t.Context(), f.cluster(t, ns))))
	_, err = f.helm.Upgrade(t.Context(), ns, "etcd", chart.Root(), v)
	require.NoError(t, err)
	require.Empty(t, f.essentials(t, ns))
}

// Helm does not report why an uninstall was refused, and Flux retries automatically, so the policy must survive the first attempt.
func keepsTheDataOfAQuickStart(t *testing.T, f *fixture) {
	const ns = "quick-used"
	ctx := t.Context()
	require.NoError(t, f.Namespace(ctx, ns))
	_, err := f.helm.Install(ctx, ns, "etcd", chart.Root(), values{
		"etcd": ecdsa(values{"keepOnUninstall": false}), "etcd-controller": values{"crds": values{"install": false, "ops": false}},
	})
	require.NoError(t, err)
	cluster := f.cluster(t, ns)
	store := &kamajiv1alpha1.DataStore{}
	cluster.Status.ClusterID = "f10036cba32b2f2a"
	require.NoError(t, f.Client.Status().Update(ctx, cluster))
	require.NoError(t, f.Client.Get(ctx, client.ObjectKey{Name: ns}, store))
	store.Finalizers = append(store.Finalizers, "kamaji.clastix.io/TenantControlPlane")
	require.NoError(t, f.Client.Update(ctx, store))
	store.Status.UsedBy = []string{ns + "/one"}
	require.NoError(t, f.Client.Status().Update(ctx, store))
	refused := func() bool { return apierrors.IsForbidden(f.Client.Delete(ctx, cluster, client.DryRunAll)) }
	require.Eventually(t, refused, time.Minute, 100*time.Millisecond, "the API server loads the new policy")
	for range 2 {
		require.ErrorContains(t, f.helm.Uninstall(ns, "etcd"), "failed to delete release")
		require.Nil(t, f.cluster(t, ns).DeletionTimestamp)
		// The API server enforces a deleted policy for a short time, so check the objects themselves.
		require.False(t, f.absent(ctx, "", &admissionregistrationv1.ValidatingAdmissionPolicy{}, "etcd-in-use.cozy-etcd.io"))
		require.False(t, f.absent(ctx, "", &admissionregistrationv1.ValidatingAdmissionPolicyBinding{}, "etcd-in-use.cozy-etcd.io"))
	}

	require.NoError(t, f.Client.Get(ctx, client.ObjectKey{Name: ns}, store))
	store.Finalizers = nil
	require.NoError(t, f.Client.Update(ctx, store))
	require.Eventually(t, func() bool { return !refused() }, time.Minute, 100*time.Millisecond)
	require.NoError(t, f.helm.Uninstall(ns, "etcd"))
	require.True(t, f.absent(ctx, ns, cluster, "etcd"))
}

func (f *fixture) absent(ctx context.Context, namespace string, object client.Object, name string) bool {
	return apierrors.IsNotFound(f.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, object))
}

func (f *fixture) releaseContains(t *testing.T, namespace, kind string) bool {
	t.Helper()
	release, err := f.helm.Get(namespace, "etcd")
	require.NoError(t, err)
	return strings.Contains(release.Manifest, "\nkind: "+kind+"\n")
}
