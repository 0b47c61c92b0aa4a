package gitops

import (
	"cmp"
	"context"
	"maps"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// fieldOwner is the name under which Etcds are followed.
const fieldOwner = client.FieldOwner("cozy-etcd-gitops")

func (p *reconcileContext) hold(ctx context.Context) error {
	return p.patchEtcd(ctx, controllerutil.AddFinalizer)
}
func (p *reconcileContext) letGo(ctx context.Context) error {
	return client.IgnoreNotFound(p.patchEtcd(ctx, controllerutil.RemoveFinalizer))
}

func (p *reconcileContext) patchEtcd(ctx context.Context, change func(client.Object, string) bool) error {
	before := p.etcd.DeepCopy()
	change(p.etcd, gitopsv1alpha1.Finalizer)
	return p.Client.Patch(ctx, p.etcd, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), fieldOwner)
}

func (p *reconcileContext) newCluster(spec map[string]any) *unstructured.Unstructured {
	u := etcdv1alpha2.WholeCluster()
	u.SetNamespace(p.etcd.Namespace)
	u.SetName(p.etcd.Name)
	u.Object["spec"] = spec
	p.markOn(u)
	return u
}

// create makes the cluster as the spec has it, and not as the dry run answered: defaults are the API server's own.
func (p *reconcileContext) create(ctx context.Context) error {
	return statemachine.ClassifyAPIError(p.Client.Create(ctx, p.wanted, fieldOwner), gitopsv1alpha1.ReasonSpecRefused, "create the EtcdCluster")
}

// Annotations by which Helm and Argo CD leave an object alone that is no longer in what they render.
const (
	helmPolicy  = "helm.sh/resource-policy"
	helmKeep    = "keep"
	argoSync    = "argocd.argoproj.io/sync-options"
	argoKeep    = "Prune=false"
	argoCompare = "argocd.argoproj.io/compare-options"
	argoIgnore  = "IgnoreExtraneous"
	argoOwn     = "argocd.argoproj.io/"
)

// release are the annotations by which Helm knows an object as that of a release. With them, a release can take its EtcdCluster back.
var release = []string{"meta.helm.sh/release-name", "meta.helm.sh/release-namespace"}

// mirrored are the annotations that the cluster has if, and only if, the Etcd has them.
var mirrored = []string{
	gitopsv1alpha1.AnnotationDefragment, gitopsv1alpha1.AnnotationDefragmentFree, gitopsv1alpha1.AnnotationDefragmentFull,
	opsv1alpha1.AnnotationAllowDowntime,
}

// markOn says on a cluster whose it is, and keeps it from being pruned. A release's labels come along: by them a restore finds the HelmRelease.
func (p *reconcileContext) markOn(u *unstructured.Unstructured) {
	labels, annotations := u.GetLabels(), u.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	if labels == nil {
		labels = map[string]string{}
	}
	maps.Copy(labels, p.etcd.Labels)
	maps.DeleteFunc(labels, func(name, _ string) bool { return strings.HasPrefix(name, argoOwn) })
	mode := opsv1alpha1.ChangesPolicy(p.etcd.Annotations[opsv1alpha1.AnnotationChanges])
	annotations[gitopsv1alpha1.AnnotationWrapper], annotations[opsv1alpha1.AnnotationChanges] = mode, cmp.Or(mode, opsv1alpha1.ChangesAutomatic)
	annotations[helmPolicy] = helmKeep
	annotations[argoSync], annotations[argoCompare] = with(annotations[argoSync], argoKeep), with(annotations[argoCompare], argoIgnore)
	for _, name := range release {
		if value := p.etcd.Annotations[name]; value != "" {
			annotations[name] = value
		}
	}
	for _, name := range mirrored {
		delete(annotations, name)
		if value := p.etcd.Annotations[name]; value != "" {
			annotations[name] = value
		}
	}
	u.SetLabels(labels)
	u.SetAnnotations(annotations)
}

// with adds an option to a list of Argo CD's.
func with(options, one string) string {
	switch {
	case options == "":
		return one
	case strings.Contains(","+options+",", ","+one+","):
		return options
	}
	return options + "," + one
}

func (p *reconcileContext) marked() bool {
	u := p.live.DeepCopy()
	p.markOn(u)
	return maps.Equal(u.GetLabels(), p.live.GetLabels()) && maps.Equal(u.GetAnnotations(), p.live.GetAnnotations())
}

func (p *reconcileContext) mark(ctx context.Context) error {
	return p.patchCluster(ctx, func(u *unstructured.Unstructured) error {
		p.markOn(u)
		return nil
	})
}

// write gives the cluster the next part of the spec.
func (p *reconcileContext) write(ctx context.Context) error {
	return p.patchCluster(ctx, func(u *unstructured.Unstructured) error { return p.next.copy(p.wanted, u) })
}

// withdraw gives the cluster the value back that its members run with.
func (p *reconcileContext) withdraw(ctx context.Context) error {
	return p.patchCluster(ctx, func(u *unstructured.Unstructured) error {
		spec, _ := p.former(p.next.what)
		raw, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
		if err != nil {
			return err
		}
		return p.next.copy(&unstructured.Unstructured{Object: map[string]any{"spec": raw}}, u)
	})
}

// ask makes the request of the next step. One that is there already has not reached the cache yet.
func (p *reconcileContext) ask(ctx context.Context) error {
	return client.IgnoreAlreadyExists(p.Client.Create(ctx, p.asked, fieldOwner))
}

// retract deletes exactly the version that was read: the request may have begun since.
func (p *reconcileContext) retract(ctx context.Context) error {
	return client.IgnoreNotFound(p.Client.Delete(ctx, p.obsolete, client.Preconditions{UID: &p.obsolete.UID, ResourceVersion: &p.obsolete.ResourceVersion}))
}

// patchCluster changes exactly the version that was read: a restore may have begun to capture it.
func (p *reconcileContext) patchCluster(ctx context.Context, change func(*unstructured.Unstructured) error) error {
	u := p.live.DeepCopy()
	if err := change(u); err != nil {
		return err
	}
	err := p.Client.Patch(ctx, u, client.MergeFromWithOptions(p.live, client.MergeFromWithOptimisticLock{}), fieldOwner)
	return statemachine.ClassifyAPIError(err, gitopsv1alpha1.ReasonSpecRefused, "change the EtcdCluster")
}

// deleteCluster deletes exactly the cluster that was looked at.
func (p *reconcileContext) deleteCluster(ctx context.Context) error {
	uid := p.live.GetUID()
	err := p.Client.Delete(ctx, p.live, client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}
