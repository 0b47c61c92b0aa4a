package restorejob

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// fixture is one test's namespace, with a fake operator and a reconciler that the test runs step by step.
type fixture struct {
	etcd.Dialer // nil: methods that the fake does not override must not be called
	t           *testing.T
	ns          string
	admin       client.WithWatch
	reads       *repeatedReads // the transport of admin
	events      *events.FakeRecorder
	source      location.Source
	// sources, if set, is used instead of source.
	sources    steps.Sources
	changeLogs targets.ChangeLogs
	ops        fakeOperator
	// storeHook, if set, can fail an operation of the object store. revisions maps each staged snapshot's key to its
	// revision.
	storeHook   func(verb string) error
	revisions   sync.Map
	verified    snapshotinfo.Verified
	facts       database.Facts
	liveKeys    []string     // of every live member
	listError   error        // ends the listing of liveKeys
	listed      atomic.Int64 // counts the keys that were listed
	disarmed    atomic.Int64
	authEnabled bool              // in the running etcd
	maintenance etcd.Maintenance  // may be nil
	artifacts   staging.Artifacts // if set, it is used instead of the fixture
	fakeBackend
	controlPlaneStore steps.ControlPlaneStore // nil leaves each safety snapshot to the operator
	liveWriter
	background        *statemachine.Background[*checkpoint.Checkpoint]
	stored            sync.Map // keys of staged snapshots
	uploaded          sync.Map // keys of the snapshots that the operator has completed
	password          string   // of the store; empty disables the check
	fakeHistory       fakeHistory
	missingFence      bool // the controller's flag
	operatorSupported error
	operatorRuns      error
	downloads         *fakeDownloads // nil turns the download check off

	clockOffset  time.Duration // added to the clock
	killAt       points.Point  // the write after which the controller is killed; by default none
	failWrite    func(verb string, o client.Object) error
	failList     atomic.Value // the kind of list whose uncached reads fail
	mu           sync.Mutex
	writes       []string
	readKinds    []string // of the controller's uncached reads
	memberStatus func(member string, s etcd.Status) (etcd.Status, error)
	// refuseRead, if set, can fail a client's read.
	refuseRead func(as etcd.Target) error
	// countKeys, if set, replaces a member's key count.
	countKeys func(member *fakeMember, revision int64) (int64, error)
	// hash, if set, replaces a member's hash. hashed counts the requests for a hash.
	hash   func(member string) (etcd.Hash, error)
	hashed atomic.Int64
}

// backupRevision is the revision of the snapshot in the Backup that newBackup returns.
const backupRevision = 900

type killed struct{ write string }

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return newFixtureIn(t, fmt.Sprintf("tenant-%d", testEnv.names.Add(1)))
}

func newFixtureIn(t *testing.T, namespace string) *fixture {
	t.Helper()
	servers.Need(t)
	testEnv.once.Do(func() { testEnv.err = startTestEnv(context.Background()) })
	require.NoError(t, testEnv.err)
	config := rest.CopyConfig(testEnv.cluster.Config)
	// The user agent names the field manager, which the samples of earlier releases have.
	config.UserAgent = rest.DefaultKubernetesUserAgent()
	transport, err := rest.TransportFor(config)
	require.NoError(t, err)
	reads := &repeatedReads{next: transport}
	admin, err := client.NewWithWatch(config, client.Options{
		Scheme:     testEnv.client.Scheme(),
		Mapper:     testEnv.client.RESTMapper(),
		HTTPClient: &http.Client{Transport: reads},
	})
	require.NoError(t, err)
	f := &fixture{
		t:      t,
		admin:  admin,
		reads:  reads,
		ns:     namespace,
		events: events.NewFakeRecorder(1000),
		source: location.Source{S3Object: backupstrategy.S3Object{
			Endpoint:              "http://s3:9000",
			Bucket:                "b",
			Key:                   "p/x.db",
			Region:                "r",
			ForcePathStyle:        true,
			CredentialsSecretName: "creds",
		}},
	}
	f.ops = fakeOperator{f: f, members: allMembers}
	f.background = NewBackground()
	f.verified = snapshotinfo.Verified{
		SizeBytes:     20512,
		Checksum:      "sha256:5a",
		InUseBytes:    20480,
		DatabaseBytes: 20480,
		Minor:         "3.6",
		Revision:      backupRevision,
		Revisions:     800,
		Keys:          7,
	}
	require.NoError(t, f.admin.Create(t.Context(), &corev1.Namespace{Name: f.ns}))
	f.await(func() bool {
		key := client.ObjectKey{Namespace: f.ns, Name: "default"}
		return f.admin.Get(t.Context(), key, &corev1.ServiceAccount{}) == nil
	})
	return f
}

