package recovery

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// lostUnderAControlPlane returns a cluster in which only the DataStore and one control plane of the etcd "a" are left.
// Like the chart, its Flux installs the etcd only if the DataStore permits that.
func lostUnderAControlPlane(t *testing.T, replicas string) *fixture {
	f := newFixture(t)
	f.apply(
		`{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmChart, metadata: {namespace: flux, name: etcd}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: a},
		spec: {driver: etcd, endpoints: ["etcd.a.svc:2379"]}, status: {usedBy: [child/kube]}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: child, name: kube},
		spec: {dataStore: a, controlPlane: {deployment: {replicas: `+replicas+`}}}, status: {storage: {dataStoreName: a}}}`)
	f.store("a", "last", "l1", 1, sealing.Secrets{
		Release: &sealing.Release{},
		HelmRelease: &sealing.Object{
			Namespace: "a", Name: "etcd", Spec: []byte(`{"chartRef":{"kind":"HelmChart","name":"etcd","namespace":"flux"}}`),
		},
	})

	install := func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
		if o.GetObjectKind().GroupVersionKind().Kind == "HelmRelease" {
			require.True(t, f.permitsEmptyEtcd(), "the chart would refuse the install")
			f.apply(`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {namespace: a, name: etcd},
				spec: {replicas: 1}, status: {clusterID: "1f", readyMembers: 1}}`)
		}
		return c.Create(ctx, o, options...)
	}
	f.WithWatch = interceptor.NewClient(f.WithWatch, interceptor.Funcs{Create: install})
	return f
}

func (f *fixture) permitsEmptyEtcd() bool {
	store := &kamajiv1alpha1.DataStore{}
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKey{Name: "a"}, store))
	return store.Annotations[kamajiv1alpha1.AnnotationAllowEmptyEtcd] == "true"
}

func TestAnEmptyEtcdIsPermittedOnlyDuringTheRecovery(t *testing.T) {
	f := lostUnderAControlPlane(t, "0")
	f.run(0, options{Yes: true}, "")
	require.False(t, f.permitsEmptyEtcd())
}

func TestNoEmptyEtcdIsInstalledForRunningAPIServers(t *testing.T) {
	f := lostUnderAControlPlane(t, "2")
	out := f.run(command.ExitFailed, options{Yes: true}, "")
	require.Contains(t, out.stderr.String(), "kubectl -n child scale tenantcontrolplane/kube deployment/kube --replicas=0")
	require.False(t, f.permitsEmptyEtcd())
}

// Kamaji does not scale the Deployment while the etcd is missing.
func TestNoEmptyEtcdIsInstalledWhileOnlyTheControlPlaneIsScaledToZero(t *testing.T) {
	f := lostUnderAControlPlane(t, "0")
	f.apply(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: child, name: kube}, spec: {replicas: 2}}`)
	out := f.run(command.ExitFailed, options{Yes: true}, "")
	require.Contains(t, out.stderr.String(), "kubectl -n child scale tenantcontrolplane/kube deployment/kube --replicas=0")
	require.False(t, f.permitsEmptyEtcd())
}
