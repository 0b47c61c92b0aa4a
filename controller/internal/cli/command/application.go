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

// Target is the etcd or the Kubernetes application that the flags name. Both may be empty.
type Target struct{ Etcd, Kubernetes string }

// AddTargetFlags adds --etcd and --kubernetes to a command.
func (e *Env) AddTargetFlags(cmd *cobra.Command, t *Target) {
	e.AddEtcdFlag(cmd, &t.Etcd)
	cmd.Flags().StringVar(&t.Kubernetes, "kubernetes", "",
		"The `name` of a Kubernetes application, in place of an etcd (default: the only one of a namespace without an etcd)")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("kubernetes", e.Complete(kubernetesNames)))
	cmd.MarkFlagsMutuallyExclusive("etcd", "kubernetes")
}

// Matches reports whether an application is the named one. Any is, if none is named.
func (t Target) Matches(app corev1.TypedLocalObjectReference) bool {
	return t == Target{} || t == TargetOf(app)
}

// TargetOf returns the flags for an application. They are empty for other kinds.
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
		ref.Kind, ref.Name = backupsv1alpha1.KubernetesApplicationKind, t.Kubernetes
	}
	return ref
}

// Find completes an empty target with the namespace's only etcd or, if it has none, with its only Kubernetes application.
func (t Target) Find(ctx context.Context, r client.Reader, namespace string) (_ Target, err error) {
	if t.Kubernetes != "" {
		return t, nil
	}
	if t.Etcd, err = FindEtcd(ctx, r, namespace, t.Etcd); err == nil || ExitCode(err) == ExitUsage {
		return t, err
	}
	switch names, _ := kubernetesNames(ctx, r, namespace); len(names) { // the error about etcds stands for both
	case 0:
		if ExitCode(err) == ExitNotFound {
			err = fmt.Errorf("%w. For a cluster on an ancestor's etcd, set --kubernetes", err)
		}
		return t, err
	case 1:
		return Target{Kubernetes: names[0]}, nil
	default:
		return t, Errorf(ExitUsage, "namespace %s has several Kubernetes applications: %s. Select one with --kubernetes",
			namespace, strings.Join(names, ", "))
	}
}

// References returns the Backups of the target, or of all Kubernetes applications if it is empty, newest first.
func (t Target) References(ctx context.Context, r client.Reader, namespace string) (all []*backupsv1alpha1.Backup, _ error) {
	err := Each(ctx, r, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		if backupstrategy.IsReference(b) && t.Matches(b.Spec.ApplicationRef) && deletionmark.IsUsable(b) {
			all = append(all, b.DeepCopy())
		}
	}, client.InNamespace(namespace))
	slices.SortStableFunc(all, func(a, b *backupsv1alpha1.Backup) int { return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time) })
	return all, err
}

// kubernetesNames returns the applications that have a Backup or a Plan of ours. If there are none, it returns all that the
// controller has assessed.
func kubernetesNames(ctx context.Context, r client.Reader, namespace string) ([]string, error) {
	names := sets.New[string]()
	references, err := Target{}.References(ctx, r, namespace)
	for _, b := range references {
		names.Insert(b.Spec.ApplicationRef.Name)
	}
	err = errors.Join(err, Each(ctx, r, &backupsv1alpha1.PlanList{}, func(p *backupsv1alpha1.Plan) {
		if p.IsDelegated() {
			names.Insert(p.Spec.ApplicationRef.Name)
		}
	}, client.InNamespace(namespace)))
	if err == nil && len(names) == 0 {
		// The kind may be missing, or the user's Role may predate it.
		_ = Each(ctx, r, &protectionv1alpha1.KubernetesProtectionList{}, func(p *protectionv1alpha1.KubernetesProtection) {
			names.Insert(p.Name)
		}, client.InNamespace(namespace))
	}
	return sets.List(names), err
}
