package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// fixture has a mirror in memory, and a fake API server in which a RestoreJob ends when it is created. Nothing else runs there.
type fixture struct {
	client.WithWatch
	t        testing.TB
	identity *age.X25519Identity
	bucket   mirror.Bucket
	// keys is the number of keys of each namespace's etcd, and failing the namespace in which restores fail.
	keys    map[string]int64
	failing string
	// notReady makes restores fail after they have restored the data.
	notReady bool
	// SigningKeys are those of the mirror.
	signingKeys changelog.Keys
	// namespaces go into the documents of the next copies.
	namespaces []tenancy.Namespace
	// etcdName is the name of each etcd. If it is that of an own etcd, each control plane is stored with an application.
	etcdName string
}

type options = planning.Options

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// The fake client adds kinds to the scheme, so fixtures must not be used in parallel.
var (
	scheme = api.NewScheme()
	mapper = testrestmapper.TestOnlyStaticRESTMapper(scheme)
)

func newFixture(t testing.TB) *fixture {
	t.Helper()
	identity, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	f := &fixture{t: t, identity: identity, bucket: mirror.Bucket{Store: storetest.NewMemory()}, keys: map[string]int64{}}
	f.etcdName = "etcd"
	// The default tracker manages fields, which would take most of the tests' time.
	tracker := clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())
	f.WithWatch = fake.NewClientBuilder().WithScheme(scheme).WithRESTMapper(mapper).WithObjectTracker(tracker).
		WithIndex(&corev1.Secret{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).
		WithInterceptorFuncs(interceptor.Funcs{Create: f.endJobs}).Build()
	return f
}

func (f *fixture) endJobs(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
	if job, ok := o.(*backupsv1alpha1.RestoreJob); ok && job.Status.Phase == "" {
		job.Status.Phase, job.Status.Message = backupsv1alpha1.RestoreJobSucceeded, "restored"
		key := client.ObjectKey{Namespace: "system", Name: "offsite-identity"}
		if job.Namespace == f.failing || c.Get(ctx, key, &corev1.Secret{}) != nil {
			job.Status.Phase, job.Status.Message = backupsv1alpha1.RestoreJobFailed, "it broke"
		} else if f.notReady {
			job.Status.Phase = backupsv1alpha1.RestoreJobFailed
			job.Status.Conditions = []metav1.Condition{{
				Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: backupsv1alpha1.ReasonControlPlaneNotReady,
			}}
		}
	}
	return c.Create(ctx, o, options...)
}

func (f *fixture) apply(manifests ...string) {
	f.t.Helper()
	for _, manifest := range manifests {
		u := &unstructured.Unstructured{}
		require.NoError(f.t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), u))
		require.NoError(f.t, f.Create(f.t.Context(), u))
	}
}

// installed creates a namespace with a running etcd and its DataStore.
func (f *fixture) installed(namespace string) {
	f.t.Helper()
	f.apply(`{apiVersion: v1, kind: Namespace, metadata: {name: ` + namespace + `}}`)
	f.startEtcd(namespace)
}

func (f *fixture) startEtcd(namespace string) {
	f.t.Helper()
	f.apply(
		`{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {namespace: `+namespace+`, name: `+f.etcdName+`},
		spec: {replicas: 1}, status: {clusterID: "1f", readyMembers: 1}}`,
		`{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: `+namespace+`},
		spec: {driver: etcd, endpoints: ["`+f.etcdName+`.`+namespace+`.svc:2379"]}}`)
}

// withControlPlane adds a control plane and its keys to a document.
func withControlPlane(d sealing.Secrets, namespace, name, spec string) sealing.Secrets {
	object := sealing.Object{Namespace: namespace, Name: name, Spec: []byte(spec)}
	d.ControlPlanes = append(d.ControlPlanes, sealing.ControlPlane{Object: object})
	for _, suffix := range []string{"-ca", "-sa-certificate"} {
		d.Items = append(d.Items, sealing.Secret{
			Namespace: namespace, Name: name + suffix, ControlPlane: name, Data: map[string][]byte{"key": []byte("old")},
		})
	}
	return d
}