// testTimeout ends a test that hangs. Nothing takes nearly as long, even on a slow machine.
const testTimeout = 4 * time.Minute

// await waits for an asynchronous change, such as garbage collection, a namespace deletion or a default ServiceAccount.
func (f *fixture) await(done func() bool) {
	f.t.Helper()
	poll.Until(f.t, func() error {
		if done() {
			return nil
		}
		f.reads.stop() // a hook may wait during a run
		return errors.New("the condition is not met")
	}, testTimeout, pollInterval)
}

func (f *fixture) reconciler() *Reconciler {
	c := f.interceptedClient()
	r := countingReader{f}
	return &Reconciler{
		Client:            c,
		Uncached:          deps.Uncached{Reader: r},
		Events:            f.events,
		Now:               func() time.Time { return time.Now().Add(f.clockOffset) },
		Checkpoints:       &checkpoint.Store{Client: c, Reader: deps.Uncached{Reader: r}, Namespace: controllerNamespace},
		Sources:           f,
		Dialer:            f,
		Artifacts:         cmp.Or[staging.Artifacts](f.artifacts, f),
		ChangeLogs:        f.changeLogs,
		Background:        f.background,
		KeySync:           f.keySync,
		MissingFence:      f.missingFence,
		Downloads:         f.downloadChecker(c),
		Locks:             lock.NewUncachedStore(c, deps.Uncached{Reader: r}, time.Now),
		TLS:               func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil },
		RestorableMinors:  []string{"3.6"},
		OperatorSupported: func(context.Context) error { return f.operatorSupported },
		OperatorRuns:      func(context.Context) error { return f.operatorRuns },

		ControlPlaneStore: f.controlPlaneStore,
	}
}

// interceptedClient records the controller's writes, and can fail them or kill the controller after one.
func (f *fixture) interceptedClient() client.WithWatch {
	return faults.InterceptWrites(f.admin, func(w faults.Write, send func() error) error {
		_, isPod := w.Object.(*corev1.Pod)
		switch {
		case w.Subresource != "" && w.Verb == "create":
			return f.write(w.Subresource, w.Object, send)
		case w.Subresource != "" && !w.DryRun:
			return f.write(w.Verb+" "+w.Subresource, w.Object, send)
		case !w.DryRun:
			return f.write(w.Verb, w.Object, send)
		case w.Verb == "create" && !isPod:
			return f.write("dry-run", w.Object, send)
		}
		return send() // part of each observation, like a read
	})
}

func (f *fixture) write(verb string, o client.Object, do func() error) error {
	kind := o.GetObjectKind().GroupVersionKind().Kind
	if kind == "" {
		kind = reflect.TypeOf(o).Elem().Name()
	}
	name := verb + " " + kind
	if f.failWrite != nil {
		if err := f.failWrite(name, o); err != nil {
			return err
		}
	}

	err := do()
	if verb == "dry-run" || err != nil {
		return err
	}
	f.mu.Lock()
	f.writes = append(f.writes, name)
	at := points.Point{Write: name, Nth: count(f.writes, name)}
	f.mu.Unlock()
	if at == f.killAt {
		panic(killed{name})
	}
	return nil
}

// reconcileOnce runs one reconcile, and restarts the controller if it was killed.
func (f *fixture) reconcileOnce(job string) (res ctrl.Result, err error) {
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(killed); !ok {
				panic(r)
			}
			f.kill(job)
			res = ctrl.Result{RequeueAfter: statemachine.Immediately}
			err = nil
		}
	}()
	return f.reconciler().Reconcile(f.t.Context(), ctrl.Request{
		Namespace: f.ns, Name: job,
	})
}

// kill ends the background work of a job, as the end of the controller's process would.
func (f *fixture) kill(name string) {
	if job := f.job(name); job != nil {
		f.background.Stop(job.UID)
	}
	f.background = NewBackground()
}

// run reconciles a job until the condition holds, and steps the operator whenever the controller waits.
func (f *fixture) run(name string, until func(*backupsv1alpha1.RestoreJob) bool) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	deadline := time.Now().Add(testTimeout)
	f.reads.start()
	defer f.reads.stop()
	for {
		res, err := f.reconcileOnce(name)
		job := f.job(name)
		if until(job) {
			return job
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("timed out waiting for the job: error %v, status %+v", err, job.Status)
		}
		if res.RequeueAfter == statemachine.Immediately && err == nil {
			continue
		}
		f.ops.step()
		time.Sleep(pollInterval)
		f.reads.waited()
	}
}

// finish drives a job to its end, cleanup included.
func (f *fixture) finish(name string) *backupsv1alpha1.RestoreJob {
	f.t.Helper()
	return f.run(name, func(j *backupsv1alpha1.RestoreJob) bool { return j == nil || Finished(j) })
}

