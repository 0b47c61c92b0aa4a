// Package recovery builds the recovery document of a Backup from the live cluster: the keys and specs of its control planes, and the
// release that installed its etcd.
package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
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
)

// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=tenantcontrolplanes,verbs=get;list
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores,verbs=list

// Limits on what tenants can put into a document, as JSON. A control plane takes about 20 KiB.
const (
	// maxPart limits the keys of a control plane, a spec, and the values of a release.
	maxPart = 256 << 10
	// maxControlPlanes limits all control planes together.
	maxControlPlanes = 12 << 20
)

// errUnavailable marks a problem of one object, which must not affect the others.
var errUnavailable = errors.New("is not available")

// Result is a document and what it lacks.
type Result struct {
	Document sealing.Secrets
	// ControlPlanes are those that were found to use the etcd, for a manifest.
	ControlPlanes []backupstrategy.ManifestControlPlane
	// WithKeys is the number of control planes whose keys are in the document.
	WithKeys int
	// Missing lists the control planes whose keys or spec are not, as "namespace/name (cause)".
	Missing []string
}

type builder struct {
	Result
	reader client.Reader
	// dataStores are those that point at the etcd.
	dataStores []string
	size       int
}

// Build reads the document of a Backup from the cluster. Tenants can write Backups, so a control plane that the Backup lists is included
// only if it uses the Backup's etcd. The reader must be uncached. An error means that the API server failed.
func Build(ctx context.Context, reader client.Reader, b *backupsv1alpha1.Backup) (Result, error) {
	stores, err := (&kamaji.Finder{Reader: reader}).DataStores(ctx, b.Namespace, b.Spec.ApplicationRef.Name)
	if err != nil {
		return Result{}, err
	}
	x := &builder{reader: reader, dataStores: kamaji.DataStoreNames(stores)}
	x.Document.Kind, x.Document.APIVersion = sealing.Kind, sealing.APIVersion
	listed, err := ControlPlanesOf(ctx, reader, b)
	if err != nil {
		return Result{}, err
	}
	seen := map[string]bool{}
	for _, p := range listed {
		name := p.Namespace + "/" + p.Name
		if seen[name] || !backupsv1alpha1.PossibleName(p.Namespace) || !backupsv1alpha1.PossibleName(p.Name) {
			continue
		}
		seen[name] = true
		if err := x.addControlPlane(ctx, p); errors.Is(err, errUnavailable) {
			x.Missing = append(x.Missing, fmt.Sprintf("%s (%s)", name, err))
		} else if err != nil {
			return Result{}, err
		}
	}
	if err := x.addRelease(ctx, client.ObjectKey{Namespace: b.Namespace, Name: b.Spec.ApplicationRef.Name}); err != nil {
		return Result{}, err
	}
	return x.Result, nil
}

// ControlPlanesOf returns the control planes that a Backup lists, or else the etcd's users that are old enough to be in its snapshot.
func ControlPlanesOf(ctx context.Context, reader client.Reader, b *backupsv1alpha1.Backup) ([]backupstrategy.ManifestControlPlane, error) {
	listed, recorded := backupstrategy.ControlPlanesOf(b)
	if recorded {
		return listed, nil
	}
	_, users, err := (&kamaji.Finder{Reader: reader}).ControlPlanes(ctx, b.Namespace, b.Spec.ApplicationRef.Name)
	for i := range users {
		if !b.Spec.TakenAt.Before(&users[i].CreationTimestamp) {
			listed = append(listed, Describe(&users[i]))
		}
	}
	return listed, err
}

// addControlPlane adds the keys and the spec. Each is added even if the other is unavailable.
func (x *builder) addControlPlane(ctx context.Context, of backupstrategy.ManifestControlPlane) error {
	u, cp := kamaji.WholeControlPlane(), &kamajiv1alpha1.TenantControlPlane{}
	if err := x.get(ctx, "TenantControlPlane", of.Namespace, of.Name, u); err != nil {
		return err
	}
	switch {
	case runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, cp) != nil:
		return fmt.Errorf("it cannot be decoded, so it %w", errUnavailable)
	case of.UID != "" && of.UID != string(cp.UID):
		return fmt.Errorf("it was recreated, and its predecessor %w", errUnavailable)
	case len(kamaji.UsersOf([]kamajiv1alpha1.TenantControlPlane{*cp}, x.dataStores)) == 0:
		return fmt.Errorf("it does not use this etcd, so it %w", errUnavailable)
	}
	x.ControlPlanes = append(x.ControlPlanes, Describe(cp))
	keysErr := x.addKeys(ctx, cp)
	if keysErr != nil && !errors.Is(keysErr, errUnavailable) {
		return keysErr
	}
	if err := x.addSpec(ctx, u, cp); err != nil {
		return err
	}
	return keysErr
}

