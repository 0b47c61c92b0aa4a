// Package location finds the object of a Backup in S3: where an administrator's strategy leads, never where the Backup alone says.
package location

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Strategies derives the object from the strategy and the BackupClasses, as an administrator wrote them.
type Strategies struct {
	Client client.Client // cached: strategies and classes are the administrator's and change rarely
	Reader client.Reader // uncached
}

// Source is the object that a Backup means. A terminal fault says why none can be trusted.
func (s Strategies) Source(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return s.find(ctx, backup, backupstrategy.TrustedSource)
}

// Removable is the object that a Backup means, provided that no other tenant's can lie in the same place.
func (s Strategies) Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return s.find(ctx, backup, backupstrategy.RemovableSource)
}

// Method is how restores of a Backup restore that do not say it themselves, as an administrator wrote it; empty where nobody did.
func (s Strategies) Method(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := s.Client.List(ctx, classes); err != nil {
		return "", fmt.Errorf("list BackupClasses: %w", err)
	}
	var rows []map[string]string
	for i := range classes.Items {
		for _, row := range classes.Items[i].Spec.Strategies {
			if backupstrategy.IsEtcdStrategy(row.StrategyRef) && row.StrategyRef.Name == backup.Spec.StrategyRef.Name && backupstrategy.Selects(row.Application, backup.Spec.ApplicationRef) {
				rows = append(rows, row.Parameters)
			}
		}
	}
	return restoring.Method(rows), nil
}

func (s Strategies) find(ctx context.Context, backup *backupsv1alpha1.Backup, of func(*backupsv1alpha1.Backup, backupstrategy.Trust) (backupstrategy.S3Object, error)) (Source, error) {
	if _, err := backupstrategy.RestoreSource(backup); err != nil {
		return Source{}, err
	}
	strategy := &strategyv1alpha1.Etcd{}
	err := s.Client.Get(ctx, types.NamespacedName{Name: backup.Spec.StrategyRef.Name}, strategy)
	if apierrors.IsNotFound(err) {
		return Source{}, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound,
			"Backup %q was made by strategy %q, which is gone: its coordinates cannot be checked; create the strategy again", backup.Name, backup.Spec.StrategyRef.Name)
	}
	if err != nil {
		return Source{}, fmt.Errorf("read strategy %q: %w", backup.Spec.StrategyRef.Name, err)
	}
	classes := &backupsv1alpha1.BackupClassList{}
	if err := s.Client.List(ctx, classes); err != nil {
		return Source{}, fmt.Errorf("list BackupClasses: %w", err)
	}
	application, err := s.application(ctx, strategy, backup.Spec.ApplicationRef, backup.Namespace)
	if err != nil {
		return Source{}, err
	}
	object, err := of(backup, backupstrategy.Trust{Strategy: strategy, Classes: classes.Items, Application: application})
	if err != nil {
		return Source{}, err
	}
	return Source{
		Endpoint: object.Endpoint, Bucket: object.Bucket, Key: object.Key, Region: object.Region, ForcePathStyle: object.ForcePathStyle,
		CredentialsSecretName: object.CredentialsSecretName, SizeBytes: object.SizeBytes, Checksum: object.Checksum,
	}, nil
}

// application is what the strategy's templates see. It is read where they ask for more than its names. Where Cozystack's API does not serve it, the release stands for it with its values.
func (s Strategies) application(ctx context.Context, strategy *strategyv1alpha1.Etcd, ref corev1.TypedLocalObjectReference, namespace string) (map[string]any, error) {
	if NeedsOnlyNames(strategy) {
		return backupstrategy.Application(ref, namespace, nil), nil
	}
	group := backupsv1alpha1.DefaultApplicationGroup
	if ref.APIGroup != nil && *ref.APIGroup != "" {
		group = *ref.APIGroup
	}
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(schema.GroupVersionKind{Group: group, Version: backupsv1alpha1.DefaultApplicationVersion, Kind: ref.Kind})
	err := s.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: ref.Name}, u)
	switch {
	case err == nil:
		return u.Object, nil
	case apierrors.IsNotFound(err), meta.IsNoMatchError(err):
		values, err := s.releaseValues(ctx, types.NamespacedName{Namespace: namespace, Name: ref.Name})
		return backupstrategy.Application(ref, namespace, values), err
	}
	return nil, fmt.Errorf("read application %q: %w", ref.Name, err)
}

func (s Strategies) releaseValues(ctx context.Context, name types.NamespacedName) (map[string]any, error) {
	release := &fluxv2.HelmRelease{}
	err := s.Reader.Get(ctx, name, release)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read HelmRelease %s: %w", name, err)
	}
	values, err := backupstrategy.Values(release.Spec.Values)
	if err != nil {
		return nil, fmt.Errorf("HelmRelease %s: %w", name, err)
	}
	return values, nil
}
