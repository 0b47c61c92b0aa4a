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
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/jobcache"
)

// cacheSelectors keep out of the cache what nobody reads.
func cacheSelectors(own string) map[client.Object]cache.ByObject {
	selectors := restorejob.CacheSelectors()
	maps.Copy(selectors, jobcache.CacheSelectors())
	selectors[&coordinationv1.Lease{}] = cache.ByObject{Field: fields.OneTermEqualSelector("metadata.name", cozystack.LeaseName)}
	selectors[&batchv1.Job{}] = cache.ByObject{Namespaces: map[string]cache.Config{own: {}}, Label: labels.SelectorFromSet(labels.Set{cozystack.LabelHandBack: "true"})}
	return selectors
}

// trim takes off what is not read from the cache: managed fields, which are the greater part of an EtcdCluster, and of a HelmRelease all but its values, as a platform
// has one for each application of each tenant.
func trim(o any) (any, error) {
	if object, err := meta.Accessor(o); err == nil {
		object.SetManagedFields(nil)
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

// fillRecheck is how often a kind is looked for that is not served yet.
const fillRecheck = 10 * time.Second

// filled tells whether a leader has all that its jobs need in its cache. A replica that waits for the Lease has nothing to fill.
type filled struct {
	cache   cache.Cache
	elected <-chan struct{}
	why     atomic.Pointer[string] // empty: ready
}

func newFilled(mgr ctrl.Manager) *filled {
	f := &filled{cache: mgr.GetCache(), elected: mgr.Elected()}
	f.say("")
	return f
}

func (f *filled) say(why string) { f.why.Store(&why) }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*filled) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (f *filled) Start(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-f.elected:
	}
	f.say("the caches are being filled")
	for _, o := range []client.Object{
		&backupsv1alpha1.BackupJob{}, &backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.BackupClass{},
		&etcdv1alpha2.EtcdSnapshot{}, &etcdv1alpha2.EtcdMember{}, etcdv1alpha2.WholeCluster(),
	} {
		for {
			if _, err := f.cache.GetInformer(ctx, o); err == nil {
				break
			}
			select { // its kind is not served yet
			case <-ctx.Done():
				return nil
			case <-time.After(fillRecheck):
			}
		}
	}
	f.say("")
	return nil
}

// check is the readiness detail.
func (f *filled) check(*http.Request) error {
	if why := *f.why.Load(); why != "" {
		return errors.New(why)
	}
	return nil
}
