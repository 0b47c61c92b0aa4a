// Package recovery builds the recovery document of a Backup from the live cluster. That document has what a disaster
// recovery needs besides the snapshot: the keys and specs of the control planes, and the release that installed the
// etcd. The keys of a control plane are its CA and its service-account key.
package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;list
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores,verbs=list

// These constants limit what tenants can put into a document, in bytes of JSON. A control plane takes about 20 KiB.
const (
	// maxPartBytes limits each single part: the keys of a control plane, a spec, and the values of a release.
	maxPartBytes = 256 << 10
	// maxControlPlanesBytes limits all control planes together.
	maxControlPlanesBytes = 12 << 20
)

// errUnavailable marks a problem of one object. The document is built without that object, so that the other objects
// are not affected. The text continues a sentence whose subject is the object.
var errUnavailable = errors.New("is not available")

// Result is a recovery document, with a summary of what it has and what it lacks.
type Result struct {
	Document sealing.Secrets
	// ControlPlanes are the control planes that were found to use the etcd, as entries for a manifest.
	ControlPlanes backupstrategy.ControlPlanes
	// WithKeys is the number of control planes whose keys are in the document.
	WithKeys int
	// Missing lists the control planes whose keys or spec are not in the document, as "namespace/name (cause)".
	Missing []string
}

// builder collects the Result of one call of Build.
type builder struct {
	Result
	reader     deps.Uncached
	dataStores dataStores
	// budget is the space that remains for keys and specs.
	budget *Budget
}

// Build reads the document of a Backup from the cluster. A tenant can edit the Backup's list of control planes, so
// Build includes only those that really use the Backup's etcd. An error means that the API server failed.
func Build(ctx context.Context, reader deps.Uncached, backup *backupsv1alpha1.Backup) (Result, error) {
	etcd := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}
	b := &builder{reader: reader, dataStores: dataStores{finder: kamaji.Finder{Reader: reader}, etcd: etcd}}
	b.Document.Kind = sealing.Kind
	b.Document.APIVersion = sealing.APIVersion

	listed, err := ControlPlanesOf(ctx, reader, backup)
	if err != nil {
		return Result{}, err
	}
	if err := b.addControlPlanes(ctx, listed); err != nil {
		return Result{}, err
	}
	if err := b.addRelease(ctx, etcd); err != nil {
		return Result{}, err
	}
	return b.Result, nil
}

// ControlPlanesOf returns the control planes that a Backup lists. If the Backup has no such list, it returns the
// control planes that use the etcd now, and are old enough to be in the Backup's snapshot.
func ControlPlanesOf(
	ctx context.Context, reader deps.Uncached, backup *backupsv1alpha1.Backup,
) (backupstrategy.ControlPlanes, error) {
	listed := backupstrategy.ControlPlanesIn(backup)
	if listed.Recorded() {
		return listed, nil
	}

	finder := &kamaji.Finder{Reader: reader}
	_, current, err := finder.ControlPlanes(ctx, backup.Namespace, backup.Spec.ApplicationRef.Name)
	for i := range current {
		createdAfterSnapshot := backup.Spec.TakenAt.Before(&current[i].CreationTimestamp)
		if !createdAfterSnapshot {
			listed = append(listed, Describe(&current[i]))
		}
	}
	return listed, err
}

// Describe returns a control plane's entry in a manifest.
func Describe(cp *kamajiv1alpha1.TenantControlPlane) backupstrategy.ManifestControlPlane {
	return backupstrategy.ManifestControlPlane{
		Namespace:         cp.Namespace,
		Name:              cp.Name,
		DataStore:         cmp.Or(cp.Status.Storage.DataStoreName, cp.Spec.DataStore),
		DataStoreSchema:   kamaji.SchemaOf(cp),
		DataStoreUsername: cmp.Or(cp.Status.Storage.Setup.User, cp.Spec.DataStoreUsername),
	}
}

