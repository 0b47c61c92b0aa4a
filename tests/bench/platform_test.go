package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/certmanager"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	perTenant = 4 // applications in a namespace
	writers   = 32
)

// largePlatform has many applications with fake clusters: one etcd answers for all, and no real snapshots are taken.
type largePlatform struct {
	*harness.Platform
	applications int
	tls          *etcdv1alpha2.TLSSpec
	etcd         *clientv3.Client
	resolve      string
	snapshotTime time.Duration // how long each snapshot takes
	running      atomic.Int32  // snapshots in progress
	maxRunning   atomic.Int32

	hasControlPlanes bool
	profiles         string // the directory for the controller's profiles, if any
}

// newLargePlatform starts a platform whose etcds have this spec.tls: nil or chartTLS.
func newLargePlatform(b *testing.B, applications int, tls *etcdv1alpha2.TLSSpec) *largePlatform {
	b.Helper()
	stage.Silence()
	ctx := b.Context()
	root, err := env.Root()
	require.NoError(b, err)
	certManagerCRDs, err := certmanager.CRDs(ctx, root)
	require.NoError(b, err)
	e, err := env.Start(ctx, env.Options{
		Name: "scale", APIServerHeap: "8GiB", NoOperator: true, NoFlux: true, NoKamaji: true, NoCertManager: true,
		CRDDirs: append(kube.CRDDirs(root), certManagerCRDs),
	})
	require.NoError(b, err)
	b.Cleanup(e.Stop)
	p, err := harness.Prepare(ctx, e)
	require.NoError(b, err)
	require.NoError(b, p.InstallBackupClass(ctx))
	binaries, err := filepath.Glob(filepath.Join(e.Bin, "etcd-3.6.*[0-9]"))
	require.NoError(b, err)
	require.NotEmpty(b, binaries)
	server, err := etcdserver.Start(ctx, binaries[0], filepath.Join(b.TempDir(), "data"))
	require.NoError(b, err)
	b.Cleanup(server.Stop)
	g := &largePlatform{Platform: p, applications: applications, tls: tls, etcd: server.Client, resolve: "--etcd-resolve=*=" + server.Address}
	g.each(b, (applications+perTenant-1)/perTenant, func(ctx context.Context, i int) error {
		if err := e.Namespace(ctx, tenantOf(i*perTenant)); err != nil {
			return err
		}
		secret := &corev1.Secret{Namespace: tenantOf(i * perTenant), Name: "etcd-backup-credentials"}
		secret.StringData = map[string]string{etcdv1alpha2.AccessKeyIDKey: "id", etcdv1alpha2.SecretAccessKeyKey: "key"}
		return p.Client.Create(ctx, secret)
	})
	if tls != nil {
		g.resolve = "--etcd-resolve=*=" + g.issueCertificates(b, server.Address)
	}
	g.each(b, applications, g.install)
	return g
}

func tenantOf(application int) string { return fmt.Sprintf("tenant-%04d", application/perTenant) }

func nameOf(application int) string { return fmt.Sprintf("etcd-%d", application%perTenant) }

// each calls do n times, concurrently.
func (g *largePlatform) each(b *testing.B, n int, do func(ctx context.Context, i int) error) {
	b.Helper()
	group, ctx := errgroup.WithContext(b.Context())
	group.SetLimit(writers)
	for i := range n {
		group.Go(func() error { return do(ctx, i) })
	}
	require.NoError(b, group.Wait())
}

var memberResources = corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")}}

