package main

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync/atomic"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// cacheSelectors exclude objects that are never read from the cache.
func cacheSelectors(namespace string) map[client.Object]cache.ByObject {
	selectors := restorejob.CacheSelectors()
	maps.Copy(selectors, jobcache.CacheSelectors())
	selectors[&coordinationv1.Lease{}] = cache.ByObject{
		Field: fields.OneTermEqualSelector("metadata.name", cozystack.LeaseName),
	}
	selectors[&batchv1.Job{}] = cache.ByObject{
		Namespaces: map[string]cache.Config{namespace: {}},
		Label:      labels.SelectorFromSet(labels.Set{cozystack.LabelHandBack: "true"}),
	}
	selectors[&corev1.ConfigMap{}] = cache.ByObject{
		Namespaces: map[string]cache.Config{namespace: {}},
		Label:      labels.SelectorFromSet(labels.Set{changelogstate.Label: "true"}),
	}
	return selectors
}

// trim drops fields that are never read from the cache. Managed fields are most of an EtcdCluster's size. A DataStore
// may hold private keys. A HelmRelease keeps only its metadata and values, because a platform has one for each
// application of each tenant.
func trim(o any) (any, error) {
	if object, err := meta.Accessor(o); err == nil {
		object.SetManagedFields(nil)
	}
	if store, ok := o.(*kamajiv1alpha1.DataStore); ok {
		store.Spec.BasicAuth = nil
		store.Spec.TLSConfig = nil
	}

	u, ok := o.(*unstructured.Unstructured)
	if !ok || u.GroupVersionKind() != fluxv2.GroupVersion.WithKind("HelmRelease") {
		return o, nil
	}
	delete(u.Object, "status")
	if spec, ok := u.Object["spec"].(map[string]any); ok {
		u.Object["spec"] = map[string]any{"values": spec["values"]}
	}
	return u, nil
}

// informerRetry is the polling interval for a kind that is not served yet.
const informerRetry = 10 * time.Second

// pollAtOnce makes wait.PollUntilContextCancel check its condition before the first interval has passed.
const pollAtOnce = true

// cacheSync makes the leader unready until its caches have synced. A standby replica has none to sync.
type cacheSync struct {
	cache   cache.Cache
	elected <-chan struct{}
	syncing atomic.Bool
	synced  atomic.Bool
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*cacheSync) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (c *cacheSync) Start(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-c.elected:
	}

	c.syncing.Store(true)
	required := []client.Object{
		&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.BackupClass{},
		&etcdv1alpha2.EtcdSnapshot{}, &etcdv1alpha2.EtcdMember{}, etcdv1alpha2.WholeCluster(),
	}
	for _, o := range required {
		// GetInformer waits until the cache has synced. It fails while the kind is not served.
		synced := func(ctx context.Context) (bool, error) {
			_, err := c.cache.GetInformer(ctx, o)
			return err == nil, nil
		}
		if wait.Interrupted(wait.PollUntilContextCancel(ctx, informerRetry, pollAtOnce, synced)) {
			return nil
		}
	}
	c.syncing.Store(false)
	c.synced.Store(true)
	return nil
}

// checkSynced differs from check in that it also fails before the caches begin to sync.
func (c *cacheSync) checkSynced(*http.Request) error {
	if !c.synced.Load() {
		return errors.New("the caches have not synced")
	}
	return nil
}

// check is the readiness check.
func (c *cacheSync) check(*http.Request) error {
	if c.syncing.Load() {
		return errors.New("the caches are syncing")
	}
	return nil
}