// addControlPlanes adds each listed control plane once, and notes in Missing those that are unavailable. Tenants can
// edit the list, so it may have duplicates and invalid names.
func (b *builder) addControlPlanes(ctx context.Context, listed backupstrategy.ControlPlanes) error {
	var namespaces []string
	for _, entry := range listed {
		namespaces = append(namespaces, entry.Namespace)
	}
	b.budget = NewBudget(maxControlPlanesBytes, namespaces)

	seen := map[string]bool{}
	for _, entry := range listed {
		name := entry.QualifiedName()
		validName := backupsv1alpha1.PossibleName(entry.Namespace) && backupsv1alpha1.PossibleName(entry.Name)
		if seen[name] || !validName {
			continue
		}
		seen[name] = true

		err := b.addControlPlane(ctx, entry)
		if errors.Is(err, errUnavailable) {
			b.Missing = append(b.Missing, fmt.Sprintf("%s (%s)", name, err))
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addControlPlane checks that a listed control plane still exists and uses the etcd. It then adds the control plane's
// manifest entry, its keys and its spec. The keys are added even if the spec is unavailable, and the other way round.
func (b *builder) addControlPlane(ctx context.Context, listed backupstrategy.ManifestControlPlane) error {
	whole := kamaji.WholeControlPlane()
	if err := b.get(ctx, "TenantControlPlane", listed.Namespace, listed.Name, whole); err != nil {
		return err
	}
	cp := &kamajiv1alpha1.TenantControlPlane{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(whole.Object, cp); err != nil {
		return fmt.Errorf("it cannot be decoded, so it %w", errUnavailable)
	}

	recreated := listed.UID != "" && listed.UID != string(cp.UID)
	if recreated {
		return fmt.Errorf("it was recreated, and its predecessor %w", errUnavailable)
	}
	if err := b.dataStores.readFor(ctx, cp); err != nil {
		return err
	}
	if !b.usesEtcd(cp) {
		return fmt.Errorf("it does not use this etcd, so it %w", errUnavailable)
	}
	b.ControlPlanes = append(b.ControlPlanes, Describe(cp))

	keysErr := b.addKeys(ctx, cp)
	if err := ignoreUnavailable(keysErr); err != nil {
		return err
	}
	if err := b.addSpec(ctx, whole, cp); err != nil {
		return err
	}
	return keysErr
}

// usesEtcd reports whether a control plane refers to one of the etcd's DataStores.
func (b *builder) usesEtcd(cp *kamajiv1alpha1.TenantControlPlane) bool {
	return len(kamaji.UsersOf([]kamajiv1alpha1.TenantControlPlane{*cp}, b.dataStores.onEtcd)) > 0
}

// addKeys adds both Secrets of a control plane or neither, because an import takes all keys of a control plane from
// one snapshot.
func (b *builder) addKeys(ctx context.Context, cp *kamajiv1alpha1.TenantControlPlane) error {
	var secrets []sealing.Secret
	for _, name := range []string{cp.Status.Certificates.CA.SecretName, cp.Status.Certificates.SA.SecretName} {
		if !backupsv1alpha1.PossibleName(name) {
			return fmt.Errorf("one of its keys %w yet", errUnavailable)
		}
		secret := &corev1.Secret{}
		if err := b.get(ctx, "Secret", cp.Namespace, name, secret); err != nil {
			return err
		}
		secrets = append(secrets, sealing.Secret{
			Namespace:    cp.Namespace,
			Name:         name,
			ControlPlane: cp.Name,
			Labels:       secret.Labels,
			Data:         secret.Data,
		})
	}

	if err := b.reserveSpace(cp.Namespace, "one of its keys", secrets); err != nil {
		return err
	}
	b.Document.Items = append(b.Document.Items, secrets...)
	b.WithKeys++
	return nil
}

// IsPlaceholder reports whether "recover --full" has created a control plane only to hold its key prefix, and its
// application has not adopted it yet.
func IsPlaceholder(cp *kamajiv1alpha1.TenantControlPlane) bool {
	return backupsv1alpha1.IsImported(cp) && metav1.GetControllerOf(cp) == nil
}

// addSpec adds the spec from which a control plane can be recreated, and the HelmRelease of its Cozystack application
// if it has one. whole and cp are the same object, but only whole has the fields that the Go type lacks.
func (b *builder) addSpec(
	ctx context.Context, whole *unstructured.Unstructured, cp *kamajiv1alpha1.TenantControlPlane,
) error {
	if IsPlaceholder(cp) {
		return fmt.Errorf("its application has not adopted it since the recovery, so its spec %w", errUnavailable)
	}

	// A control plane that is moving to this etcd names the new DataStore in its spec, and the old one in its status.
	// The stored spec would name the old one, and a recovery would conclude that it belonged to this etcd. So such a
	// spec is left out. usesEtcd accepts a match in spec or status, so it gets a copy that has the status's DataStore
	// in both.
	statusOnly := *cp
	statusOnly.Spec.DataStore = Describe(cp).DataStore
	if !b.usesEtcd(&statusOnly) {
		return fmt.Errorf("it has not moved from DataStore %q yet, so its spec %w",
			statusOnly.Spec.DataStore, errUnavailable)
	}

	// This writes the DataStore, schema and user that Kamaji chose into the spec, and undoes a job's scale-down.
	kamaji.MakeRecreatable(whole, cp)
	object, err := authoredPart(whole)
	if err != nil {
		return err
	}
	entry := sealing.ControlPlane{Object: *object}

	if owner := metav1.GetControllerOf(cp); owner != nil {
		entry.Owner = owner.Kind
		// Cozystack's Kubernetes application gives its HelmRelease and its control plane the same name.
		release, _, err := b.readHelmRelease(ctx, client.ObjectKeyFromObject(cp))
		if err != nil {
			return err
		}
		ofCozystack := release != nil && release.Labels[cozystack.LabelApplicationKind] != ""
		if ofCozystack {
			entry.HelmRelease = release
		}
	}

	if err := b.reserveSpace(cp.Namespace, "its spec", entry); err != nil {
		return err
	}
	b.Document.ControlPlanes = append(b.Document.ControlPlanes, entry)
	return nil
}

// reserveSpace counts the keys or the spec of a control plane against the size limits. A part that does not fit is
// unavailable, and subject names it in the error.
func (b *builder) reserveSpace(namespace, subject string, part any) error {
	raw, err := json.Marshal(part)
	if err != nil {
		return err
	}
	if len(raw) > maxPartBytes {
		return fmt.Errorf("%s %w: it has %d bytes, and the limit is %d",
			subject, errUnavailable, len(raw), maxPartBytes)
	}
	if !b.budget.Take(namespace, len(raw)) {
		return fmt.Errorf("%s %w: its namespace has used its share of the %d bytes for one etcd's control planes",
			subject, errUnavailable, maxControlPlanesBytes)
	}
	return nil
}

// get reads an object. The error is errUnavailable if the object is missing or forbidden, or its kind is not served.
func (b *builder) get(ctx context.Context, kind, namespace, name string, into client.Object) error {
	err := b.reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err), meta.IsNoMatchError(err):
		return fmt.Errorf("%s %q %w: %s", kind, name, errUnavailable, apierrors.ReasonForError(err))
	case err != nil:
		return fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return nil
}

func ignoreUnavailable(err error) error {
	if errors.Is(err, errUnavailable) {
		return nil
	}
	return err
}

// bookkeepingPrefixes are the prefixes of annotations that tools write about an object's past.
var bookkeepingPrefixes = []string{
	corev1.LastAppliedConfigAnnotation,
	fluxv2.AnnotationReconcile,
	fluxv2.AnnotationForce,
	kamaji.AnnotationCozystackReplicasBefore,
	kamaji.AnnotationCozystackSuspended,
	"cozy-etcd.io/",
}

func isBookkeeping(annotation string) bool {
	// This one tells a recovery that the control plane continues the data of an earlier lineage.
	if annotation == backupsv1alpha1.AnnotationRestoredFrom {
		return false
	}
	for _, prefix := range bookkeepingPrefixes {
		if strings.HasPrefix(annotation, prefix) {
			return true
		}
	}
	return false
}

// authoredPart returns the part of an object that its author wrote: the name, labels, annotations and spec.
func authoredPart(u *unstructured.Unstructured) (*sealing.Object, error) {
	spec, err := json.Marshal(u.Object["spec"])
	if err != nil {
		return nil, fmt.Errorf("encode %s %q: %w", u.GetKind(), u.GetName(), err)
	}

	annotations := u.GetAnnotations()
	maps.DeleteFunc(annotations, func(name, _ string) bool { return isBookkeeping(name) })

	return &sealing.Object{
		Namespace:   u.GetNamespace(),
		Name:        u.GetName(),
		Labels:      u.GetLabels(),
		Annotations: annotations,
		Spec:        spec,
	}, nil
}