// Describe returns a control plane's entry in a manifest.
func Describe(cp *kamajiv1alpha1.TenantControlPlane) backupstrategy.ManifestControlPlane {
	return backupstrategy.ManifestControlPlane{
		Namespace: cp.Namespace, Name: cp.Name, DataStore: cmp.Or(cp.Status.Storage.DataStoreName, cp.Spec.DataStore),
		DataStoreSchema: kamaji.SchemaOf(cp), DataStoreUsername: cmp.Or(cp.Status.Storage.Setup.User, cp.Spec.DataStoreUsername),
	}
}

// addKeys adds both Secrets of a control plane or neither: an import takes all of its keys from one snapshot.
func (x *builder) addKeys(ctx context.Context, cp *kamajiv1alpha1.TenantControlPlane) error {
	var secrets []sealing.Secret
	for _, name := range []string{cp.Status.Certificates.CA.SecretName, cp.Status.Certificates.SA.SecretName} {
		if !backupsv1alpha1.PossibleName(name) {
			return fmt.Errorf("one of its keys %w yet", errUnavailable)
		}
		secret := &corev1.Secret{}
		if err := x.get(ctx, "Secret", cp.Namespace, name, secret); err != nil {
			return err
		}
		secrets = append(secrets, sealing.Secret{
			Namespace: cp.Namespace, Name: name, ControlPlane: cp.Name, Labels: secret.Labels, Data: secret.Data,
		})
	}
	if err := x.reserve("one of its keys", secrets); err != nil {
		return err
	}
	x.Document.Items = append(x.Document.Items, secrets...)
	x.WithKeys++
	return nil
}

func (x *builder) addSpec(ctx context.Context, u *unstructured.Unstructured, cp *kamajiv1alpha1.TenantControlPlane) error {
	// The stored spec names the DataStore in the status, and a recovery takes that as proof that the name was this etcd's.
	running := *cp
	running.Spec.DataStore = Describe(cp).DataStore
	if len(kamaji.UsersOf([]kamajiv1alpha1.TenantControlPlane{running}, x.dataStores)) == 0 {
		return fmt.Errorf("it has not moved from DataStore %q yet, so its spec %w", running.Spec.DataStore, errUnavailable)
	}
	kamaji.MakeRecreatable(u, cp)
	object, err := authored(u)
	if err != nil {
		return err
	}
	entry := sealing.ControlPlane{Object: *object}
	if owner := metav1.GetControllerOf(cp); owner != nil {
		entry.Owner = owner.Kind
		// Cozystack's Kubernetes application gives its HelmRelease and its control plane the same name.
		release, _, err := x.helmRelease(ctx, client.ObjectKeyFromObject(cp))
		if err != nil {
			return err
		}
		if release != nil && release.Labels[cozystack.LabelApplicationKind] != "" {
			entry.HelmRelease = release
		}
	}
	if err := x.reserve("its spec", entry); err != nil {
		return err
	}
	x.Document.ControlPlanes = append(x.Document.ControlPlanes, entry)
	return nil
}

// reserve counts a part of a control plane against the limits.
func (x *builder) reserve(what string, part any) error {
	raw, err := json.Marshal(part)
	switch {
	case err != nil:
		return err
	case len(raw) > maxPart:
		return fmt.Errorf("%s %w: it has %d bytes, and the limit is %d", what, errUnavailable, len(raw), maxPart)
	case x.size+len(raw) > maxControlPlanes:
		return fmt.Errorf("%s %w: the control planes of one etcd are limited to %d bytes", what, errUnavailable, maxControlPlanes)
	}
	x.size += len(raw)
	return nil
}

func (x *builder) get(ctx context.Context, kind, namespace, name string, into client.Object) error {
	err := x.reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err), meta.IsNoMatchError(err):
		return fmt.Errorf("%s %q %w: %s", kind, name, errUnavailable, apierrors.ReasonForError(err))
	case err != nil:
		return fmt.Errorf("read %s %s/%s: %w", kind, namespace, name, err)
	}
	return nil
}

// bookkeeping are the prefixes of annotations that tools write about an object's past.
var bookkeeping = []string{
	corev1.LastAppliedConfigAnnotation, fluxv2.AnnotationReconcile, fluxv2.AnnotationForce, "cozy-etcd.io/",
}

// authored returns the part of an object that its author wrote.
func authored(u *unstructured.Unstructured) (*sealing.Object, error) {
	spec, err := json.Marshal(u.Object["spec"])
	if err != nil {
		return nil, fmt.Errorf("encode %s %q: %w", u.GetKind(), u.GetName(), err)
	}
	annotations := u.GetAnnotations()
	maps.DeleteFunc(annotations, func(name, _ string) bool {
		return slices.ContainsFunc(bookkeeping, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
	return &sealing.Object{Namespace: u.GetNamespace(), Name: u.GetName(), Labels: u.GetLabels(), Annotations: annotations, Spec: spec}, nil
}
