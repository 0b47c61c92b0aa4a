package recovery

import (
	"context"
	"errors"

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get
// +kubebuilder:rbac:groups=gitops.cozy-etcd.io,resources=etcds,verbs=get

// addRelease adds the HelmRelease and the Helm release of an etcd. Tenants can edit the labels and annotations that name them, so both
// are read only from the etcd's own namespace.
func (x *builder) addRelease(ctx context.Context, etcd client.ObjectKey) error {
	installed, err := x.installedObject(ctx, etcd)
	if err != nil {
		return err
	}
	fluxName := etcd
	if installed.Labels[fluxv2.LabelNamespace] == etcd.Namespace {
		fluxName.Name = installed.Labels[fluxv2.LabelName]
	}
	var revision int
	if x.Document.HelmRelease, revision, err = x.helmRelease(ctx, fluxName); err != nil {
		return err
	}
	name := installed.Annotations[helm.AnnotationReleaseName]
	if !backupsv1alpha1.PossibleName(name) {
		return nil
	}
	if revision == 0 {
		if revision, err = helm.DeployedRevision(ctx, x.reader, client.ObjectKey{Namespace: etcd.Namespace, Name: name}); err != nil {
			return err
		}
	}
	secret := &corev1.Secret{}
	if err := x.get(ctx, "Secret", etcd.Namespace, helm.SecretName(name, revision), secret); err != nil {
		return ignoreUnavailable(err)
	}
	release, err := helm.Decode(secret.Data["release"])
	if chart := release.Chart.Metadata; err == nil && len(release.Config)+len(chart.Name)+len(chart.Version) <= maxPart {
		x.Document.Release = &sealing.Release{Name: name, Chart: chart.Name, ChartVersion: chart.Version, Values: release.Config}
	}
	return nil
}

// installedObject returns the metadata of the object that Helm created for the etcd: the EtcdCluster, or in GitOps mode the Etcd.
func (x *builder) installedObject(ctx context.Context, etcd client.ObjectKey) (metav1.ObjectMeta, error) {
	if !backupsv1alpha1.PossibleName(etcd.Name) {
		return metav1.ObjectMeta{}, nil
	}
	for _, kind := range []schema.GroupVersionKind{
		etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"), gitopsv1alpha1.GroupVersion.WithKind("Etcd"),
	} {
		object := apis.Metadata(kind)
		err := ignoreUnavailable(x.get(ctx, kind.Kind, etcd.Namespace, etcd.Name, object))
		if err != nil || object.Annotations[helm.AnnotationReleaseName] != "" {
			return object.ObjectMeta, err
		}
	}
	return metav1.ObjectMeta{}, nil
}

// helmRelease returns a HelmRelease, or nil, and the revision that it has deployed, or 0.
func (x *builder) helmRelease(ctx context.Context, name client.ObjectKey) (release *sealing.Object, revision int, err error) {
	if !backupsv1alpha1.PossibleName(name.Name) {
		return nil, 0, nil
	}
	u := fluxv2.WholeRelease()
	if err := x.get(ctx, "HelmRelease", name.Namespace, name.Name, u); err != nil {
		return nil, 0, ignoreUnavailable(err)
	}
	if typed, err := flux.TypedRelease(u); err == nil {
		for _, s := range typed.Status.History {
			if revision == 0 && s.Status == helm.StatusDeployed {
				revision = s.Version
			}
		}
	}
	if u.GetAnnotations()[backupsv1alpha1.AnnotationSuspendedBy] != "" { // any other suspension may hold back a spec that must not run
		unstructured.RemoveNestedField(u.Object, "spec", "suspend")
	}
	if release, err = authored(u); err != nil || len(release.Spec) > maxPart {
		return nil, revision, err
	}
	return release, revision, nil
}

func ignoreUnavailable(err error) error {
	if errors.Is(err, errUnavailable) {
		return nil
	}
	return err
}
