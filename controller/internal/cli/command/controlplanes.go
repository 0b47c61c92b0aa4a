package command

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// CompleteControlPlanes completes the control planes in a Backup, as NAMESPACE/NAME. If the Backup's name is empty or it does not list
// them, it completes those that use the namespace's etcds now.
func (e *Env) CompleteControlPlanes(backup string) cobra.CompletionFunc {
	return e.Complete(func(ctx context.Context, r client.Reader, namespace string) (names []string, err error) {
		b := &backupsv1alpha1.Backup{}
		if !backupsv1alpha1.PossibleName(backup) || r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: backup}, b) != nil {
			etcds, _ := etcdNames(ctx, r, namespace)
			return currentControlPlanes(ctx, r, namespace, etcds...)
		}
		listed, recorded := backupstrategy.ControlPlanesOf(b)
		if !recorded {
			return currentControlPlanes(ctx, r, namespace, b.Spec.ApplicationRef.Name)
		}
		return namesOf(listed), nil
	})
}

// ControlPlanesOf returns the control planes that a Backup lists and those that use its etcd now, as far as the user may see them.
// complete reports whether the Backup has a list.
func ControlPlanesOf(ctx context.Context, r client.Reader, b *backupsv1alpha1.Backup) (names []string, complete bool) {
	listed, complete := backupstrategy.ControlPlanesOf(b)
	names, _ = currentControlPlanes(ctx, r, b.Namespace, b.Spec.ApplicationRef.Name)
	return slices.Compact(slices.Sorted(slices.Values(append(names, namesOf(listed)...)))), complete
}

func namesOf(listed []backupstrategy.ManifestControlPlane) (names []string) {
	for _, p := range listed {
		// The list may come from a bucket that tenants write, and a shell inserts what it is given.
		if len(validation.IsDNS1123Label(p.Namespace))+len(validation.IsDNS1123Subdomain(p.Name)) == 0 {
			names = append(names, p.Namespace+"/"+p.Name)
		}
	}
	return names
}

// currentControlPlanes returns the control planes that use the etcds. For a user who may not see that, it returns those of the namespace.
func currentControlPlanes(ctx context.Context, r client.Reader, namespace string, etcds ...string) (names []string, err error) {
	add := func(p *kamajiv1alpha1.TenantControlPlane) { names = append(names, kamaji.QualifiedName(p)) }
	for _, etcd := range etcds {
		_, users, err := (&kamaji.Finder{Reader: r}).ControlPlanes(ctx, namespace, etcd)
		if apierrors.IsForbidden(err) {
			err = Each(ctx, r, &kamajiv1alpha1.TenantControlPlaneList{}, add, client.InNamespace(namespace))
		}
		if err != nil {
			return nil, err
		}
		for i := range users {
			add(&users[i])
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}
