// Package location finds the object of a Backup in S3. It trusts only the administrator's strategy, never the Backup alone.
package location

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Resolver derives locations from strategies and BackupClasses.
type Resolver struct {
	Client client.Client // cached: strategies and classes rarely change
	Reader client.Reader // uncached
}

// Source returns the object of a Backup. The error is terminal if the location cannot be trusted.
func (s Resolver) Source(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return s.find(ctx, backup, backupstrategy.TrustedSource)
}

// Removable is Source for a deletion. It also requires that no other tenant's objects can be in the same location.
func (s Resolver) Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return s.find(ctx, backup, backupstrategy.RemovableSource)
}

// RestoreMethod returns the default restore method that the BackupClasses set for a Backup, or "".
func (s Resolver) RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := s.Client.List(ctx, classes); err != nil {
		return "", fmt.Errorf("list BackupClasses: %w", err)
	}
	return restoring.Method(backupstrategy.EntryParameters(classes.Items, backup)), nil
}

func (s Resolver) find(
	ctx context.Context, backup *backupsv1alpha1.Backup,
	of func(*backupsv1alpha1.Backup, backupstrategy.Trust) (backupstrategy.S3Object, error),
) (Source, error) {
	if _, err := backupstrategy.RestoreSource(backup); err != nil {
		return Source{}, err
	}
	strategy := &strategyv1alpha1.Etcd{}
	err := s.Client.Get(ctx, types.NamespacedName{Name: backup.Spec.StrategyRef.Name}, strategy)
	if apierrors.IsNotFound(err) {
		return Source{}, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound,
			"Backup %q was created by strategy %q, which no longer exists, so its location cannot be checked. Create the strategy again",
			backup.Name, backup.Spec.StrategyRef.Name)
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
	return Source{S3Object: object}, err
}

// application returns the object for the strategy's templates, and reads it only if they need more than its names. If Cozystack's API does
// not serve it, the values of the HelmRelease are used.
func (s Resolver) application(
	ctx context.Context, strategy *strategyv1alpha1.Etcd, ref corev1.TypedLocalObjectReference, namespace string,
) (map[string]any, error) {
	if !NeedsOnlyNames(strategy) {
		group := cmp.Or(ptr.Deref(ref.APIGroup, ""), backupsv1alpha1.DefaultApplicationGroup)
		kind := schema.GroupVersionKind{Group: group, Version: backupsv1alpha1.DefaultApplicationVersion, Kind: ref.Kind}
		applications := Applications{Cached: s.Reader, Reader: s.Reader, Apps: true, Flux: true}
		if found, err := applications.get(ctx, kind, ref, client.ObjectKey{Namespace: namespace, Name: ref.Name}); found != nil || err != nil {
			return found, err
		}
	}
	return backupstrategy.Application(ref, namespace, nil), nil
}

// Source is an object in S3, with what a restore may read instead of it or on top of it.
type Source struct {
	backupstrategy.S3Object // size and checksum are as recorded in the Backup

	// Copies can stand in for the object in a restore. FromMirror says which one does and why, once the restore has turned to one.
	Copies     []Copy `json:"copies,omitempty"`
	FromMirror string `json:"fromMirror,omitempty"`

	// Log, if set, makes the object a base: a restore applies its change log up to this point. SizeBytes and Checksum stay the base's.
	Log *LogPoint `json:"changeLog,omitempty"`
}

// LogPoint is a resolved recovery target. Its chain value identifies the data, so they are the same whenever and wherever the log is read.
type LogPoint struct {
	changelog.Point
	BaseRevision int64 `json:"baseRevision"`
	// CreatedBytes is the size of the keys that the log creates up to the point, with their first values, and UpdatedBytes that of all
	// other changes. They size the worker.
	CreatedBytes int64 `json:"createdBytes,omitempty"`
	UpdatedBytes int64 `json:"updatedBytes,omitempty"`
	// FromMirror says which mirror's log was read and why, once the restore has turned to one.
	FromMirror string `json:"fromMirror,omitempty"`
}

// Copy is a copy of a Source in a BackupMirror.
type Copy struct {
	Mirror          string      `json:"mirror"`
	Name            mirror.Name `json:"name"`
	ManifestVersion string      `json:"manifestVersion,omitempty"`
}

// BackupRequest returns a request with the strategy, parameters and destination that a BackupClass gives an application. Invalid
// configuration is a terminal error.
func (s Resolver) BackupRequest(
	ctx context.Context, className, namespace string, ref corev1.TypedLocalObjectReference,
) (backupstrategy.BackupRequest, error) {
	r := backupstrategy.BackupRequest{Namespace: namespace, ApplicationRef: ref}
	class, strategy := &backupsv1alpha1.BackupClass{}, &strategyv1alpha1.Etcd{}
	err := s.Client.Get(ctx, types.NamespacedName{Name: className}, class)
	if apierrors.IsNotFound(err) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound, "BackupClass %q not found", className)
	}
	if err != nil {
		return r, fmt.Errorf("read BackupClass %q: %w", className, err)
	}
	entry, err := backupstrategy.Resolve(class, ref)
	if err != nil {
		return r, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound, "%w", err)
	}
	if !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound, "BackupClass %q uses the unsupported strategy kind %q for etcd",
			className, entry.StrategyRef.Kind)
	}
	err = s.Client.Get(ctx, types.NamespacedName{Name: entry.StrategyRef.Name}, strategy)
	if apierrors.IsNotFound(err) {
		return r, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound, "strategy %q of BackupClass %q not found", entry.StrategyRef.Name,
			className)
	}
	if err != nil {
		return r, fmt.Errorf("read strategy %q: %w", entry.StrategyRef.Name, err)
	}
	application, err := s.application(ctx, strategy, ref, namespace)
	if err != nil {
		return r, err
	}
	r.Strategy, r.Parameters = strategy.Name, entry.Parameters
	r.Destination, err = backupstrategy.Render(strategy.Spec.Template, application, entry.Parameters)
	return r, err
}
