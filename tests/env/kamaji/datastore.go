package kamaji

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// reconcileStore maintains the finalizer and the status of a DataStore.
func (c *Controller) reconcileStore(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if c.isFrozen() {
		return ctrl.Result{RequeueAfter: frozenRecheck}, nil
	}
	ds := &kamajiv1alpha1.DataStore{}
	if err := c.client.Get(ctx, req.NamespacedName, ds); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if ds.DeletionTimestamp.IsZero() && !controllerutil.ContainsFinalizer(ds, kamajiv1alpha1.DataStoreFinalizer) {
		return ctrl.Result{}, c.finalizer(ctx, ds, controllerutil.AddFinalizer, kamajiv1alpha1.DataStoreFinalizer)
	}

	users, err := c.usedBy(ctx, ds.Name)
	if err != nil {
		return ctrl.Result{}, err
	}
	before := ds.Status.DeepCopy()
	ds.Status.UsedBy = users
	if !ds.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, c.releaseStore(ctx, ds)
	}
	c.validate(ctx, ds)
	if equality.Semantic.DeepEqual(before, &ds.Status) {
		return ctrl.Result{}, nil
	}
	// Use Update: status.ready is required, and a merge patch would omit it when false.
	return ctrl.Result{}, c.client.Status().Update(ctx, ds)
}

// releaseStore removes the finalizer of a deleted DataStore once no control plane's status names it. Kamaji 26.3.6 does
// so only if the deletion was blocked before: a DataStore that was unused when it was deleted keeps its finalizer
// forever.
func (c *Controller) releaseStore(ctx context.Context, ds *kamajiv1alpha1.DataStore) error {
	if len(ds.Status.UsedBy) == 0 {
		wasBlocked := meta.IsStatusConditionFalse(ds.Status.Conditions,
			kamajiv1alpha1.ConditionDataStoreAllowedDeletion)
		if c.opts.Mode == Unwatching && !wasBlocked {
			ds.Status.ObservedGeneration = ds.Generation
			return c.client.Status().Update(ctx, ds)
		}
		return c.finalizer(ctx, ds, controllerutil.RemoveFinalizer, kamajiv1alpha1.DataStoreFinalizer)
	}
	meta.SetStatusCondition(&ds.Status.Conditions, metav1.Condition{
		Type:               kamajiv1alpha1.ConditionDataStoreAllowedDeletion,
		Status:             metav1.ConditionFalse,
		Reason:             "DataStoreStillUsed",
		ObservedGeneration: ds.Generation,
		Message:            "The DataStore is still used by a TenantControlPlane.",
	})
	return c.client.Status().Update(ctx, ds)
}

// validate checks that the referenced Secrets exist. It does not check their content.
func (c *Controller) validate(ctx context.Context, ds *kamajiv1alpha1.DataStore) {
	condition := metav1.Condition{
		Type:               kamajiv1alpha1.ConditionDataStoreValidation,
		Status:             metav1.ConditionTrue,
		Reason:             "DataStoreIsValid",
		ObservedGeneration: ds.Generation,
	}
	if err := missing(ctx, c.client, ds); err != nil {
		condition.Status = metav1.ConditionFalse
		condition.Reason = "TLSConfigurationValidationFailed"
		condition.Message = err.Error()
	}
	meta.SetStatusCondition(&ds.Status.Conditions, condition)
	ds.Status.Ready = condition.Status == metav1.ConditionTrue
	ds.Status.ObservedGeneration = ds.Generation
}

// usedBy lists the control planes whose status, not spec, names the DataStore.
func (c *Controller) usedBy(ctx context.Context, name string) ([]string, error) {
	list := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := c.client.List(ctx, list); err != nil {
		return nil, err
	}
	var users []string
	for i := range list.Items {
		if tcp := &list.Items[i]; tcp.Status.Storage.DataStoreName == name {
			users = append(users, tcp.Namespace+"/"+tcp.Name)
		}
	}
	slices.Sort(users)
	return users, nil
}

type reference struct {
	what string
	ref  kamajiv1alpha1.ContentRef
}

// references returns the content references that an etcd DataStore needs.
func references(ds *kamajiv1alpha1.DataStore) []reference {
	t := ds.Spec.TLSConfig
	if t == nil {
		return nil
	}
	refs := []reference{{"CA certificate", t.CertificateAuthority.Certificate}}
	if t.CertificateAuthority.PrivateKey != nil {
		refs = append(refs, reference{"CA private key", *t.CertificateAuthority.PrivateKey})
	}
	if t.ClientCertificate != nil {
		refs = append(refs, reference{"client certificate", t.ClientCertificate.Certificate},
			reference{"client private key", t.ClientCertificate.PrivateKey})
	}
	return refs
}

// missing returns an error for the first reference whose Secret does not exist. Missing keys are only detected when a
// tenant is set up.
func missing(ctx context.Context, c client.Reader, ds *kamajiv1alpha1.DataStore) error {
	for _, r := range references(ds) {
		if len(r.ref.Content) > 0 {
			continue
		}
		if _, err := secretOf(ctx, c, r.ref); err != nil {
			return fmt.Errorf("%s is not valid, %w", r.what, err)
		}
	}
	return nil
}

// finalizer adds or removes one finalizer and leaves the others unchanged.
func (c *Controller) finalizer(
	ctx context.Context, obj client.Object, change func(client.Object, string) bool, name string,
) error {
	before, ok := obj.DeepCopyObject().(client.Object)
	if !ok || !change(obj, name) {
		return nil
	}
	err := c.client.Patch(ctx, obj, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	return client.IgnoreNotFound(err)
}