// install creates one application's single-member cluster, with its Pod.
func (g *largePlatform) install(ctx context.Context, i int) error {
	cluster := &etcdv1alpha2.EtcdCluster{
		Namespace: tenantOf(i), Name: nameOf(i), Spec: etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11"},
	}
	cluster.Spec.Replicas = new(int32(1))
	cluster.Spec.TLS = g.tls
	cluster.Spec.Resources = memberResources // any other value would be an edit, which gets an EtcdOpsRequest
	// Stands in for the metadata that a chart, Helm and Flux add.
	cluster.Annotations = map[string]string{"example.com/values": strings.Repeat("x", 4<<10)}
	if err := g.Client.Create(ctx, cluster); err != nil {
		return err
	}
	labels := map[string]string{etcdv1alpha2.LabelCluster: cluster.Name, etcdv1alpha2.LabelManagedBy: etcdv1alpha2.ManagedByOperator}
	member := &etcdv1alpha2.EtcdMember{
		Namespace: cluster.Namespace, Name: cluster.Name + "-0", Labels: labels,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		Spec: etcdv1alpha2.EtcdMemberSpec{
			ClusterName: cluster.Name, ClusterToken: "t", InitialCluster: "x", Version: "3.6.11", Resources: memberResources,
		},
	}
	if err := g.Client.Create(ctx, member); err != nil {
		return err
	}
	pod := &corev1.Pod{Namespace: member.Namespace, Name: member.Name, Labels: labels}
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(member, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))}
	pod.Spec.Containers = []corev1.Container{{Name: "etcd", Image: "etcd:v3.6.11", Resources: memberResources}}
	if err := g.Client.Create(ctx, pod); err != nil {
		return err
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", Ready: true, State: running}}
	if err := g.Client.Status().Update(ctx, pod); err != nil {
		return err
	}
	member.Status.IsVoter = true
	meta.SetStatusCondition(&member.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue, Reason: "PodReady",
	})
	if err := g.Client.Status().Update(ctx, member); err != nil {
		return err
	}
	cluster.Status.ClusterID = "1"
	cluster.Status.ReadyMembers = 1
	meta.SetStatusCondition(&cluster.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionTrue, Reason: "QuorumHealthy",
	})
	return g.Client.Status().Update(ctx, cluster)
}

// addControlPlane creates an application's DataStore and one control plane on it. No Kamaji runs, so it also writes their status.
func (g *largePlatform) addControlPlane(ctx context.Context, i int) error {
	plane := &kamajiv1alpha1.TenantControlPlane{Namespace: tenantOf(i), Name: "on-" + nameOf(i)}
	store := &kamajiv1alpha1.DataStore{Name: tenantOf(i) + "-" + nameOf(i)}

	pem := kamajiv1alpha1.ContentRef{Content: []byte("fake")}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{nameOf(i) + "." + tenantOf(i) + ".svc:2379"}
	store.Spec.TLSConfig = &kamajiv1alpha1.TLSConfig{
		CertificateAuthority: kamajiv1alpha1.CertificateAuthority{Certificate: pem, PrivateKey: &pem},
		ClientCertificate:    &kamajiv1alpha1.ClientCertificate{Certificate: pem, PrivateKey: pem},
	}
	if err := g.Client.Create(ctx, store); err != nil {
		return err
	}
	store.Status.Ready = true
	store.Status.UsedBy = []string{client.ObjectKeyFromObject(plane).String()}
	if err := g.Client.Status().Update(ctx, store); err != nil {
		return err
	}

	plane.Spec.DataStore = store.Name
	plane.Spec.Kubernetes.Version = "v1.34.0"
	plane.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	plane.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	if err := g.Client.Create(ctx, plane); err != nil {
		return err
	}
	before := plane.DeepCopy()
	plane.Status.Storage.DataStoreName = store.Name
	return g.Client.Status().Patch(ctx, plane, client.MergeFrom(before))
}

// runFakeOperator completes snapshots until the benchmark ends. It reopens its watch, which the API server closes if it falls behind.
func (g *largePlatform) runFakeOperator(b *testing.B) {
	b.Helper()
	ctx := b.Context()
	go func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			snapshots, err := g.Client.Watch(ctx, &etcdv1alpha2.EtcdSnapshotList{})
			if err != nil {
				continue
			}
			for e := range snapshots.ResultChan() {
				if s, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot); ok && s.Status.Phase == "" && s.DeletionTimestamp == nil {
					go func() {
						g.maxRunning.Store(max(g.maxRunning.Load(), g.running.Add(1)))
						time.Sleep(g.snapshotTime)
						g.running.Add(-1)
						_ = g.complete(ctx, s)
					}()
				}
			}
		}
	}()
}

func (g *largePlatform) complete(ctx context.Context, s *etcdv1alpha2.EtcdSnapshot) error {
	place, ok := backupstrategy.DestinationOf(s.Spec)
	if !ok {
		return fmt.Errorf("%s has no destination", s.Name)
	}
	s.Status.Phase = etcdv1alpha2.SnapshotComplete
	s.Status.Artifact = &etcdv1alpha2.SnapshotArtifact{
		URI: place.URI(s.Name), SizeBytes: 20512, Checksum: "sha256:" + strings.Repeat("5a", 32),
	}
	meta.SetStatusCondition(&s.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue, Reason: etcdv1alpha2.ReasonSnapshotStored,
		Message: "snapshot captured and stored",
	})
	return g.Client.Status().Update(ctx, s)
}

