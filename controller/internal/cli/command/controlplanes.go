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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// CompleteControlPlanes completes the control planes in a Backup, as NAMESPACE/NAME. If the Backup does not list them,
// it completes the control planes that use the Backup's etcd now. If backupName is empty or the Backup cannot be read,
// it completes the control planes of all etcds in the namespace.
func (e *Env) CompleteControlPlanes(backupName string) cobra.CompletionFunc {
	return e.Complete(func(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
		backup := backupIfReadable(ctx, r, namespace, backupName)
		if backup == nil {
			etcds, _ := etcdNames(ctx, r, namespace)
			return currentControlPlanes(ctx, r, namespace, etcds...)
		}

		listed := backupstrategy.ControlPlanesIn(backup)
		if !listed.Recorded() {
			return currentControlPlanes(ctx, r, namespace, backup.Spec.ApplicationRef.Name)
		}
		return validNamesOf(listed), nil
	})
}

// backupIfReadable returns a Backup, or nil if the name is empty or invalid, or the Backup cannot be read.
func backupIfReadable(ctx context.Context, r client.Reader, namespace, name string) *backupsv1alpha1.Backup {
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	backup := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, backup); err != nil {
		return nil
	}
	return backup
}

// ControlPlanesOf returns the control planes that a Backup lists, plus those that use its etcd now. It leaves out the
// current ones that the user may not see. complete is false if the Backup has no list.
func ControlPlanesOf(ctx context.Context, r client.Reader, b *backupsv1alpha1.Backup) (names []string, complete bool) {
	listed := backupstrategy.ControlPlanesIn(b)
	current, _ := currentControlPlanes(ctx, r, b.Namespace, b.Spec.ApplicationRef.Name)
	return sortedUnique(append(current, validNamesOf(listed)...)), listed.Recorded()
}

// validNamesOf returns NAMESPACE/NAME of each listed control plane whose name is valid. The list may come from a bucket
// that tenants write to, and a shell inserts a completion as it is.
func validNamesOf(listed backupstrategy.ControlPlanes) (names []string) {
	for _, controlPlane := range listed {
		nameIsValid := len(validation.IsDNS1123Subdomain(controlPlane.Name)) == 0
		if nameIsValid && isNamespaceName(controlPlane.Namespace) {
			names = append(names, controlPlane.QualifiedName())
		}
	}
	return names
}

// currentControlPlanes returns the control planes that use the etcds now. Finding them needs cluster-wide permissions.
// For a user without those, it returns the control planes in the namespace instead.
func currentControlPlanes(ctx context.Context, r client.Reader, namespace string, etcds ...string) ([]string, error) {
	var names []string
	add := func(controlPlane *kamajiv1alpha1.TenantControlPlane) {
		names = append(names, kamaji.QualifiedName(controlPlane))
	}

	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: r}}
	for _, etcd := range etcds {
		_, controlPlanes, err := finder.ControlPlanes(ctx, namespace, etcd)
		if apierrors.IsForbidden(err) {
			err = Each(ctx, r, &kamajiv1alpha1.TenantControlPlaneList{}, add, client.InNamespace(namespace))
		}
		if err != nil {
			return nil, err
		}
		for i := range controlPlanes {
			add(&controlPlanes[i])
		}
	}
	return sortedUnique(names), nil
}

// sortedUnique sorts names in place, and removes duplicates.
func sortedUnique(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
