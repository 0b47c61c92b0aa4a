package gitops

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// migrating returns a commit of StorageClass fast for volumes of the default class slow, on a fake API server. classes maps the name of
// each BackupClass to the kind that it backs up.
func migrating(classes map[string]string) *reconcileContext {
	objects := fake.NewClientBuilder().WithScheme(api.NewScheme())
	for name, kind := range classes {
		class := &backupsv1alpha1.BackupClass{Name: name}
		class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{
			{StrategyRef: backupstrategy.StrategyRef("s3"), Application: backupsv1alpha1.ApplicationSelector{Kind: kind}},
		}
		objects.WithObjects(class)
	}
	p := &reconcileContext{
		Reconciler: &Reconciler{Client: objects.Build(), Now: time.Now},
		etcd:       &gitopsv1alpha1.Etcd{Name: "etcd", UID: "wrapper"},
		cluster:    &etcdv1alpha2.EtcdCluster{Name: "etcd", UID: "first"},
		members:    make([]rolloutdiff.Member, 2),
	}
	p.members[0].Claim = &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("slow")}}
	p.etcd.Spec.Storage = etcdv1alpha2.StorageSpec{StorageClassName: new("fast"), Size: resource.MustParse("4Gi")}
	return p
}

func decided(t *testing.T, p *reconcileContext) Decision {
	t.Helper()
	p.state = healthy()
	p.spec = p.etcd.Spec
	p.fieldRequests = nil
	p.noBackupClass = ""
	require.NoError(t, p.observeFieldRequests(t.Context()))
	for _, a := range p.fieldRequests {
		p.setNextStep(a)
	}
	return Table.Decide(p.state)
}

func TestBackupClassSelection(t *testing.T) {
	require.Contains(t, decided(t, migrating(map[string]string{"a": "Postgres"})).Message, "no BackupClass backs up etcds")
	p := migrating(map[string]string{"a": "Postgres", "b": "Etcd"})
	require.Equal(t, "CreateRequest", decided(t, p).Rule)
	require.Equal(t, "b", p.nextRequest.Spec.BackupClassName)

	p = migrating(map[string]string{"a": "Etcd", "b": "Etcd"})
	require.Contains(t, decided(t, p).Message, "(a, b): name one")
	p.etcd.Annotations = map[string]string{gitopsv1alpha1.AnnotationBackupClass: "a"}
	require.Equal(t, "CreateRequest", decided(t, p).Rule)
	require.Equal(t, "a", p.nextRequest.Spec.BackupClassName)
}

func TestNamingTheDefaultClassNeedsNoMigration(t *testing.T) {
	p := migrating(nil)
	p.etcd.Spec.Storage.StorageClassName = new("slow")
	require.Equal(t, "Current", decided(t, p).Rule)
}

func TestMigrationRequestLifecycle(t *testing.T) {
	ago := func(d time.Duration) *metav1.Time { return &metav1.Time{Time: time.Now().Add(-d)} }
	restored := func(p *reconcileContext) { p.cluster.UID = "second" }
	reverted := func(p *reconcileContext) { p.etcd.Spec.Storage.StorageClassName = nil }
	same := func(p *reconcileContext) { p.etcd.Spec.Storage.Size = resource.MustParse("4096Mi") }
	type status = opsv1alpha1.EtcdOpsRequestStatus
	for name, c := range map[string]struct {
		status status
		then   func(*reconcileContext)
		rule   string
	}{
		"proposed":                {status{Phase: opsv1alpha1.Proposed}, same, "AwaitConfirmation"},
		"proposed, and reverted":  {status{Phase: opsv1alpha1.Proposed}, reverted, "DeleteObsoleteRequest"},
		"proposed for other data": {status{Phase: opsv1alpha1.Proposed}, restored, "DeleteObsoleteRequest"},
		"denied":                  {status{Phase: opsv1alpha1.Denied, CompletedAt: ago(0)}, same, "RequestFailed"},
		"denied long ago":         {status{Phase: opsv1alpha1.Denied, CompletedAt: ago(time.Hour)}, same, "DeleteObsoleteRequest"},
		"failed and rolled back":  {status{Phase: opsv1alpha1.Failed, StartedAt: ago(time.Hour)}, restored, "RequestFailed"},
		"failed, and reverted":    {status{Phase: opsv1alpha1.Failed, StartedAt: ago(time.Hour)}, reverted, "Current"},
	} {
		p := migrating(map[string]string{"a": "Etcd"})
		decided(t, p)
		p.nextRequest.UID = "request"
		p.nextRequest.Status = c.status
		p.requests = append(p.requests, *p.nextRequest)
		c.then(p)
		require.Equal(t, c.rule, decided(t, p).Rule, name)
	}
}

func TestRevertedPasswordIsNotRotatedAgainAutomatically(t *testing.T) {
	p := migrating(nil)
	p.Uncached = deps.Uncached{Reader: p.Client}
	p.cluster.Spec = p.etcd.Spec
	for name, spec := range map[string]*etcdv1alpha2.EtcdClusterSpec{"first": &p.cluster.Spec, "second": &p.etcd.Spec} {
		spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: name}}
		secret := &corev1.Secret{Name: name, Data: map[string][]byte{"password": []byte(name)}}
		require.NoError(t, p.Client.Create(t.Context(), secret))
	}
	for _, phase := range []opsv1alpha1.Phase{opsv1alpha1.Successful, opsv1alpha1.Proposed} {
		require.Equal(t, "CreateRequest", decided(t, p).Rule)
		require.Equal(t, phase == opsv1alpha1.Successful, requestOf(p.nextRequest).Automatic)
		p.nextRequest.UID = "request"
		p.nextRequest.Status.Phase = phase
		p.requests = append(p.requests, *p.nextRequest)
	}
	require.Contains(t, decided(t, p).Message, `another password to Secret "first"`)
}
