package install

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
)

// fluxSourceAPIVersion is the version in which a HelmRelease's chart source is looked up.
const fluxSourceAPIVersion = "source.toolkit.fluxcd.io/v1"

// StoredHelmRelease builds the etcd's HelmRelease from the recovery document, which must have one. The result is always
// in the etcd's namespace, whatever the document says.
func (e LostEtcd) StoredHelmRelease() (*flux.Release, error) {
	object := fluxv2.WholeRelease()
	if err := state.FillFromStored(object, *e.Document.HelmRelease); err != nil {
		return nil, err
	}
	object.SetNamespace(e.Name.Namespace)

	typed, err := flux.TypedRelease(object)
	if err != nil {
		return nil, err
	}
	return &flux.Release{Object: object, Typed: typed}, nil
}

// helmReleaseProblem returns why the stored HelmRelease must not be created, or "".
func (p Planner) helmReleaseProblem(e LostEtcd) string {
	if !p.SourceTrusted {
		return "tenants can write a class's bucket: review it with --dry-run --show-secrets, and apply it yourself"
	}
	if p.Full {
		return "--full installs no chart that a tenant may have chosen"
	}
	release, err := e.StoredHelmRelease()
	if err != nil {
		// The error could quote a value.
		return "it is not valid"
	}
	return whyUnsafe(release, e.Name.Name)
}

// whyUnsafe returns why a stored HelmRelease is not safe to create without a review, or "".
func whyUnsafe(release *flux.Release, etcd string) string {
	if release.Typed.Labels[cozystack.LabelApplicationKind] != "" {
		return "it belongs to Cozystack"
	}
	if field := fieldBeyondNamespace(release); field != "" {
		return "its spec." + field + " reaches beyond the namespace: review it with --dry-run --show-secrets"
	}
	if release.Typed.Spec.Suspend {
		return "it was suspended, so its spec may never have run: review it with --dry-run --show-secrets"
	}
	// The backup found this HelmRelease through labels that tenants can edit, so it may be another application's.
	if name := helmReleaseName(release.Typed); name != etcd {
		return fmt.Sprintf("it installs the release %q, which is not this etcd", name)
	}
	return ""
}

// helmReleaseName returns the name of the Helm release that Flux derives from a HelmRelease.
func helmReleaseName(release *fluxv2.HelmRelease) string {
	switch {
	case release.Spec.ReleaseName != "":
		return release.Spec.ReleaseName
	case release.Spec.TargetNamespace != "":
		return release.Spec.TargetNamespace + "-" + release.Name
	}
	return release.Name
}

func serviceAccountOf(release *flux.Release) string {
	name, _, _ := unstructured.NestedString(release.Object.Object, "spec", "serviceAccountName")
	return name
}

// fieldBeyondNamespace returns a field with which a HelmRelease could create objects outside of its chart or its
// namespace, or "".
func fieldBeyondNamespace(release *flux.Release) string {
	for _, field := range []string{"kubeConfig", "postRenderers", "targetNamespace", "storageNamespace"} {
		value, isSet, _ := unstructured.NestedFieldNoCopy(release.Object.Object, "spec", field)
		// The only harmless value is the release's own namespace. The first two fields are not strings, so they never
		// have that value.
		namespace, _ := value.(string)
		if isSet && namespace != release.Typed.Namespace {
			return field
		}
	}
	return ""
}

// requiredObjects returns the objects that a HelmRelease cannot be installed without.
func requiredObjects(release *flux.Release) []*metav1.PartialObjectMetadata {
	var required []*metav1.PartialObjectMetadata
	// An empty namespace means that of the release.
	add := func(apiVersion, kind, namespace, name string) {
		object := &metav1.PartialObjectMetadata{}
		object.SetGroupVersionKind(schema.FromAPIVersionAndKind(apiVersion, kind))
		object.Namespace = cmp.Or(namespace, release.Typed.Namespace)
		object.Name = name
		required = append(required, object)
	}

	spec := release.Typed.Spec
	switch {
	case spec.ChartRef != nil:
		add(fluxSourceAPIVersion, spec.ChartRef.Kind, spec.ChartRef.Namespace, spec.ChartRef.Name)
	case spec.Chart != nil:
		source := spec.Chart.Spec.SourceRef
		add(fluxSourceAPIVersion, source.Kind, source.Namespace, source.Name)
	}
	for _, ref := range spec.ValuesFrom {
		if !ref.Optional {
			add("v1", ref.Kind, "", ref.Name)
		}
	}
	if account := serviceAccountOf(release); account != "" {
		add("v1", "ServiceAccount", "", account)
	}
	return required
}

// planFlux plans to install the etcd by creating its stored HelmRelease.
func (p Planner) planFlux(e Request) (Installer, error) {
	release, err := e.StoredHelmRelease()
	if err != nil {
		return Installer{}, err
	}
	spec := release.Typed.Spec

	// The values from spec.valuesFrom must be checked too. Only the values that Helm deployed include them.
	if deployed := e.Document.Release; deployed != nil && len(spec.ValuesFrom) > 0 {
		if _, err := p.valuesFor(e, deployed.Values); err != nil {
			return Installer{}, err
		}
	}
	if spec.Values != nil {
		values, err := p.valuesFor(e, spec.Values.Raw)
		if err != nil {
			return Installer{}, err
		}
		if err := unstructured.SetNestedMap(release.Object.Object, values, "spec", "values"); err != nil {
			return Installer{}, err
		}
	}

	chart := describeChart(release.Typed, e.Name.Namespace)
	description := fmt.Sprintf("create HelmRelease %s, with chart %s", release.Typed.Name, chart)
	if serviceAccountOf(release) == "" {
		description += " and Flux's default permissions"
	}
	return Installer{Description: description, HelmRelease: release.Object}, nil
}

// describeChart says where a HelmRelease gets its chart, so that the user can check that in the plan.
func describeChart(release *fluxv2.HelmRelease, defaultNamespace string) string {
	if ref := release.Spec.ChartRef; ref != nil {
		return fmt.Sprintf("%s %s/%s", ref.Kind, cmp.Or(ref.Namespace, defaultNamespace), ref.Name)
	}
	if chart := release.Spec.Chart; chart != nil {
		source := chart.Spec.SourceRef
		return fmt.Sprintf("%s in %s %s/%s",
			chart.Spec.Chart, source.Kind, cmp.Or(source.Namespace, defaultNamespace), source.Name)
	}
	return ""
}
