package main

import (
	"errors"
	"flag"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

// A platform may install its CRDs in any order.
func TestMissingRequiredKindFailsReadiness(t *testing.T) {
	mapper := meta.NewDefaultRESTMapper(nil)
	err := kindsServed(mapper)(nil)
	require.ErrorContains(t, err, "EtcdSnapshot of etcd-operator.cozystack.io/v1alpha2")
	require.ErrorContains(t, err, "Plan of backups.cozystack.io/v1alpha1")
	for _, kind := range requiredKinds() {
		mapper.Add(kind, meta.RESTScopeNamespace)
	}
	require.NoError(t, kindsServed(mapper)(nil))
	require.Len(t, missingKinds(mapper, optionalKinds), 9)
	require.NoError(t, (&kindWatcher{mapper: mapper}).Start(t.Context()), "nothing is waited for")
}

// The process exits so that the next one watches the kind. Until it is installed, the API server is not polled.
func TestProcessExitsWhenAnOptionalKindIsInstalled(t *testing.T) {
	controlPlane := &shared.ControlPlane{Name: "kinds"}
	t.Cleanup(controlPlane.Stop)
	e := controlPlane.Env(t)
	http, err := rest.HTTPClientFor(e.Config)
	require.NoError(t, err)
	mapper, err := apiutil.NewDynamicRESTMapper(e.Config, http)
	require.NoError(t, err)
	apis, err := cache.New(e.Config, cache.Options{})
	require.NoError(t, err)
	go func() { _ = apis.Start(t.Context()) }()
	counted := &countingMapper{RESTMapper: mapper}
	a := &kindWatcher{mapper: counted, waiting: missingKinds(mapper, optionalKinds), apis: apis, every: 100 * time.Millisecond}
	require.Len(t, a.waiting, 1, "the environment has Flux's kinds, and not Cozystack's applications")
	ended := make(chan error, 1)
	go func() { ended <- a.Start(t.Context()) }()
	select {
	case err := <-ended:
		t.Fatalf("it ends before a kind has come: %v", err)
	case <-time.After(time.Second):
	}
	require.Zero(t, counted.asked.Load())

	kind := a.waiting[0]
	anything := &apiextensionsv1.JSONSchemaProps{Type: "object"}
	crd := &apiextensionsv1.CustomResourceDefinition{Name: "etcds." + kind.Group,
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: kind.Group, Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "etcds", Kind: kind.Kind},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: kind.Version, Served: true, Storage: true, Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: anything},
			}},
		}}
	require.NoError(t, e.Client.Create(t.Context(), crd))
	select {
	case err := <-ended:
		require.ErrorContains(t, err, kind.Group)
	case <-time.After(time.Minute):
		t.Fatal("the new kind is not noticed")
	}
	require.Greater(t, counted.asked.Load(), int64(unanswered), "an outage is no new kind")
	startsBeforeItsCRDs(t, e)
}

// startsBeforeItsCRDs starts a manager without the BackupJob and EtcdSnapshot CRDs. The caches select these kinds by label, which needs
// their REST mappings when the cache is created.
func startsBeforeItsCRDs(t *testing.T, e *shared.Env) {
	t.Helper()
	later := []*apiextensionsv1.CustomResourceDefinition{}
	for _, name := range []string{"backupjobs.backups.cozystack.io", "etcdsnapshots.etcd-operator.cozystack.io"} {
		crd := &apiextensionsv1.CustomResourceDefinition{}
		require.NoError(t, e.Client.Get(t.Context(), client.ObjectKey{Name: name}, crd))
		require.NoError(t, e.Client.Delete(t.Context(), crd))
		later = append(later, &apiextensionsv1.CustomResourceDefinition{Name: name, Spec: crd.Spec})
	}
	http, err := rest.HTTPClientFor(e.Config)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		mapper, err := apiutil.NewDynamicRESTMapper(e.Config, http)
		return err == nil && len(missingKinds(mapper, requiredKinds())) == len(later)
	}, time.Minute, 100*time.Millisecond)

	var o options
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	o.register(fs)
	require.NoError(t, fs.Parse([]string{
		"--namespace=default", "--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=127.0.0.1:0",
		"--scratch-dir=" + t.TempDir(),
	}))
	mgr, err := newManager(e.Config, o)
	require.NoError(t, err)
	require.Len(t, missingKinds(mgr.GetRESTMapper(), requiredKinds()), len(later), "the readiness check reports them")
	go func() { _ = mgr.GetCache().Start(t.Context()) }()
	for _, crd := range later {
		require.NoError(t, e.Client.Create(t.Context(), crd))
	}
	for _, kind := range []client.Object{&backupsv1alpha1.BackupJob{}, &etcdv1alpha2.EtcdSnapshot{}} {
		require.Eventually(t, func() bool {
			informer, err := mgr.GetCache().GetInformer(t.Context(), kind)
			return err == nil && informer.HasSynced()
		}, time.Minute, 100*time.Millisecond)
	}
}

// countingMapper counts lookups, because each one for a missing kind costs an API call. The first ones fail.
type countingMapper struct {
	meta.RESTMapper
	asked atomic.Int64
}

const unanswered = 3

func (m *countingMapper) RESTMapping(kind schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	if m.asked.Add(1) <= unanswered {
		return nil, errors.New("connection refused")
	}
	return m.RESTMapper.RESTMapping(kind, versions...)
}

func TestFlagsAreValidated(t *testing.T) {
	good := func() options {
		return options{
			namespace: "x", builtInDriver: "y", backupDeadline: time.Hour, queueLimit: time.Hour, concurrency: 1, maxSnapshots: 1, maxChanging: 1,
			workers: workerOptions{maxJobs: 1, maxMemory: 512 << 20},
		}
	}
	o := good()
	require.NoError(t, o.validate())
	for flag, edit := range map[string]func(*options){
		"--namespace":              func(o *options) { o.namespace = "" },
		"--stock-driver-namespace": func(o *options) { o.builtInDriver = "" },
		"--backup-deadline": func(o *options) {
			o.backupDeadline = -time.Hour
		},
		"--queue-limit":           func(o *options) { o.queueLimit = 0 },
		"--worker-max-jobs":       func(o *options) { o.workers.maxJobs = 0 },
		"--worker-max-memory":     func(o *options) { o.workers.maxMemory-- },
		"--concurrency":           func(o *options) { o.concurrency = 0 },
		"--max-running-snapshots": func(o *options) { o.maxSnapshots = 0 },
		"--max-changing-clusters": func(o *options) { o.maxChanging = -1 },
	} {
		o := good()
		edit(&o)
		require.ErrorContains(t, o.validate(), flag)
	}
}

// "--plans false" would leave plans on, and drop every flag after it.
func TestPositionalArgumentsAreRejected(t *testing.T) {
	for argument, refused := range map[string]bool{"--plans=false": false, "--plans": false, "false": true} {
		var o options
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		o.register(fs)
		require.NoError(t, fs.Parse([]string{"--leader-elect", argument, "--concurrency=0"}))
		if refused {
			require.ErrorContains(t, rejectArguments(fs), `"false" is not a flag: use --name=value`)
		} else {
			require.NoError(t, rejectArguments(fs))
		}
	}
}
