package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// Target is the etcd or the Kubernetes application that the flags name. At most one of the fields is set.
type Target struct{ Etcd, Kubernetes string }

// AddTargetFlags adds --etcd and --kubernetes to a command.
func (e *Env) AddTargetFlags(cmd *cobra.Command, t *Target) {
	e.AddEtcdFlag(cmd, &t.Etcd)
	cmd.Flags().StringVar(&t.Kubernetes, "kubernetes", "",
		"The `name` of a Kubernetes application, in place of an etcd "+
			"(default: the one that owns the namespace's only etcd, or the only one of a namespace without an etcd)")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("kubernetes", e.Complete(kubernetesNames)))
	cmd.MarkFlagsMutuallyExclusive("etcd", "kubernetes")
}

// Matches reports whether an application is the target. An empty target matches every application.
func (t Target) Matches(app corev1.TypedLocalObjectReference) bool {
	return t == Target{} || t == TargetOf(app)
}

// TargetOf returns the target that selects an application. It is empty unless that is an etcd or a Kubernetes
// application.
func TargetOf(app corev1.TypedLocalObjectReference) Target {
	switch {
	case backupstrategy.IsEtcdApplication(app):
		return Target{Etcd: app.Name}
	case backupstrategy.IsKubernetesApplication(app):
		return Target{Kubernetes: app.Name}
	}
	return Target{}
}

// Flag returns the flag that selects the target.
func (t Target) Flag() string {
	if t.Kubernetes != "" {
		return "--kubernetes=" + t.Kubernetes
	}
	return "--etcd=" + t.Etcd
}

// Ref returns the reference to the target, as BackupJobs and Plans have it.
func (t Target) Ref() corev1.TypedLocalObjectReference {
	ref := Application(t.Etcd)
	if t.Kubernetes != "" {
		ref.Kind = backupsv1alpha1.KubernetesApplicationKind
		ref.Name = t.Kubernetes
	}
	return ref
}

// Find fills in an empty target with the namespace's only etcd. If that is the own etcd of a Kubernetes application,
// it takes that application, unless there is another. If the namespace has no etcd, it takes the only Kubernetes
// application.
func (t Target) Find(ctx context.Context, r client.Reader, namespace string) (Target, error) {
	const anyControlPlane = ""
	found, err := t.FindPreferringEtcd(ctx, r, namespace, anyControlPlane)
	if err != nil || t.Etcd != "" || found.Etcd == "" {
		return found, err
	}
	application, err := applicationOwning(ctx, r, namespace, found.Etcd)
	if application == "" {
		return found, err
	}

	// An older application may run on an ancestor's etcd, and was the default until this one was created.
	known, err := kubernetesNames(ctx, r, namespace)
	if err != nil && !isUnreadable(err) {
		return Target{}, err
	}
	if applications := sortedUnique(append(known, application)); len(applications) > 1 {
		return Target{}, severalApplicationsError(namespace, applications)
	}
	return Target{Kubernetes: application}, nil
}

func severalApplicationsError(namespace string, applications []string) error {
	return Errorf(ExitUsage, "namespace %s has several Kubernetes applications: %s. Select one with --kubernetes",
		namespace, strings.Join(applications, ", "))
}

// FindPreferringEtcd is like Find, for a command with options that only an etcd accepts. It takes an application's own
// etcd, and not the application. controlPlane is the value of --control-plane, which decides among several etcds.
func (t Target) FindPreferringEtcd(
	ctx context.Context, r client.Reader, namespace, controlPlane string,
) (Target, error) {
	if t.Kubernetes != "" {
		return t, nil
	}
	etcd, etcdErr := FindEtcdOf(ctx, r, namespace, t.Etcd, controlPlane)
	if etcdErr == nil {
		return Target{Etcd: etcd}, nil
	}
	if t.Etcd != "" {
		return Target{}, etcdErr
	}
	if hasSeveralEtcds := ExitCode(etcdErr) == ExitUsage; hasSeveralEtcds {
		return Target{}, offerApplications(ctx, r, namespace, etcdErr)
	}

	// If the applications cannot be listed either, the error about etcds is enough.
	applications, _ := kubernetesNames(ctx, r, namespace)
	if len(applications) == 1 {
		return Target{Kubernetes: applications[0]}, nil
	}
	if len(applications) > 1 {
		return Target{}, severalApplicationsError(namespace, applications)
	}
	if ExitCode(etcdErr) == ExitNotFound {
		return Target{}, fmt.Errorf("%w. For a cluster on an ancestor's etcd, set --kubernetes", etcdErr)
	}
	return Target{}, etcdErr
}

