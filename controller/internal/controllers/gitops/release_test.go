package gitops

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Manifests of a release.
const (
	onlyEtcd       = "---\napiVersion: gitops.cozy-etcd.io/v1alpha1\nkind: Etcd\nmetadata: {name: etcd}\n"
	onlyCluster    = "---\napiVersion: etcd-operator.cozystack.io/v1alpha2\nkind: EtcdCluster\nmetadata: {name: etcd}\n"
	anotherCluster = "---\napiVersion: etcd-operator.cozystack.io/v1alpha2\nkind: EtcdCluster\nmetadata: {name: other}\n"
	etcdAndCluster = onlyEtcd + onlyCluster
)

// helmHistory has the revisions of a release by their numbers.
type helmHistory map[int]struct{ status, manifest string }

// installedByHelm runs an Etcd with the policy Delete, whose release "app" has its Secrets in a namespace.
func installedByHelm(t *testing.T, storageNamespace string, history helmHistory) *fakePlatform {
	p := running(t, newEtcd(1, map[string]string{
		gitopsv1alpha1.AnnotationDeletionPolicy: "Delete",
		"meta.helm.sh/release-name":             "app",
		"meta.helm.sh/release-namespace":        "tenant",
	}))
	for number, revision := range history {
		raw, err := json.Marshal(map[string]string{"manifest": revision.manifest})
		require.NoError(t, err)
		require.NoError(t, p.Create(t.Context(), &corev1.Secret{
			Namespace: storageNamespace,
			Name:      helm.SecretName("app", number),
			Labels:    map[string]string{"status": revision.status},
			Data:      map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, raw)},
		}))
	}
	return p
}

func (p *fakePlatform) deleteEtcd() *metav1.Condition {
	p.Helper()
	require.NoError(p, p.Delete(p.Context(), newEtcd(1, nil)))
	return p.settle()
}

func (p *fakePlatform) hasCluster() bool {
	p.Helper()
	err := p.Get(p.Context(), etcdKey, &etcdv1alpha2.EtcdCluster{})
	require.NoError(p, client.IgnoreNotFound(err))
	return err == nil
}

func TestLeavingGitOpsModeKeepsTheCluster(t *testing.T) {
	for name, history := range map[string]helmHistory{
		"while Helm rolls back": {
			1: {"superseded", onlyCluster}, 2: {"deployed", onlyEtcd}, 3: {"pending-rollback", onlyCluster},
		},
		"after a rollback": {
			1: {"superseded", onlyCluster}, 2: {"superseded", onlyEtcd}, 3: {"deployed", onlyCluster},
		},
		"while an earlier chart upgrades":    {1: {"deployed", onlyEtcd}, 2: {"pending-upgrade", onlyCluster}},
		"cleanup on fail":                    {1: {"deployed", onlyCluster}, 2: {"failed", etcdAndCluster}},
		"cleanup on the second failure":      {1: {"deployed", onlyCluster}, 2: {"failed", etcdAndCluster}, 3: {"failed", onlyEtcd}},
		"a rollback with a short history":    {2: {"deployed", onlyEtcd}, 3: {"pending-rollback", onlyCluster}},
		"a rollback after many revisions":    {1234: {"deployed", onlyEtcd}, 1235: {"pending-rollback", onlyCluster}},
		"a rollback after pruned failures":   {1: {"deployed", onlyEtcd}, 22: {"pending-rollback", onlyCluster}},
		"cleanup after failures were pruned": {2: {"deployed", onlyCluster}, 21: {"failed", onlyEtcd}, 22: {"failed", onlyEtcd}},
	} {
		t.Run(name, func(t *testing.T) {
			p := installedByHelm(t, "tenant", history)
			require.Nil(t, p.deleteEtcd())
			require.True(t, p.hasCluster())
			require.NotContains(t, p.cluster().Annotations, gitopsv1alpha1.AnnotationWrapper)
		})
	}
}

