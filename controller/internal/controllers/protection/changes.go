package protection

import (
	"cmp"
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// coalesceDelay is how long a namespace waits after a change. The changes that follow within that time share its
// reconcile.
const coalesceDelay = 2 * time.Second

// enqueueChanged enqueues the namespaces of the etcds that the changed objects concern.
func (r *Reconciler) enqueueChanged(ctx context.Context, q queue, objects ...client.Object) {
	for _, object := range objects {
		for _, namespace := range r.namespacesOf(ctx, object) {
			r.noteChange(namespace)
			q.AddAfter(reconcile.Request{Namespace: namespace}, coalesceDelay)
		}
	}
}

// namespacesOf returns the namespaces of the etcds that an object concerns.
func (r *Reconciler) namespacesOf(ctx context.Context, object client.Object) []string {
	switch object := object.(type) {
	case *kamajiv1alpha1.DataStore:
		return kamaji.NamespacesOf(object)
	case *kamajiv1alpha1.TenantControlPlane:
		// A missing DataStore can be ignored. If it appears later, it has its own event.
		store := &kamajiv1alpha1.DataStore{}
		_ = r.Cached.Get(ctx, client.ObjectKey{Name: assessment.DataStoreOf(object)}, store)
		return kamaji.NamespacesOf(store)
	case *mirrorv1alpha1.BackupMirror:
		return r.namespacesWithReadOnlyMirror(ctx)
	default:
		return []string{object.GetNamespace()}
	}
}

// namespacesWithReadOnlyMirror returns the namespaces whose problem a change of a BackupMirror can end. The problem
// begins with a Backup, which has its own event.
func (r *Reconciler) namespacesWithReadOnlyMirror(ctx context.Context) []string {
	list := &protectionv1alpha1.EtcdProtectionList{}
	// The cache fails only while it starts or stops, and every namespace is assessed after a start.
	_ = r.Cached.List(ctx, list, client.UnsafeDisableDeepCopy)

	var namespaces []string
	for i := range list.Items {
		if protection := &list.Items[i]; assessment.HasReadOnlyMirror(protection.Status.Assessment) {
			namespaces = append(namespaces, protection.Namespace)
		}
	}
	return namespaces
}

// noteChange records that a namespace has a change which its EtcdProtections do not reflect yet.
func (r *Reconciler) noteChange(namespace string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if _, alreadyPending := r.pending[namespace]; !alreadyPending {
		r.pending[namespace] = r.Now()
	}
}

// beginAssessment records that a reconcile takes over a namespace's pending changes.
func (r *Reconciler) beginAssessment(namespace string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.started = true
	r.assessing = cmp.Or(r.pending[namespace], r.Now())
	// This reconcile may miss a change from now on, so such a change becomes pending for the next reconcile.
	delete(r.pending, namespace)
}

// endAssessment records the outcome of a reconcile.
func (r *Reconciler) endAssessment(namespace string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err != nil {
		r.failed.Insert(namespace)
	} else {
		r.failed.Delete(namespace)
	}
	r.assessing = time.Time{}
}

// storedThrough reports whether the reconciles for all changes up to a time have ended. The caller holds the mutex.
func (r *Reconciler) storedThrough(t time.Time) bool {
	for _, changedAt := range r.pending {
		if !changedAt.After(t) {
			return false
		}
	}
	return r.assessing.IsZero() || r.assessing.After(t)
}

// failedNamespaces returns the namespaces whose last reconcile has failed, in order.
func (r *Reconciler) failedNamespaces() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return sets.List(r.failed)
}
