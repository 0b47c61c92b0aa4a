package recovery

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
)

// storedRelease returns the etcd's HelmRelease, which is always in the etcd's namespace.
func storedRelease(t *tenant) (*flux.Release, error) {
	u, err := objectOf(fluxv2.WholeRelease(), *t.document.HelmRelease)
	if err != nil {
		return nil, err
	}
	u.SetNamespace(t.name.Namespace)
	typed, err := flux.TypedRelease(u)
	return &flux.Release{Object: u, Typed: typed}, err
}

// fluxProblem returns why the stored HelmRelease must not be created or could not work, or "".
func (s *session) fluxProblem(ctx context.Context, t *tenant) (string, error) {
	release, err := storedRelease(t)
	switch {
	case !s.trusted():
		return "tenants can write a class's bucket: review it with --dry-run --show-secrets, and apply it yourself", nil
	case err != nil:
		return "it is not valid", nil //nolint:nilerr // the error could quote a value
	case release.Typed.Labels[cozystack.LabelApplicationKind] != "":
		return "it belongs to Cozystack", nil
	case reachesOut(release) != "":
		return "its spec." + reachesOut(release) + " reaches beyond the namespace: review it with --dry-run --show-secrets", nil
	case release.Typed.Spec.Suspend:
		return "it was suspended, so its spec may never have run: review it with --dry-run --show-secrets", nil
	case releaseName(release.Typed) != t.name.Name: // tenants can edit the labels that led to it
		return fmt.Sprintf("it installs the release %q, which is not this etcd", releaseName(release.Typed)), nil
	}
	if _, err := s.client.RESTMapper().RESTMapping(release.Object.GroupVersionKind().GroupKind()); meta.IsNoMatchError(err) {
		return "Flux is not installed", nil
	}
	for _, needed := range references(release) {
		err := s.client.Get(ctx, client.ObjectKeyFromObject(needed), needed.DeepCopy())
		if apierrors.IsNotFound(err) {
			return fmt.Sprintf("it needs %s %s: create that first", needed.Kind, client.ObjectKeyFromObject(needed)), nil
		}
		if err != nil && !meta.IsNoMatchError(err) { // Flux itself reports a source of another version
			return "", err
		}
	}
	return "", nil
}

// releaseName returns the name of the Helm release that Flux derives from a HelmRelease.
func releaseName(hr *fluxv2.HelmRelease) string {
	if hr.Spec.ReleaseName == "" && hr.Spec.TargetNamespace != "" {
		return hr.Spec.TargetNamespace + "-" + hr.Name
	}
	return cmp.Or(hr.Spec.ReleaseName, hr.Name)
}

func serviceAccountOf(r *flux.Release) string {
	name, _, _ := unstructured.NestedString(r.Object.Object, "spec", "serviceAccountName")
	return name
}

// reachesOut returns a field with which a HelmRelease could create objects outside of its chart or its namespace, or "".
func reachesOut(r *flux.Release) string {
	for _, field := range []string{"kubeConfig", "postRenderers", "targetNamespace", "storageNamespace"} {
		value, set, _ := unstructured.NestedFieldNoCopy(r.Object.Object, "spec", field)
		if namespace, _ := value.(string); set && namespace != r.Typed.Namespace {
			return field
		}
	}
	return ""
}

// references returns the objects that a HelmRelease cannot be installed without.
func references(r *flux.Release) (needed []*metav1.PartialObjectMetadata) {
	hr := r.Typed
	add := func(apiVersion, kind, namespace, name string) {
		o := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: cmp.Or(namespace, hr.Namespace), Name: name}}
		o.SetGroupVersionKind(schema.FromAPIVersionAndKind(apiVersion, kind))
		needed = append(needed, o)
	}
	const sources = "source.toolkit.fluxcd.io/v1"
	if ref := hr.Spec.ChartRef; ref != nil {
		add(sources, ref.Kind, ref.Namespace, ref.Name)
	} else if chart := hr.Spec.Chart; chart != nil {
		add(sources, chart.Spec.SourceRef.Kind, chart.Spec.SourceRef.Namespace, chart.Spec.SourceRef.Name)
	}
	for _, ref := range hr.Spec.ValuesFrom {
		if !ref.Optional {
			add("v1", ref.Kind, "", ref.Name)
		}
	}
	if account := serviceAccountOf(r); account != "" {
		add("v1", "ServiceAccount", "", account)
	}
	return needed
}

func (s *session) planFlux(t *tenant) error {
	release, err := storedRelease(t)
	if err != nil {
		return err
	}
	spec := release.Typed.Spec
	if deployed := t.document.Release; deployed != nil && len(spec.ValuesFrom) > 0 { // only those include valuesFrom
		if _, err := s.valuesFor(t, deployed.Values); err != nil {
			return err
		}
	}
	if spec.Values != nil {
		values, err := s.valuesFor(t, spec.Values.Raw)
		if err == nil {
			err = unstructured.SetNestedMap(release.Object.Object, values, "spec", "values")
		}
		if err != nil {
			return err
		}
	}
	from := ""
	if ref := spec.ChartRef; ref != nil {
		from = fmt.Sprintf("%s %s/%s", ref.Kind, cmp.Or(ref.Namespace, t.name.Namespace), ref.Name)
	} else if spec.Chart != nil {
		source := spec.Chart.Spec.SourceRef
		from = fmt.Sprintf("%s in %s %s/%s", spec.Chart.Spec.Chart, source.Kind, cmp.Or(source.Namespace, t.name.Namespace), source.Name)
	}
	if serviceAccountOf(release) == "" {
		from += " and Flux's default permissions"
	}
	t.installer = installer{
		description: fmt.Sprintf("create HelmRelease %s, with chart %s", release.Typed.Name, from),
		run: func(ctx context.Context) error {
			if err := client.IgnoreAlreadyExists(s.client.Create(ctx, release.Object)); err != nil {
				return fmt.Errorf("create HelmRelease %s: %w", release.Typed.Name, err)
			}
			return nil
		},
	}
	return nil
}
