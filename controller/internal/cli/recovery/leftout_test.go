package recovery

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

func releaseOf(kind, name, values string) *sealing.Object {
	return &sealing.Object{
		Name:   name,
		Labels: map[string]string{cozystack.LabelApplicationKind: kind, cozystack.LabelApplicationName: name},
		Spec:   []byte(`{"values":` + values + `}`),
	}
}

// withApplication adds the Kubernetes application "prod" to a document. spec is that of its control plane.
func withApplication(d sealing.Secrets, namespace, spec string) sealing.Secrets {
	d = withControlPlane(d, namespace, "kubernetes-prod", spec)
	added := &d.ControlPlanes[len(d.ControlPlanes)-1]
	added.Owner = "KamajiControlPlane"
	added.HelmRelease = releaseOf("Kubernetes", "prod", `{"version":"v1.34"}`)
	return d
}

func (f *fixture) addClass(name string) {
	f.t.Helper()
	f.apply(`{apiVersion: backups.cozystack.io/v1alpha1, kind: BackupClass, metadata: {name: ` + name + `},
		spec: {strategies: [{strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: s}}]}}`)
}

func TestThePackagesClassesNeedNoChoice(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"cozy-default", "cozy-etcd", "cozy-etcd-shared"} {
		f.addClass(name)
	}
	s := &session{Options: &options{}, client: f}

	chosen, err := s.classForMirror(t.Context())
	require.NoError(t, err)
	require.Equal(t, "cozy-etcd", chosen)

	f.addClass("custom")
	_, err = s.classForMirror(t.Context())
	require.ErrorContains(t, err, "--class")
}

func TestAChildWithoutItsNamespaceFailsTheRun(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, withControlPlane(none, "a-child", "kube", `{"dataStore":"a"}`))

	out := f.run(command.ExitFailed, options{Yes: true}, "")
	require.Contains(t, out.stderr.String(), "a-child/kube: it is left out")
}

func TestAPartialRecoveryRemindsOfThePlans(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, none)
	f.store("not-installed", "last", "l1", 1, none)

	out := f.run(command.ExitFailed, options{Yes: true}, "")
	require.Contains(t, out.stderr.String(), "no further backups are taken")
}

func TestAChildWithoutFullIsToldWhatItLacks(t *testing.T) {
	f := newFixture(t)
	f.installed("tenant-a")
	f.store("tenant-a", "with-child", "l1", 1, withControlPlane(none, "tenant-a-b-c", "kube", "{}"))
	f.store("tenant-a", "after-deletion", "l1", 2, none)
	out := &outcome{}
	s := f.session(options{Yes: true}, "", out)
	s.Inventory.Namespace = "tenant-a-b-c"

	require.Equal(t, command.ExitFailed, command.ExitCode(s.run(t.Context())))
	require.Contains(t, out.stderr.String(), "tenant-a-b-c/kube: it is left out, with its keys: create its Tenant")
	require.Empty(t, f.names(&backupsv1alpha1.RestoreJobList{}), "the ancestor's etcd is not replaced")
}

func TestARecordThatEndsEarlyIsPointedOut(t *testing.T) {
	f := newFixture(t)
	for namespace, hour := range map[string]int{"former": 0, "daily": 80, "newest": 100} {
		f.installed(namespace)
		f.store(namespace, "last", "l1", hour, none)
	}

	plan := f.run(0, options{DryRun: true}, "").stderr.String()
	require.Regexp(t, "idle.*deleted on purpose.*--exclude former", plan)
	require.Equal(t, 1, strings.Count(plan, "--exclude"))
}

func TestOnlyTheTenantsOwnSecretsAreAskedFor(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.store("a", "last", "l1", 1, withApplication(none, "a", `{"controlPlane":{"deployment":{"additionalVolumes":[
		{"secret":{"secretName":"kubernetes-prod-talos-ca"}},
		{"secret":{"secretName":"kubernetes-prod-talos-tls-cert"}},
		{"configMap":{"name":"audit"}},
		{"configMap":{"name":"extras","optional":true}},
		{"projected":{"sources":[{"secret":{"name":"encryption"}}]}}]}}}`))

	plan := f.run(0, options{DryRun: true}, "").stderr.String()
	require.NotContains(t, plan, "talos")
	require.Contains(t, plan, "mounts Secret encryption")
	require.Contains(t, plan, "mounts ConfigMap audit")
	require.NotContains(t, plan, "extras")
}

func TestAnApplicationThatCameTooEarlyIsNamed(t *testing.T) {
	f := newFixture(t)
	f.installed("a")
	f.apply(`{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: kubernetes-prod-ca}, data: {key: bmV3}}`)
	f.store("a", "last", "l1", 1, withApplication(none, "a", "{}"))

	plan := f.run(command.ExitFailed, options{DryRun: true}, "").stderr.String()
	require.Contains(t, plan, "delete its Kubernetes application prod")
}

func TestOnlyAnUnusedEtcdIsReplacedAtOnce(t *testing.T) {
	const controlPlane = `{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: a, name: early}, spec: {dataStore: a}}`
	cases := []struct {
		name         string
		neverWritten bool
		replicas     string
		objects      []string
		skipsSafety  bool
	}{
		{name: "never written, with one of three members", neverWritten: true, replicas: "3", skipsSafety: true},
		{name: "empty after deletions", replicas: "1"},
		{name: "a control plane may write", neverWritten: true, replicas: "1", objects: []string{controlPlane}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.installed("a")
			f.apply(c.objects...)
			f.store("a", "last", "l1", 1, none)
			cluster := &etcdv1alpha2.EtcdCluster{}
			require.NoError(t, f.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "etcd"}, cluster))
			scale := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":`+c.replicas+`}}`))
			require.NoError(t, f.Patch(t.Context(), cluster, scale))

			s := f.session(options{Yes: true}, "", &outcome{})
			s.Timeout = time.Millisecond // The first check must succeed.
			s.NeverWritten = func(context.Context, client.ObjectKey) bool { return c.neverWritten }
			require.NoError(t, s.run(t.Context()))

			jobs := &backupsv1alpha1.RestoreJobList{}
			require.NoError(t, f.List(t.Context(), jobs))
			jobOptions := string(jobs.Items[0].Spec.Options.Raw)
			require.Equal(t, c.skipsSafety, strings.Contains(jobOptions, `"safetySnapshot":false`))
			require.Equal(t, c.skipsSafety, strings.Contains(jobOptions, `"requireEmpty":true`))
		})
	}
}
