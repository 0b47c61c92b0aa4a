package cozystack

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Cozystack's API server stores each application as a HelmRelease, whose values are the application's spec.

// Kinds of Cozystack's applications.
const (
	KindTenant     = "Tenant"
	KindEtcd       = backupsv1alpha1.EtcdApplicationKind
	KindKubernetes = backupsv1alpha1.KubernetesApplicationKind
	KindPool       = "KubernetesNodes"
)

const (
	// KubernetesReleasePrefix precedes the name of a Kubernetes application in those of its release and its control plane.
	KubernetesReleasePrefix = "kubernetes-"
	poolReleasePrefix       = "kubernetes-nodes-"
	// metadataPrefix precedes the keys of an application's labels and annotations on its HelmRelease.
	metadataPrefix = "apps.cozystack.io-"
)

// ReleaseName returns the name of a Kubernetes application's HelmRelease, which is also that of its control plane.
func ReleaseName(application string) string { return KubernetesReleasePrefix + application }

// ApplicationOfRelease is the inverse of ReleaseName.
func ApplicationOfRelease(release string) (application string, ok bool) {
	return strings.CutPrefix(release, KubernetesReleasePrefix)
}

// NewApplication returns an application without values.
func NewApplication(kind, namespace, name string) *unstructured.Unstructured {
	application := &unstructured.Unstructured{}
	application.SetAPIVersion(backupsv1alpha1.DefaultApplicationGroup + "/" + backupsv1alpha1.DefaultApplicationVersion)
	application.SetKind(kind)
	application.SetNamespace(namespace)
	application.SetName(name)
	return application
}

// SetValues gives an application stored values, of which overrides replaces some at the top level.
//
// Tenants write those values. So they are only ever passed to Cozystack's API, which applies its validation and quotas,
// and never into a HelmRelease.
func SetValues(application *unstructured.Unstructured, stored []byte, overrides map[string]any) error {
	var values map[string]any
	if err := utiljson.Unmarshal(stored, &values); err != nil || values == nil {
		return fmt.Errorf("no usable values of %s %s", application.GetKind(), client.ObjectKeyFromObject(application))
	}
	maps.Copy(values, overrides)
	// These values are the platform's. One of them selects the etcd.
	maps.DeleteFunc(values, func(name string, _ any) bool { return strings.HasPrefix(name, "_") })
	application.Object["spec"] = values
	return nil
}

// ValuesOf returns the values of an application's HelmRelease.
func ValuesOf(release *fluxv2.HelmRelease) json.RawMessage {
	if release.Spec.Values == nil || len(release.Spec.Values.Raw) == 0 {
		return json.RawMessage("{}")
	}
	return release.Spec.Values.Raw
}

// IsRebuilding reports whether a restore has created a HelmRelease's application with zero replicas, and has yet to
// give it its own number.
func IsRebuilding(release metav1.Object) bool {
	return release.GetAnnotations()[metadataPrefix+backupsv1alpha1.AnnotationRebuilding] != ""
}

// Pool is a KubernetesNodes application: a pool of workers.
type Pool struct {
	Name   string          `json:"name"`
	Values json.RawMessage `json:"values"`
}

// ControlPlane returns the name of the control plane that the workers join.
func (p Pool) ControlPlane() string {
	var values map[string]any
	// Values that cannot be decoded name no cluster.
	_ = json.Unmarshal(p.Values, &values)
	cluster, _ := values["cluster"].(string)
	return ReleaseName(cluster)
}

// PoolReleaseName returns the name of a pool's HelmRelease.
func PoolReleaseName(pool string) string { return poolReleasePrefix + pool }

// PoolOf returns the pool behind a HelmRelease. It reports false for any other release.
func PoolOf(release *fluxv2.HelmRelease) (Pool, bool) {
	name, hasPrefix := strings.CutPrefix(release.Name, poolReleasePrefix)
	if !hasPrefix || release.Labels[LabelApplicationKind] != KindPool {
		return Pool{}, false
	}
	return Pool{Name: name, Values: ValuesOf(release)}, true
}