// store writes a copy of a Backup that was taken some hours after noon.
func (f *fixture) store(namespace, backup, lineage string, hours int, d sealing.Secrets, edits ...func(*backupstrategy.Manifest)) {
	f.t.Helper()
	snapshot, at := []byte("snapshot of "+backup), noon.Add(time.Duration(hours)*time.Hour)
	checksum := fmt.Sprintf("sha256:%x", sha256.Sum256(snapshot))
	name, err := mirror.NewName(mirror.Origin{
		Namespace: namespace, Application: f.etcdName, Lineage: lineage, UID: backup, Checksum: checksum, Created: at,
	})
	require.NoError(f.t, err)
	m := backupstrategy.Manifest{Name: backup, Lineage: lineage, Object: backupstrategy.ManifestObject{File: backup + "-1.db"}}
	for _, p := range d.ControlPlanes {
		m.ControlPlanes = append(m.ControlPlanes, backupstrategy.ManifestControlPlane{Namespace: p.Namespace, Name: p.Name})
	}
	for _, edit := range edits {
		edit(&m)
	}
	if application := cozystack.ApplicationOfEtcdName(f.etcdName); application != "" {
		for i := range d.ControlPlanes {
			d.ControlPlanes[i].Owner = "KamajiControlPlane"
			d.ControlPlanes[i].HelmRelease = releaseOf(cozystack.KindKubernetes, application, `{"version":"v1.34"}`)
		}
	}
	d.Kind, d.APIVersion = sealing.Kind, sealing.APIVersion
	recovery, err := json.Marshal(tenancy.Document{Secrets: d, Namespaces: f.namespaces})
	require.NoError(f.t, err)
	_, err = f.bucket.Write(f.t.Context(), mirror.Request{
		Name: name, Snapshot: bytes.NewReader(snapshot), SizeBytes: int64(len(snapshot)), Checksum: checksum, Backup: m, Recovery: recovery,
		Recipients: []age.Recipient{f.identity.Recipient()},
	})
	require.NoError(f.t, err)
}

func class(bucket string) importer.Destinations {
	strategy := &strategyv1alpha1.Etcd{Name: bucket}
	strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
		Endpoint: "http://store.example", Bucket: bucket, Key: "{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/",
		CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "keys"},
	}
	return importer.Destinations{Strategy: strategy}
}

// outcome is what a run printed and returned.
type outcome struct {
	stdout, stderr strings.Builder
	code           int
}

func (f *fixture) session(o options, stdin string, out *outcome) *session {
	env := command.NewEnv(terminal.New(strings.NewReader(stdin), &out.stdout, &out.stderr))
	o.Mirror, o.Class, o.ControllerNamespace, o.Credentials = "offsite", "primary", "system", "default/keys"
	o.ShareCredentials = true
	o.Identities, o.PrivateKeys = []age.Identity{f.identity}, []byte(f.identity.String())
	o.Parallel, o.Timeout = 1, time.Minute
	require.NoError(f.t, o.LoadChangeLogFlags(env.Now()))
	opened := &mirroring.Mirror{Name: o.Mirror, Bucket: f.bucket, IdentitySecret: "offsite-identity"}
	opened.Bucket.Store = readOnly(f.bucket.Store)
	opened.Destination.Bucket = "offsite"
	s := newSession(env, &o, f)
	s.Staging = class("primary")
	s.LogKeys = f.signingKeys
	s.Inventory = &importer.Inventory{
		Mirror:       &importer.Mirror{Mirror: opened, Identities: o.Identities},
		Destinations: class("primary"),
	}
	s.StagingCredentials = importer.Credentials{Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id")}}
	s.PrimaryStore = func(context.Context, string, backupstrategy.S3Object) (changelog.Bucket, error) {
		return storetest.NewMemory(), nil
	}
	s.NeverWritten = func(context.Context, client.ObjectKey) bool { return false }
	s.CountKeys = func(_ context.Context, etcd client.ObjectKey) (int64, error) { return f.keys[etcd.Namespace], nil }
	return s
}

// run recovers all tenants, and requires the exit code.
func (f *fixture) run(code int, o options, stdin string) *outcome {
	f.t.Helper()
	out := &outcome{}
	err := f.session(o, stdin, out).run(f.t.Context())
	out.code = command.ExitCode(err)
	require.Equal(f.t, code, out.code, "%v\n%s", err, &out.stderr)
	return out
}

// names lists the objects of a kind as namespace/name.
func (f *fixture) names(list client.ObjectList) (names []string) {
	f.t.Helper()
	require.NoError(f.t, f.List(f.t.Context(), list))
	objects, err := meta.ExtractList(list)
	require.NoError(f.t, err)
	for _, o := range objects {
		names = append(names, client.ObjectKeyFromObject(o.(client.Object)).String())
	}
	return names
}

func (f *fixture) mirrorIsReadOnly() bool {
	mirror := &mirrorv1alpha1.BackupMirror{}
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKey{Name: "offsite"}, mirror))
	return mirror.Spec.ReadOnly
}
