package command

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// AddEtcdFlag adds --etcd to a command. Pass its value to FindEtcd.
func (e *Env) AddEtcdFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "etcd", "", "The etcd's `name`, if the namespace has more than one")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("etcd", e.Complete(etcdNames)))
}

// FindEtcd returns the name of the namespace's only etcd, or name if that is set. The EtcdCluster need not exist.
func FindEtcd(ctx context.Context, r client.Reader, namespace, name string) (string, error) {
	if name != "" {
		if !backupsv1alpha1.PossibleName(name) {
			return "", Errorf(ExitUsage, "--etcd %q is not the name of an object", name)
		}
		return name, nil
	}
	names, err := etcdNames(ctx, r, namespace)
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		if applications, _ := kubernetesNames(ctx, r, namespace); len(applications) > 0 { // otherwise the error below applies
			return "", Errorf(ExitNotFound, "no etcd found in namespace %s, and this command is for an etcd's administrator. "+
				"For a Kubernetes application (%s), use status, backups, backup, restore or undelete", namespace, strings.Join(applications, ", "))
		}
		return "", Errorf(ExitNotFound, "no etcd found in namespace %s. Select another namespace with -n, or list all with '%s status -A'",
			namespace, Name)
	case len(names) > 1:
		return "", Errorf(ExitUsage, "namespace %s has several etcds: %s. Select one with --etcd", namespace, strings.Join(names, ", "))
	}
	return names[0], nil
}

// etcdNames returns the names of the EtcdClusters. There are none during a restore, and a user may be unable to list them. Then it returns
// the etcds that Plans refer to, or else those that Backups refer to.
func etcdNames(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
	names := sets.New[string]()
	add := func(ref corev1.TypedLocalObjectReference) {
		if backupstrategy.IsEtcdApplication(ref) {
			names.Insert(ref.Name)
		}
	}
	visit := func(o client.Object) {
		switch o := o.(type) {
		case *backupsv1alpha1.Plan:
			add(o.Spec.ApplicationRef)
		case *backupsv1alpha1.Backup:
			add(o.Spec.ApplicationRef)
		default:
			names.Insert(o.GetName())
		}
	}
	var skipped error
	for _, list := range []client.ObjectList{&etcdv1alpha2.EtcdClusterList{}, &backupsv1alpha1.PlanList{}, &backupsv1alpha1.BackupList{}} {
		err := Each(ctx, r, list, visit, client.InNamespace(namespace))
		switch {
		case apierrors.IsForbidden(err), meta.IsNoMatchError(err):
			skipped = cmp.Or(skipped, err)
		case err != nil:
			return nil, err
		case len(names) > 0:
			return sets.List(names), nil
		}
	}
	return nil, skipped
}

// Application returns the reference to an etcd, as BackupJobs and Plans have it.
func Application(etcd string) corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: etcd,
	}
}

// RefersTo reports whether an application is the etcd with this name.
func RefersTo(app corev1.TypedLocalObjectReference, etcd string) bool {
	return backupstrategy.IsEtcdApplication(app) && app.Name == etcd
}
