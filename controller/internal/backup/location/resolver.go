// Package location finds the object of a Backup in S3. A tenant can write a Backup, so the location that the Backup
// records is trusted only if it agrees with the administrator's strategy.
package location

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/restoring"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Resolver derives locations from strategies and BackupClasses.
type Resolver struct {
	// Client reads strategies and BackupClasses from a cache, because they rarely change.
	Client client.Client
	// Reader reads applications.
	Reader deps.Uncached

	acceptsControlPlanes bool
}

// WithControlPlanes returns a Resolver that also accepts a Backup of one control plane, which Source otherwise refuses.
// The caller must heed the OnlyPrefix of the result.
func (r Resolver) WithControlPlanes() Resolver {
	r.acceptsControlPlanes = true
	return r
}

// Source returns the object of a Backup. The error is terminal if the location cannot be trusted.
func (r Resolver) Source(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return r.locate(ctx, backup, backupstrategy.TrustedSource)
}

// Removable is Source for a deletion. It also requires that no other tenant's objects can be in the same location.
func (r Resolver) Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (Source, error) {
	return r.WithControlPlanes().locate(ctx, backup, backupstrategy.RemovableSource)
}

// RestoreMethod returns the default restore method that the BackupClasses set for a Backup, or "".
func (r Resolver) RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := r.Client.List(ctx, classes); err != nil {
		return "", fmt.Errorf("list BackupClasses: %w", err)
	}
	return restoring.Method(backupstrategy.EntryParameters(classes.Items, backup)), nil
}

// locationCheck returns the object of a Backup, if its location agrees with what the administrator has configured.
type locationCheck func(*backupsv1alpha1.Backup, backupstrategy.Trust) (backupstrategy.S3Object, error)

// locate reads the strategy, the BackupClasses and the application, and checks a Backup's location against them.
func (r Resolver) locate(ctx context.Context, backup *backupsv1alpha1.Backup, check locationCheck) (Source, error) {
	// A Backup that records no valid location is refused before anything is read.
	claim := backupstrategy.RestoreSource
	if r.acceptsControlPlanes {
		claim = backupstrategy.ClaimedObject
	}
	if _, err := claim(backup); err != nil {
		return Source{}, err
	}

	strategyName := backup.Spec.StrategyRef.Name
	strategy := &strategyv1alpha1.Etcd{}
	err := r.Client.Get(ctx, types.NamespacedName{Name: strategyName}, strategy)
	if apierrors.IsNotFound(err) {
		return Source{}, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound,
			"Backup %q was created by strategy %q, which no longer exists, so its location cannot be checked. "+
				"Create the strategy again",
			backup.Name, strategyName)
	}
	if err != nil {
		return Source{}, fmt.Errorf("read strategy %q: %w", strategyName, err)
	}

	trust, err := r.readTrust(ctx, strategy, backup.Spec.ApplicationRef, backup.Namespace)
	if err != nil {
		return Source{}, err
	}
	object, err := check(backup, trust)
	return Source{S3Object: object}, err
}

// Folder returns where a folder of an etcd is now. That is the folder itself, unless its strategy declares that the
// store has a new address, or names another Secret. The folder must be one that the controller has recorded, because it
// is not checked.
//
// A folder does not record its strategy. So it also stays where it is while any strategy still writes to it.
func (r Resolver) Folder(
	ctx context.Context, etcd client.ObjectKey, folder backupstrategy.Destination,
) (backupstrategy.Destination, error) {
	strategies := &strategyv1alpha1.EtcdList{}
	if err := r.Client.List(ctx, strategies); err != nil {
		return backupstrategy.Destination{}, fmt.Errorf("list strategies: %w", err)
	}

	ref := corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     backupsv1alpha1.EtcdApplicationKind,
		Name:     etcd.Name,
	}
	var found []backupstrategy.Destination
	var skipped error
	for i := range strategies.Items {
		strategy := &strategies.Items[i]
		trust, err := r.readTrust(ctx, strategy, ref, etcd.Namespace)
		switch {
		case err != nil && strategy.Annotations[backupstrategy.AnnotationMovedEndpoints] != "":
			return backupstrategy.Destination{}, err
		case err != nil:
			skipped = err
		default:
			if current, writes := writesTo(trust, ref, folder); writes {
				return current, nil
			}
			if current, has := folderIn(trust, ref, folder); has {
				found = append(found, current)
			}
		}
	}

	current := preferredFolder(folder, found)
	if skipped != nil && current.Endpoint != folder.Endpoint {
		return backupstrategy.Destination{}, skipped // That strategy may still write to the folder.
	}
	return current, nil
}