// job creates a BackupJob for an application.
func (g *largePlatform) job(ctx context.Context, application int, name string) (*backupsv1alpha1.BackupJob, error) {
	job := &backupsv1alpha1.BackupJob{Namespace: tenantOf(application), Name: name}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: nameOf(application)}
	job.Spec.BackupClassName = "etcd-s3"
	return job, g.Client.Create(ctx, job)
}

// batch is the number of jobs written over one connection to etcd.
const batch = 40

// createHistory creates years of finished backups as copies of a real one. For speed, it writes directly to the API
// server's storage.
func (g *largePlatform) createHistory(b *testing.B, like *backupsv1alpha1.BackupJob, finished int, labelled bool) {
	b.Helper()
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	backup := &backupsv1alpha1.Backup{}
	require.NoError(b, g.Client.Get(b.Context(), client.ObjectKey{Namespace: like.Namespace, Name: backupstrategy.SnapshotName(like)},
		snapshot))
	require.NoError(b, g.Client.Get(b.Context(), client.ObjectKeyFromObject(like), backup))
	ended := metav1.NewTime(time.Now().Add(-time.Hour).Truncate(time.Second))
	g.each(b, (finished+batch-1)/batch, func(ctx context.Context, n int) error {
		first := n * batch
		var errs []error
		objects := map[string]json.RawMessage{}
		plant := func(resource, kind string, group schema.GroupVersion, o client.Object, name string, application int) {
			o.GetObjectKind().SetGroupVersionKind(group.WithKind(kind))
			o.SetNamespace(tenantOf(application))
			o.SetName(name)
			o.SetCreationTimestamp(ended)
			o.SetResourceVersion("")
			raw, err := json.Marshal(o)
			errs = append(errs, err)
			objects[group.Group+"/"+resource+"/"+o.GetNamespace()+"/"+name] = raw
		}
		for i := first; i < min(first+batch, finished); i++ {
			application := i % g.applications
			job := like.DeepCopy()
			s := snapshot.DeepCopy()
			kept := backup.DeepCopy()
			job.UID = uuid.NewUUID()
			s.UID = uuid.NewUUID()
			kept.UID = uuid.NewUUID()
			job.Spec.ApplicationRef.Name = nameOf(application)
			kept.Spec.ApplicationRef.Name = nameOf(application)
			job.Status.StartedAt = &ended
			job.Status.CompletedAt = &ended
			// Earlier versions did not request verification.
			kept.Labels = nil
			kept.Annotations = nil
			if labelled {
				metav1.SetMetaDataLabel(&job.ObjectMeta, backupsv1alpha1.LabelFinished, string(job.UID))
				metav1.SetMetaDataLabel(&s.ObjectMeta, backupsv1alpha1.LabelFinished, string(job.UID))
			}
			plant("backupjobs", "BackupJob", backupsv1alpha1.GroupVersion, job, fmt.Sprintf("%s-%05d", nameOf(application), i), application)
			plant("backups", "Backup", backupsv1alpha1.GroupVersion, kept, job.Name, application)
			s.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))}
			plant("etcdsnapshots", "EtcdSnapshot", etcdv1alpha2.GroupVersion, s, backupstrategy.SnapshotName(job), application)
		}
		return errors.Join(append(errs, g.Kube.Plant(ctx, objects))...)
	})
}

// apiWrites returns how many requests of all clients have written Leases so far, and how many anything else.
func (g *largePlatform) apiWrites(b *testing.B) (leases, others int) {
	b.Helper()
	c, err := rest.HTTPClientFor(g.Config)
	require.NoError(b, err)
	inGroup := func(group string) int {
		const verbs = "POST|PUT|PATCH|APPLY|DELETE|DELETECOLLECTION"
		return sumWith(b, c, g.Config.Host, `apiserver_request_total\{.*dry_run="",group="(?:`+group+`)".*verb="(?:`+verbs+`)".*\}`)
	}
	// A difference of two sums would count a renewal between them. No other group starts with "coo".
	return inGroup("coordination.k8s.io"), inGroup(`|(?:[^c"]|c[^o"]|co[^o"])[^"]*`)
}