func TestAReleaseThatGivesUpTheClusterStillDeletesIt(t *testing.T) {
	for name, history := range map[string]helmHistory{
		"an uninstall after a failed upgrade": {1: {"deployed", onlyCluster}, 2: {"uninstalling", etcdAndCluster}},
		"an uninstall that keeps the history": {1: {"superseded", onlyCluster}, 2: {"uninstalled", etcdAndCluster}},
		"an uninstall that has ended":         {},
		"a chart that only drops its Etcd": {
			1: {"superseded", onlyCluster}, 2: {"deployed", onlyEtcd}, 3: {"pending-upgrade", anotherCluster},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := installedByHelm(t, "tenant", history)
			require.Nil(t, p.deleteEtcd())
			require.False(t, p.hasCluster())
		})
	}
}

// The HelmRelease does not list a revision that is still pending.
func TestARollbackByFluxKeepsTheCluster(t *testing.T) {
	for _, storageNamespace := range []string{"tenant", "flux-system"} {
		t.Run(storageNamespace, func(t *testing.T) {
			p := installedByHelm(t, storageNamespace, helmHistory{
				62: {"superseded", onlyCluster},
				63: {"superseded", etcdAndCluster},
				64: {"superseded", onlyEtcd},
				65: {"deployed", onlyEtcd},
				66: {"pending-rollback", onlyCluster},
			})
			release := &fluxv2.HelmRelease{Namespace: "flux-system", Name: "tenant-app"}
			release.Status.StorageNamespace = storageNamespace
			release.Status.History = []fluxv2.Snapshot{{Name: "app", Namespace: "tenant", Version: 65, Status: "deployed"}}
			require.NoError(t, p.Create(t.Context(), release))
			p.commit(func(e *gitopsv1alpha1.Etcd) {
				e.Labels = map[string]string{fluxv2.LabelNamespace: release.Namespace, fluxv2.LabelName: release.Name}
			})

			require.Nil(t, p.deleteEtcd())
			require.True(t, p.hasCluster())
		})
	}
}

func TestAllowDeletionDoesNotOverrideARollback(t *testing.T) {
	p := installedByHelm(t, "tenant", helmHistory{1: {"deployed", onlyEtcd}, 2: {"pending-rollback", onlyCluster}})
	p.commit(annotate(gitopsv1alpha1.AnnotationAllowDeletion, "true"))
	require.Nil(t, p.deleteEtcd())
	require.True(t, p.hasCluster())
}

// failingReader is a fake that cannot read the objects whose names have a prefix.
type failingReader struct {
	client.Reader
	prefix string
}

func (r failingReader) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if strings.HasPrefix(key.Name, r.prefix) {
		return errors.New("request timed out")
	}
	return r.Reader.Get(ctx, key, o, opts...)
}

func TestDeletionWaitsWhileTheReleaseCannotBeRead(t *testing.T) {
	for name, c := range map[string]struct {
		unreadable string
		end        func(*fakePlatform)
		kept       bool
	}{
		"the error ends": {"sh.helm.release", func(p *fakePlatform) { p.reconciler.Uncached = deps.Uncached{Reader: p.Client} }, false},
		"the policy is Keep": {"tenant-app", func(p *fakePlatform) {
			p.commit(annotate(gitopsv1alpha1.AnnotationDeletionPolicy, "Keep"))
		}, true},
		"the deletion is allowed": {helm.SecretName("app", 2), func(p *fakePlatform) {
			p.commit(annotate(gitopsv1alpha1.AnnotationAllowDeletion, "true"))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := installedByHelm(t, "tenant", helmHistory{1: {"deployed", onlyEtcd}, 2: {"uninstalling", onlyEtcd}})
			p.commit(func(e *gitopsv1alpha1.Etcd) {
				e.Labels = map[string]string{fluxv2.LabelNamespace: "tenant", fluxv2.LabelName: "tenant-app"}
			})
			p.reconciler.Uncached = deps.Uncached{Reader: failingReader{p.Client, c.unreadable}}
			ready := p.deleteEtcd()
			require.True(t, p.hasCluster())
			require.Regexp(t, "request timed out.*deletion-policy=Keep.*allow-deletion=true", ready.Message)

			c.end(p)
			require.Nil(t, p.settle())
			require.Equal(t, c.kept, p.hasCluster())
		})
	}
}