// folderIn returns where a strategy has a folder now, and false if the folder is none of its destinations.
func folderIn(
	trust backupstrategy.Trust, ref corev1.TypedLocalObjectReference, folder backupstrategy.Destination,
) (backupstrategy.Destination, bool) {
	if moved, hasMoved := backupstrategy.MovedFolder(folder, ref, trust); hasMoved {
		return moved, true
	}
	// Each destination has a Secret. So a folder without one counts as moved exactly if the strategy has it.
	withoutSecret := folder
	withoutSecret.CredentialsSecretName = ""
	_, has := backupstrategy.MovedFolder(withoutSecret, ref, trust)
	return folder, has
}

// preferredFolder chooses among the places where strategies have a folder. A new address wins, and then the recorded
// Secret.
func preferredFolder(
	recorded backupstrategy.Destination, found []backupstrategy.Destination,
) backupstrategy.Destination {
	if len(found) == 0 {
		return recorded
	}
	rank := func(folder backupstrategy.Destination) int {
		points := 0
		if folder.Endpoint != recorded.Endpoint {
			points += 2
		}
		if folder.CredentialsSecretName == recorded.CredentialsSecretName {
			points++
		}
		return points
	}
	return slices.MaxFunc(found, func(a, b backupstrategy.Destination) int { return rank(a) - rank(b) })
}

// writesTo reports whether a BackupClass has a strategy store the new Backups of an application in a folder. It also
// returns that folder with the strategy's present TLS settings.
func writesTo(
	trust backupstrategy.Trust, ref corev1.TypedLocalObjectReference, folder backupstrategy.Destination,
) (backupstrategy.Destination, bool) {
	var namespaceUID types.UID
	if trust.Namespace != nil {
		namespaceUID = trust.Namespace.GetUID()
	}
	next := &backupsv1alpha1.Backup{}
	next.Spec.ApplicationRef = ref
	next.Spec.StrategyRef = backupstrategy.StrategyRef(trust.Strategy.Name)
	for _, parameters := range backupstrategy.EntryParameters(trust.Classes, next) {
		destination, err := backupstrategy.RenderIn(trust.Strategy, trust.Application, parameters, namespaceUID)
		if err == nil && destination.EqualButForTLS(folder) {
			return destination, true
		}
	}
	return folder, false
}

// readTrust reads what the destinations of a strategy are rendered from.
func (r Resolver) readTrust(
	ctx context.Context, strategy *strategyv1alpha1.Etcd, ref corev1.TypedLocalObjectReference, namespace string,
) (backupstrategy.Trust, error) {
	classes := &backupsv1alpha1.BackupClassList{}
	if err := r.Client.List(ctx, classes); err != nil {
		return backupstrategy.Trust{}, fmt.Errorf("list BackupClasses: %w", err)
	}
	application, err := r.applicationForTemplates(ctx, strategy, ref, namespace)
	trust := backupstrategy.Trust{Strategy: strategy, Classes: classes.Items, Application: application}
	if err != nil || !backupstrategy.UsesPrivateStore(strategy) {
		return trust, err
	}
	trust.Namespace, err = r.readNamespace(ctx, namespace)
	return trust, client.IgnoreNotFound(err)
}

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get

// readNamespace bypasses the cache, which could still have an earlier namespace of the name, or lack the annotation
// that an import has just set.
func (r Resolver) readNamespace(ctx context.Context, name string) (metav1.Object, error) {
	namespace := &corev1.Namespace{}
	if err := r.Reader.Get(ctx, client.ObjectKey{Name: name}, namespace); err != nil {
		return nil, fmt.Errorf("read Namespace %q: %w", name, err)
	}
	return namespace, nil
}