// offerApplications adds --kubernetes to the error about several etcds, if the namespace has Kubernetes applications.
func offerApplications(ctx context.Context, r client.Reader, namespace string, severalEtcds error) error {
	// What cannot be read only shortens the advice.
	known, _ := kubernetesNames(ctx, r, namespace)
	applications := sets.New(known...)
	etcds, _ := etcdNames(ctx, r, namespace)
	for _, etcd := range etcds {
		if application, _ := applicationOwning(ctx, r, namespace, etcd); application != "" {
			applications.Insert(application)
		}
	}
	if len(applications) == 0 {
		return severalEtcds
	}
	return fmt.Errorf("%w, or a Kubernetes application with --kubernetes: %s",
		severalEtcds, strings.Join(sets.List(applications), ", "))
}

// References returns the usable Backups of a Kubernetes application, newest first. Such a Backup is a reference to a
// Backup of the application's etcd. An empty target selects all applications in the namespace.
func (t Target) References(ctx context.Context, r client.Reader, namespace string) ([]*backupsv1alpha1.Backup, error) {
	var references []*backupsv1alpha1.Backup
	err := Each(ctx, r, &backupsv1alpha1.BackupList{}, func(backup *backupsv1alpha1.Backup) {
		ofTarget := backupstrategy.KindOf(backup).IsReference() && t.Matches(backup.Spec.ApplicationRef)
		if ofTarget && deletionmark.IsUsable(backup) {
			references = append(references, backup.DeepCopy())
		}
	}, client.InNamespace(namespace))

	slices.SortStableFunc(references, func(a, b *backupsv1alpha1.Backup) int {
		return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time)
	})
	return references, err
}

// kubernetesNames returns the Kubernetes applications that have a Backup or a Plan of this controller. If there are
// none, it returns the applications that have a KubernetesProtection. It can return names together with an error.
func kubernetesNames(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
	names := sets.New[string]()
	references, backupsErr := Target{}.References(ctx, r, namespace)
	for _, backup := range references {
		names.Insert(backup.Spec.ApplicationRef.Name)
	}
	plansErr := Each(ctx, r, &backupsv1alpha1.PlanList{}, func(plan *backupsv1alpha1.Plan) {
		// A Plan is delegated if it is for a Kubernetes application and this controller handles it.
		if plan.IsDelegated() {
			names.Insert(plan.Spec.ApplicationRef.Name)
		}
	}, client.InNamespace(namespace))
	if err := errors.Join(backupsErr, plansErr); err != nil {
		return sets.List(names), err
	}

	if len(names) == 0 {
		// The error is ignored because the CRD may be missing, or the user's Role may be older than the kind.
		protections := &protectionv1alpha1.KubernetesProtectionList{}
		_ = Each(ctx, r, protections, func(protection *protectionv1alpha1.KubernetesProtection) {
			names.Insert(protection.Name)
		}, client.InNamespace(namespace))
	}
	return sets.List(names), nil
}

// CheckExists returns an error with ExitNotFound if the namespace lacks the target, or has no application at all. It
// returns nil if that is unknown, as for a user who may not list them.
func (t Target) CheckExists(ctx context.Context, r client.Reader, namespace string) error {
	if t == (Target{}) {
		if _, err := t.Find(ctx, r, namespace); ExitCode(err) == ExitNotFound {
			return err
		}
		return nil
	}

	find, kind := etcdNames, "etcd"
	if t.Kubernetes != "" {
		find, kind = kubernetesNames, "Kubernetes application"
	}
	name := t.Ref().Name
	if names, err := find(ctx, r, namespace); err == nil && !slices.Contains(names, name) {
		return Errorf(ExitNotFound, "namespace %s has no %s %q", namespace, kind, name)
	}
	return nil
}