// job returns the RestoreJob, or nil if it is gone.
func (f *fixture) job(name string) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{}
	if err := f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: name}, job); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return job
}

func (f *fixture) create(objects ...client.Object) {
	f.t.Helper()
	for _, o := range objects {
		o.SetNamespace(f.ns)
		require.NoError(f.t, f.admin.Create(f.t.Context(), o), "%T", o)
	}
}

func (f *fixture) cluster() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(clusterspec.Kind)
	if err := f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, u); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return u
}

func (f *fixture) helmRelease() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(fluxv2.GroupVersion.WithKind("HelmRelease"))
	if err := f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, u); err != nil {
		require.NoError(f.t, client.IgnoreNotFound(err))
		return nil
	}
	return u
}

func (f *fixture) checkpoints() []*checkpoint.Checkpoint {
	s := &checkpoint.Store{Reader: deps.Uncached{Reader: f.admin}, Namespace: controllerNamespace}
	list, err := s.List(f.t.Context(), client.MatchingLabels{checkpoint.LabelNamespace: f.ns})
	require.NoError(f.t, err)
	return list
}

// setupTenant creates a release, its cluster with members, and a Backup. The job comes last, since a running manager
// starts it immediately.
func (f *fixture) setupTenant(job string) {
	f.t.Helper()
	f.create(newRelease())
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	f.create(newBackup(), newJob(job)) // a Backup that is older than the cluster would be of another lineage
}

// apply applies an object as helm-controller does.
func (f *fixture) apply(u *unstructured.Unstructured) {
	f.t.Helper()
	configuration := client.ApplyConfigurationFromUnstructured(u)
	owner := client.FieldOwner("helm-controller")
	require.NoError(f.t, f.admin.Apply(f.t.Context(), configuration, owner, client.ForceOwnership))
}

func newRelease() *fluxv2.HelmRelease {
	return &fluxv2.HelmRelease{
		Name: "etcd", Finalizers: []string{"tests/helm"},
		Spec: fluxv2.HelmReleaseSpec{
			Interval: metav1.Duration{Duration: time.Minute},
			ChartRef: &fluxv2.ChartRef{Kind: "OCIRepository", Name: "etcd"},
		},
	}
}

func etcdRef() corev1.TypedLocalObjectReference {
	group := "apps.cozystack.io"
	return corev1.TypedLocalObjectReference{APIGroup: &group, Kind: "Etcd", Name: "etcd"}
}

func newBackup() *backupsv1alpha1.Backup {
	backup := builder.Backup("", "good").Ready().
		WithDriverMetadata(backupsv1alpha1.MetadataRevision, fmt.Sprint(backupRevision)).
		WithArtifact(backupsv1alpha1.BackupArtifact{URI: "s3://b/p/x.db", SizeBytes: 1}).
		Build()
	backup.Spec.ApplicationRef = etcdRef() // with its API group
	return backup
}

func newJob(name string) *backupsv1alpha1.RestoreJob {
	return &backupsv1alpha1.RestoreJob{
		Name: name,
		Spec: backupsv1alpha1.RestoreJobSpec{
			BackupRef: corev1.LocalObjectReference{Name: "good"},
			Options:   &runtime.RawExtension{Raw: []byte(`{"restoreTimeoutSeconds":900}`)},
		},
	}
}

// chartCluster returns what the tenant chart renders, with or without its options.
func chartCluster(ns string, options bool) *unstructured.Unstructured {
	spec := map[string]any{
		"version":            "3.6.11",
		"replicas":           int64(3),
		"storage":            map[string]any{"size": "1Gi"},
		"additionalMetadata": map[string]any{"labels": map[string]any{"cozystack.io/service": "etcd"}},
	}
	if options {
		spec["options"] = map[string]any{"snapshotCount": int64(10000), "quotaBackendBytes": int64(1 << 30)}
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetGroupVersionKind(clusterspec.Kind)
	u.SetNamespace(ns)
	u.SetName("etcd")
	u.SetLabels(map[string]string{
		"app.kubernetes.io/managed-by": "Helm",
		fluxv2.LabelName:               "etcd",
		fluxv2.LabelNamespace:          ns,
	})
	u.SetAnnotations(map[string]string{"meta.helm.sh/release-name": "etcd", "meta.helm.sh/release-namespace": ns})
	return u
}

func condition(job *backupsv1alpha1.RestoreJob, kind string) string {
	if c := meta.FindStatusCondition(job.Status.Conditions, kind); c != nil {
		return string(c.Status) + "/" + c.Reason
	}
	return ""
}
