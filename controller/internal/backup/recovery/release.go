package recovery

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get
// +kubebuilder:rbac:groups=gitops.cozy-etcd.io,resources=etcds,verbs=get

// addRelease adds what installed an etcd: Flux's HelmRelease, and the chart and values from Helm's release Secret. The
// etcd's labels and annotations name these two objects. Tenants can edit those names, so addRelease reads only from the
// etcd's own namespace.
func (b *builder) addRelease(ctx context.Context, etcd client.ObjectKey) error {
	installed, err := b.installedObject(ctx, etcd)
	if err != nil {
		return err
	}

	// Flux labels what it installs with the name of the HelmRelease. Without such labels, the etcd's name is tried.
	fluxName := etcd
	if installed.Labels[fluxv2.LabelNamespace] == etcd.Namespace {
		fluxName.Name = installed.Labels[fluxv2.LabelName]
	}
	helmRelease, typed, err := b.readHelmRelease(ctx, fluxName)
	if err != nil {
		return err
	}
	b.Document.HelmRelease = helmRelease

	name := installed.Annotations[helm.AnnotationReleaseName]
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	query := helm.Query{Release: client.ObjectKey{Namespace: etcd.Namespace, Name: name}, Flux: typed}
	found, err := helm.Locate(ctx, b.reader, query)
	if err != nil || found.Deployed == 0 || found.StorageNamespace != etcd.Namespace {
		return err
	}

	secret := &corev1.Secret{}
	if err := b.get(ctx, "Secret", etcd.Namespace, helm.SecretName(name, found.Deployed), secret); err != nil {
		return ignoreUnavailable(err)
	}
	b.Document.Release = releaseInSecret(name, secret)
	return nil
}

// releaseInSecret returns the chart and the values in one of Helm's release Secrets. It returns nil if they cannot be
// decoded, or are too large for a document.
func releaseInSecret(name string, secret *corev1.Secret) *sealing.Release {
	release, err := helm.Decode(secret.Data["release"])
	if err != nil {
		return nil
	}

	chart := release.Chart.Metadata
	size := len(release.Config) + len(chart.Name) + len(chart.Version)
	if size > maxPartBytes {
		return nil
	}
	return &sealing.Release{Name: name, Chart: chart.Name, ChartVersion: chart.Version, Values: release.Config}
}

// installedObject returns the metadata of the object that Helm created for the etcd: the EtcdCluster, or in GitOps
// mode the Etcd. The metadata is empty if Helm created neither.
func (b *builder) installedObject(ctx context.Context, etcd client.ObjectKey) (metav1.ObjectMeta, error) {
	if !backupsv1alpha1.PossibleName(etcd.Name) {
		return metav1.ObjectMeta{}, nil
	}

	kinds := []schema.GroupVersionKind{
		etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"),
		gitopsv1alpha1.GroupVersion.WithKind("Etcd"),
	}
	for _, kind := range kinds {
		object := apis.Metadata(kind)
		if err := ignoreUnavailable(b.get(ctx, kind.Kind, etcd.Namespace, etcd.Name, object)); err != nil {
			return object.ObjectMeta, err
		}
		if object.Annotations[helm.AnnotationReleaseName] != "" {
			return object.ObjectMeta, nil
		}
	}
	return metav1.ObjectMeta{}, nil
}

// readHelmRelease returns a HelmRelease for the document, or nil if it is unavailable or too large. It also returns its
// typed form, or nil if that is unavailable.
func (b *builder) readHelmRelease(
	ctx context.Context, name client.ObjectKey,
) (*sealing.Object, *fluxv2.HelmRelease, error) {
	if !backupsv1alpha1.PossibleName(name.Name) {
		return nil, nil, nil
	}
	whole := fluxv2.WholeRelease()
	if err := b.get(ctx, "HelmRelease", name.Namespace, name.Name, whole); err != nil {
		return nil, nil, ignoreUnavailable(err)
	}
	typed, _ := flux.TypedRelease(whole) // It only shortens the search for the release.

	// A restore suspends the HelmRelease only until the restore ends, so the document leaves that suspension out. It
	// keeps any other suspension, which may hold back a spec that must not run.
	annotations := whole.GetAnnotations()
	suspendedByRestore := annotations[backupsv1alpha1.AnnotationSuspendedBy] != "" ||
		annotations[kamaji.AnnotationCozystackSuspended] != ""
	if suspendedByRestore {
		unstructured.RemoveNestedField(whole.Object, "spec", "suspend")
	}

	release, err := authoredPart(whole)
	if err != nil {
		return nil, typed, err
	}
	if len(release.Spec) > maxPartBytes {
		return nil, typed, nil
	}
	return release, typed, nil
}
