package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// pods starts a runner for each Pod that the node runs, and stops it when the Pod is deleted.
type pods struct{ *Node }

func (n *Node) setupPods(m ctrl.Manager) error {
	mounting := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, secret client.Object) []reconcile.Request {
		return n.podsThatMount(secret.GetNamespace(), secret.GetName())
	})
	return ctrl.NewControllerManagedBy(m).
		Named("loopback-pods-"+filepath.Base(n.opts.Dir)).
		WithOptions(controllerOptions()).
		For(&corev1.Pod{}).
		Watches(&corev1.Secret{}, mounting).
		Complete(pods{n})
}

// secretsRecheck is the retry interval while a fault holds back Secret updates.
const secretsRecheck = 200 * time.Millisecond

func (n *Node) podsThatMount(namespace, secret string) []reconcile.Request {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []reconcile.Request
	for _, r := range n.runners {
		if r.key.Namespace == namespace && r.mountsSecret(secret) {
			out = append(out, reconcile.Request{NamespacedName: r.key})
		}
	}
	return out
}

func (p pods) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pod := &corev1.Pod{}
	err := p.manager.GetCache().Get(ctx, req.NamespacedName, pod)
	gone := apierrors.IsNotFound(err)
	if err != nil && !gone {
		return ctrl.Result{}, err
	}
	p.abandonOthers(req.NamespacedName, pod.UID)
	if gone || !ours(pod) {
		return ctrl.Result{}, nil
	}

	r := p.runner(pod.UID)
	switch {
	case !pod.DeletionTimestamp.IsZero() && r != nil:
		r.terminate()
	case !pod.DeletionTimestamp.IsZero():
		return ctrl.Result{}, client.IgnoreNotFound(p.deleteNow(ctx, pod.ObjectMeta))
	case pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed:
	case r != nil && isPastDeadline(pod):
		r.shutDown(corev1.PodFailed)
	case r != nil:
		r.relabel(pod.Labels)
		if hold := p.opts.Hooks.HoldSecrets; hold != nil && hold(req.Namespace, req.Name) {
			return ctrl.Result{RequeueAfter: secretsRecheck}, nil
		}
		return ctrl.Result{}, r.refreshSecrets(ctx)
	default:
		return ctrl.Result{}, p.beginIfCurrent(ctx, pod)
	}
	return ctrl.Result{}, nil
}

// isPastDeadline reports whether a member's Pod has run for longer than spec.activeDeadlineSeconds. The node checks that
// only when the Pod changes.
func isPastDeadline(pod *corev1.Pod) bool {
	seconds := pod.Spec.ActiveDeadlineSeconds
	if owner := metav1.GetControllerOf(pod); seconds == nil || owner == nil || owner.Kind != "EtcdMember" {
		return false
	}
	return time.Since(pod.CreationTimestamp.Time) >= time.Duration(*seconds)*time.Second
}

// beginIfCurrent runs a Pod, unless the cache is behind: it may not show yet that the Pod has ended. The next event
// follows in that case.
func (p pods) beginIfCurrent(ctx context.Context, cached *corev1.Pod) error {
	pod := &corev1.Pod{}
	err := p.client.Get(ctx, client.ObjectKeyFromObject(cached), pod)
	if err == nil && pod.ResourceVersion == cached.ResourceVersion {
		p.begin(pod)
	}
	return client.IgnoreNotFound(err)
}

// ours reports whether this node runs the Pod. It only runs the Pods of members, snapshot Jobs, workers,
// EtcdOpsRequests and RestoreJobs.
func ours(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return pod.Labels[backupsv1alpha1.LabelStagingClaim] != ""
	}
	if owner.Kind == "Job" {
		return simulated(pod.Labels)
	}
	return slices.Contains([]string{"EtcdMember", "EtcdOpsRequest", "RestoreJob"}, owner.Kind)
}

func (n *Node) runner(uid types.UID) *runner {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.runners[uid]
}

func (n *Node) begin(pod *corev1.Pod) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := newRunner(n, pod)
	n.runners[pod.UID] = r
	n.wg.Go(func() {
		r.run()
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.runners, pod.UID)
	})
}

// abandonOthers stops the runners of previous Pods with this name, as a kubelet does after a forced deletion.
func (n *Node) abandonOthers(key types.NamespacedName, currentUID types.UID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for uid, r := range n.runners {
		if r.key == key && uid != currentUID {
			r.abandon()
		}
	}
}

// deleteNow deletes a Pod whose containers have exited, without a grace period.
func (n *Node) deleteNow(ctx context.Context, pod metav1.ObjectMeta) error {
	return n.client.Delete(ctx, &corev1.Pod{Namespace: pod.Namespace, Name: pod.Name},
		client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID})
}