// PoolReleases returns the HelmReleases of all pools in a namespace. They outlive the application that they join.
func PoolReleases(ctx context.Context, r client.Reader, namespace string) ([]fluxv2.HelmRelease, error) {
	list := &fluxv2.HelmReleaseList{}
	err := r.List(ctx, list, client.InNamespace(namespace), client.MatchingLabels{LabelApplicationKind: KindPool})
	if err != nil {
		return nil, fmt.Errorf("list worker pools: %w", err)
	}
	return list.Items, nil
}

// ReapplyPool makes Flux install the objects of a pool again. They are deleted with the control plane that the pool has
// joined, and Flux does not notice that. Flux acts once for each token.
func ReapplyPool(ctx context.Context, r client.Reader, w client.Writer, release *fluxv2.HelmRelease, token string) error {
	const requestedAt, forceAt = "reconcile.fluxcd.io/requestedAt", "reconcile.fluxcd.io/forceAt"
	if release.Annotations[forceAt] == token {
		return nil
	}
	if err := deleteTalosJobs(ctx, r, w, release); err != nil {
		return err
	}
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q,%q:%q}}}`, requestedAt, token, forceAt, token)
	return client.IgnoreNotFound(w.Patch(ctx, release.DeepCopy(), client.RawPatch(types.MergePatchType, []byte(patch))))
}

// deleteTalosJobs returns nil once a pool has no Job that writes its TalosConfigTemplate. That template is deleted with
// the control plane, and no worker starts without it. Helm runs the Job again only if it is gone, and it stays for ten
// minutes after it has ended. One that still runs may have read the deleted control plane.
func deleteTalosJobs(ctx context.Context, r client.Reader, w client.Writer, release *fluxv2.HelmRelease) error {
	jobs, err := talosJobs(ctx, r, release)
	if err != nil || len(jobs) == 0 {
		return err
	}
	for i := range jobs {
		if err := w.Delete(ctx, &jobs[i], client.PropagationPolicy(metav1.DeletePropagationBackground)); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("delete Job %s: %w", jobs[i].Name, err)
		}
	}
	if jobs, err = talosJobs(ctx, r, release); err != nil || len(jobs) == 0 {
		return err
	}
	return fault.Conflictf(backupsv1alpha1.ReasonRecreatingApplication, "Job %s still exists", jobs[0].Name)
}

func talosJobs(ctx context.Context, r client.Reader, release *fluxv2.HelmRelease) ([]batchv1.Job, error) {
	list := &batchv1.JobList{}
	ofRelease := client.MatchingLabels{"app.kubernetes.io/instance": release.Name}
	if err := r.List(ctx, list, client.InNamespace(release.Namespace), ofRelease); err != nil {
		return nil, fmt.Errorf("list the Jobs of HelmRelease %s: %w", release.Name, err)
	}
	return slices.DeleteFunc(list.Items, func(job batchv1.Job) bool {
		return job.Spec.Template.Labels["cozystack.io/talos-reconcile"] != release.Name
	}), nil
}

// GitOpsManager names what applies the application of a HelmRelease from Git, or returns "".
func GitOpsManager(release metav1.Object) string {
	label := func(key string) string { return release.GetLabels()[metadataPrefix+key] }
	argoApplication, _, _ := strings.Cut(release.GetAnnotations()[metadataPrefix+"argocd.argoproj.io/tracking-id"], ":")
	argoApplication = cmp.Or(argoApplication, label("argocd.argoproj.io/instance"))
	switch {
	case label("kustomize.toolkit.fluxcd.io/name") != "":
		return "Kustomization " + label("kustomize.toolkit.fluxcd.io/namespace") + "/" + label("kustomize.toolkit.fluxcd.io/name")
	case label(fluxv2.LabelName) != "":
		return "HelmRelease " + label(fluxv2.LabelNamespace) + "/" + label(fluxv2.LabelName)
	case argoApplication != "":
		return "Argo CD's Application " + argoApplication
	}
	return ""
}
