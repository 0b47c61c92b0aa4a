package command

import (
	"cmp"
	"context"
	"path"
	"slices"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// AddEtcdFlag adds --etcd to a command. Pass its value to FindEtcd.
func (e *Env) AddEtcdFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "etcd", "", "The etcd's `name`, if the namespace has more than one")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("etcd", e.Complete(etcdNames)))
}

// FindEtcd returns name if that is set, and otherwise the name of the namespace's only etcd. The etcd's EtcdCluster
// need not exist.
func FindEtcd(ctx context.Context, r client.Reader, namespace, name string) (string, error) {
	const anyControlPlane = ""
	return FindEtcdOf(ctx, r, namespace, name, anyControlPlane)
}

// FindEtcdOf is like FindEtcd. Of several etcds, it returns the one with a control plane, which is NAME,
// NAMESPACE/NAME or empty.
func FindEtcdOf(ctx context.Context, r client.Reader, namespace, name, controlPlane string) (string, error) {
	if name != "" {
		if !backupsv1alpha1.PossibleName(name) {
			return "", Errorf(ExitUsage, "--etcd %q is not the name of an object", name)
		}
		return name, nil
	}

	names, err := etcdNames(ctx, r, namespace)
	if err != nil {
		return "", err
	}
	if len(names) == 0 {
		return "", noEtcdError(ctx, r, namespace)
	}
	if len(names) > 1 && controlPlane != "" {
		using, err := etcdsUsedBy(ctx, r, namespace, names, controlPlane)
		if err != nil {
			return "", err
		}
		if len(using) == 1 {
			return using[0], nil
		}
		return "", Errorf(ExitUsage,
			"namespace %s has several etcds: %s. --control-plane %q is not on exactly one of them. Select one with --etcd",
			namespace, strings.Join(names, ", "), controlPlane)
	}
	if len(names) > 1 {
		return "", Errorf(ExitUsage, "namespace %s has several etcds: %s. Select one with --etcd",
			namespace, strings.Join(names, ", "))
	}
	return names[0], nil
}

// etcdsUsedBy returns those of some etcds that have a control plane of this name. A tenant may not read Kamaji's objects,
// and a deleted control plane has none. The newest Backup that lists the control plane then decides.
func etcdsUsedBy(
	ctx context.Context, r client.Reader, namespace string, etcds []string, controlPlane string,
) ([]string, error) {
	selector := strings.Trim(controlPlane, "/ ")
	isSelected := func(qualified string) bool { return qualified == selector || path.Base(qualified) == selector }

	var using []string
	finder := &kamaji.Finder{Reader: deps.Uncached{Reader: r}}
	for _, etcd := range etcds {
		_, current, err := finder.ControlPlanes(ctx, namespace, etcd)
		if apierrors.IsForbidden(err) {
			break
		}
		if err != nil {
			return nil, err
		}
		for i := range current {
			if isSelected(kamaji.QualifiedName(&current[i])) {
				using = append(using, etcd)
			}
		}
	}
	if len(using) > 0 {
		return sortedUnique(using), nil
	}

	newestByControlPlane := map[string]backupsv1alpha1.BackupSpec{}
	err := Each(ctx, r, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		if !slices.Contains(etcds, TargetOf(b.Spec.ApplicationRef).Etcd) {
			return
		}
		for _, name := range validNamesOf(backupstrategy.ControlPlanesIn(b)) {
			if isSelected(name) && b.Spec.TakenAt.After(newestByControlPlane[name].TakenAt.Time) {
				newestByControlPlane[name] = b.Spec
			}
		}
	}, client.InNamespace(namespace))
	for _, newest := range newestByControlPlane {
		using = append(using, newest.ApplicationRef.Name)
	}
	return sortedUnique(using), err
}

// noEtcdError returns the error for a namespace without an etcd. If the namespace has Kubernetes applications, the
// error names the commands that work for those.
func noEtcdError(ctx context.Context, r client.Reader, namespace string) error {
	// If the applications cannot be listed, the general advice below applies.
	applications, _ := kubernetesNames(ctx, r, namespace)
	if len(applications) > 0 {
		return Errorf(ExitNotFound, "no etcd found in namespace %s, and this command is for an etcd's administrator. "+
			"For a Kubernetes application (%s), use status, backups, backup, restore or undelete",
			namespace, strings.Join(applications, ", "))
	}
	return Errorf(ExitNotFound,
		"no etcd found in namespace %s. Select another namespace with -n, or list all with '%s status -A'",
		namespace, Name)
}

// etcdNames returns the names of the etcds in a namespace. It tries EtcdClusters, then Plans, then Backups, and stops
// at the first kind that gives a name. The fallbacks are needed because there is no EtcdCluster during a restore, and
// because a user may not be allowed to list EtcdClusters. etcdNames skips a kind that is forbidden or not installed. It
// returns that error only if no other kind gives a name.
func etcdNames(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
	names := sets.New[string]()
	collect := func(object client.Object) {
		if name, ok := etcdNameOf(object); ok {
			names.Insert(name)
		}
	}

	lists := []client.ObjectList{
		&etcdv1alpha2.EtcdClusterList{}, &backupsv1alpha1.PlanList{}, &backupsv1alpha1.BackupList{},
	}
	var firstSkipped error
	for _, list := range lists {
		err := Each(ctx, r, list, collect, client.InNamespace(namespace))
		if apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
			firstSkipped = cmp.Or(firstSkipped, err)
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			return sets.List(names), nil
		}
	}
	return nil, firstSkipped
}

// etcdNameOf returns the name of an EtcdCluster, or of the etcd that a Plan or a Backup refers to. It reports false for
// a Plan or a Backup of another kind of application.
func etcdNameOf(object client.Object) (string, bool) {
	var app corev1.TypedLocalObjectReference
	switch object := object.(type) {
	case *backupsv1alpha1.Plan:
		app = object.Spec.ApplicationRef
	case *backupsv1alpha1.Backup:
		app = object.Spec.ApplicationRef
	default:
		return object.GetName(), true
	}
	return app.Name, backupstrategy.IsEtcdApplication(app)
}

// Application returns the reference to an etcd, as BackupJobs and Plans have it.
func Application(etcd string) corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     etcd,
	}
}

// RefersTo reports whether an application is the etcd with this name.
func RefersTo(app corev1.TypedLocalObjectReference, etcd string) bool {
	return backupstrategy.IsEtcdApplication(app) && app.Name == etcd
}