// FolderForWriting returns where a namespace stores new objects beside those of a trusted folder. In a private store
// that is the namespace's own encrypted folder, even if the given one is plain or inherited.
func (r Resolver) FolderForWriting(
	ctx context.Context, namespace string, folder backupstrategy.Destination,
) (backupstrategy.Destination, error) {
	if !folder.Private {
		return folder, nil
	}
	owner, err := r.readNamespace(ctx, namespace)
	if err != nil {
		return backupstrategy.Destination{}, err
	}
	own := folder.OfNamespace(owner.GetUID())
	if !own.Encrypted() {
		return backupstrategy.Destination{}, fmt.Errorf("the UID %q of namespace %q is not a UUID", owner.GetUID(), namespace)
	}
	return own, nil
}

// applicationForTemplates returns the application object that the strategy's templates are rendered with. It reads the
// application only if the templates need more than its name and namespace. If Cozystack's API does not serve the
// application, the values of its HelmRelease are used.
func (r Resolver) applicationForTemplates(
	ctx context.Context, strategy *strategyv1alpha1.Etcd, ref corev1.TypedLocalObjectReference, namespace string,
) (map[string]any, error) {
	if NeedsOnlyNames(strategy) {
		return backupstrategy.Application(ref, namespace, nil), nil
	}

	kind := schema.GroupVersionKind{
		Group:   cmp.Or(ptr.Deref(ref.APIGroup, ""), backupsv1alpha1.DefaultApplicationGroup),
		Version: backupsv1alpha1.DefaultApplicationVersion,
		Kind:    ref.Kind,
	}
	// The Resolver does not know which APIs are served. It tries both, and treats a missing API as a missing object.
	applications := Applications{Cached: r.Reader, Reader: r.Reader, Apps: true, Flux: true}
	application, err := applications.getOfKind(ctx, kind, ref, client.ObjectKey{Namespace: namespace, Name: ref.Name})
	if err != nil {
		return nil, err
	}
	if application == nil { // The application does not exist, so only its name and namespace are known.
		return backupstrategy.Application(ref, namespace, nil), nil
	}
	return application, nil
}

// BackupRequest returns a request with the strategy, parameters and destination that a BackupClass gives an
// application. Invalid configuration is a terminal error.
func (r Resolver) BackupRequest(
	ctx context.Context, className, namespace string, ref corev1.TypedLocalObjectReference,
) (backupstrategy.BackupRequest, error) {
	request := backupstrategy.BackupRequest{Namespace: namespace, ApplicationRef: ref}

	class := &backupsv1alpha1.BackupClass{}
	err := r.Client.Get(ctx, types.NamespacedName{Name: className}, class)
	if apierrors.IsNotFound(err) {
		return request, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound,
			"BackupClass %q not found", className)
	}
	if err != nil {
		return request, fmt.Errorf("read BackupClass %q: %w", className, err)
	}

	entry, err := backupstrategy.Resolve(class, ref)
	if err != nil {
		return request, fault.Terminalf(backupsv1alpha1.ReasonBackupClassNotFound, "%w", err)
	}
	if !backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
		return request, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound,
			"BackupClass %q uses the unsupported strategy kind %q for etcd", className, entry.StrategyRef.Kind)
	}

	strategy := &strategyv1alpha1.Etcd{}
	err = r.Client.Get(ctx, types.NamespacedName{Name: entry.StrategyRef.Name}, strategy)
	if apierrors.IsNotFound(err) {
		return request, fault.Terminalf(backupsv1alpha1.ReasonStrategyNotFound,
			"strategy %q of BackupClass %q not found", entry.StrategyRef.Name, className)
	}
	if err != nil {
		return request, fmt.Errorf("read strategy %q: %w", entry.StrategyRef.Name, err)
	}

	application, err := r.applicationForTemplates(ctx, strategy, ref, namespace)
	if err != nil {
		return request, err
	}

	request.Strategy = strategy.Name
	request.Parameters = entry.Parameters
	folder, err := backupstrategy.RenderIn(strategy, application, entry.Parameters, "")
	if err != nil {
		return request, err
	}
	request.Destination, err = r.FolderForWriting(ctx, namespace, folder)
	return request, err
}
