package restorejob

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Discard implements Artifacts.
func (g *rig) Discard(ctx context.Context, ns, _ string, source location.Source, key string) error {
	if err := g.artifact("discard"); err != nil {
		return err
	}
	if err := g.login(ctx, ns, source); err != nil {
		return err
	}
	g.stored.Delete(key)
	return nil
}

// login is how the store looks at the Secret that the source names, once it has a password.
func (g *rig) login(ctx context.Context, ns string, source location.Source) error {
	if g.password == "" {
		return nil
	}
	secret := &corev1.Secret{}
	if err := g.admin.Get(ctx, client.ObjectKey{Namespace: ns, Name: source.CredentialsSecretName}, secret); err != nil {
		return fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "%w", err)
	}
	if string(secret.Data[etcdv1alpha2.SecretAccessKeyKey]) != g.password {
		return store.Failed("login", store.ErrUnauthorized, "")
	}
	return nil
}

func storeSecret(password string) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "creds"},
		Data:       map[string][]byte{etcdv1alpha2.AccessKeyIDKey: []byte("a"), etcdv1alpha2.SecretAccessKeyKey: []byte(password)},
	}
}

// onlyOwn keeps a sweep to the records of one test: others run at the same time.
type onlyOwn struct {
	client.Reader
	ns string
}

// List implements client.Reader.
func (r onlyOwn) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return r.Reader.List(ctx, list, append(opts, client.MatchingLabels{checkpoint.LabelNamespace: r.ns})...)
}

func (g *rig) sweepCopies() {
	g.t.Helper()
	c := g.reconciler().Staging()
	c.Checkpoints.Reader = onlyOwn{g.admin, g.ns}
	require.NoError(g.t, c.Sweep(g.t.Context()))
}

// kept are the credentials in the controller's namespace; nil where there are none.
func (g *rig) kept() map[string][]byte {
	list := &corev1.SecretList{}
	require.NoError(g.t, g.admin.List(g.t.Context(), list, client.InNamespace(ownNamespace), client.MatchingLabels{checkpoint.LabelNamespace: g.ns}))
	if len(list.Items) == 0 {
		return nil
	}
	require.Len(g.t, list.Items, 1)
	return list.Items[0].Data
}

// starting brings a restore to where its cluster has to read the prepared copy, and does not get on.
func (g *rig) starting(job string) {
	g.t.Helper()
	g.password = "p"
	g.create(storeSecret("p"))
	g.tenant(job)
	g.run(job, func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") != "" })
	g.ops.off = true
	g.run(job, func(*backupsv1alpha1.RestoreJob) bool { return g.ours() })
}

// A namespace that goes while the restored cluster starts takes Secret, job and cluster along, and accepts no event.
func TestCopiesDoNotOutliveTheirNamespace(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.starting("again")
	require.Len(t, g.left(), 2)
	require.NoError(t, g.admin.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: g.ns}}))
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	g.await(func() bool { return g.cluster() == nil })
	g.await(func() bool {
		return client.IgnoreNotFound(g.admin.Get(t.Context(), client.ObjectKey{Namespace: g.ns, Name: "creds"}, &corev1.Secret{})) == nil
	})
	g.sweepCopies()
	require.Empty(t, g.left())
	require.Empty(t, g.records())
	g.await(func() bool { return g.kept() == nil })
	g.patchRelease(`{"metadata":{"finalizers":null}}`)
}

// The tenant's Secret may go first, too, while the restore is under way.
func TestCopiesGoWithoutTheTenantsSecret(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.starting("again")
	require.NoError(t, g.admin.Delete(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: g.ns, Name: "creds"}}))
	g.ops.off = false
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
	require.Empty(t, g.left())
	require.Empty(t, g.records())
	g.await(func() bool { return g.kept() == nil })
}
