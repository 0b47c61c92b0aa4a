package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"maps"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// releaseMode is the way in which values reach the EtcdCluster.
type releaseMode string

const (
	withHelm   releaseMode = "helm"
	withGitOps releaseMode = "gitops"
	// withFlux is GitOps mode through helm-controller.
	withFlux releaseMode = "flux"
)

// managedRelease is a tenant's release of charts/etcd in one of the modes.
type managedRelease struct {
	*tenant
	mode releaseMode
}

// create installs the release, and does not wait for members.
func (r *managedRelease) create(values chartValues) {
	r.t.Helper()
	r.prepareInstall(values)
	r.values["gitops"] = chartValues{"enabled": r.mode != withHelm}
	if r.mode != withFlux {
		_, err := r.helm.Install(r.t.Context(), r.namespace, release, chart, r.values)
		require.NoError(r.t, err)
		return
	}

	r.publishChart(chart)
	retry := map[string]any{"strategy": map[string]any{"name": "RetryOnFailure", "retryInterval": "15s"}}
	upgrade := maps.Clone(retry)
	// Flux applies a commit only after it has given up waiting for the previous one.
	upgrade["timeout"] = "45s"
	r.createHelmRelease(map[string]any{"releaseName": release, "interval": "1h", "install": retry, "upgrade": upgrade})
}

// createHelmRelease adds the published chart and the values to a spec, and creates a HelmRelease with it.
func (r *managedRelease) createHelmRelease(spec map[string]any) {
	spec["chartRef"] = map[string]any{"kind": "ExternalArtifact", "name": release}
	spec["values"] = r.values
	hr := r.helmRelease()
	hr.Object["spec"] = spec
	require.NoError(r.t, r.Create(r.t.Context(), hr))

	// Flux does not uninstall a suspended release, so the tenant's cleanup can remove the control plane first.
	r.t.Cleanup(func() {
		suspend := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"suspend":true}}`))
		require.NoError(r.t, r.Patch(context.Background(), hr, suspend))
		require.NoError(r.t, r.Delete(context.Background(), hr))
	})
}

func (r *managedRelease) helmRelease() *unstructured.Unstructured {
	hr := fluxv2.WholeRelease()
	hr.SetNamespace(r.namespace)
	hr.SetName(release)
	return hr
}

// commit changes values of the release.
func (r *managedRelease) commit(values chartValues) error {
	maps.Copy(r.values, values)
	if r.mode != withFlux {
		_, err := r.helm.Upgrade(r.t.Context(), r.namespace, release, chart, r.values)
		return err
	}

	patch, err := json.Marshal([]map[string]any{{"op": "replace", "path": "/spec/values", "value": r.values}})
	if err != nil {
		return err
	}
	return r.Patch(r.t.Context(), r.helmRelease(), client.RawPatch(types.JSONPatchType, patch))
}

func (r *managedRelease) mustCommit(values chartValues) {
	r.t.Helper()
	require.NoError(r.t, r.commit(values))
}

// awaitValues waits until every object reports that the values are rolled out, and then checks the members.
func (r *managedRelease) awaitValues() {
	r.t.Helper()
	if r.mode == withFlux {
		hr := &fluxv2.HelmRelease{}
		r.awaitTrue(hr, &hr.Status.Conditions, "Ready")
	}
	if r.mode != withHelm {
		inGit := &gitopsv1alpha1.Etcd{}
		r.awaitTrue(inGit, &inGit.Status.Conditions, "Ready")
	}
	etcd := &etcdv1alpha2.EtcdCluster{}
	r.awaitTrue(etcd, &etcd.Status.Conditions, "MembersCurrent")
	r.awaitHealthy()

	require.Equal(r.t, r.values["size"], etcd.Spec.Storage.Size.String())
	require.EqualValues(r.t, r.values["replicas"], *etcd.Spec.Replicas)
	eventually(r.t, "no other member to be left", func(ctx context.Context) error {
		pods, err := r.memberPods(ctx)
		return errors.Join(err, unless(len(pods) == r.values["replicas"], "there are %d", len(pods)))
	})
	for _, pod := range r.members() {
		require.Equal(r.t, r.values["version"], r.status(pod.Name).Version)
	}
}

// awaitTrue waits for a condition of an object's current generation. conditions points into the object.
func (r *managedRelease) awaitTrue(object client.Object, conditions *[]metav1.Condition, conditionType string) {
	r.t.Helper()
	eventually(r.t, "the condition "+conditionType, func(ctx context.Context) error {
		if err := r.Get(ctx, r.key(release), object); err != nil {
			return err
		}
		condition := meta.FindStatusCondition(*conditions, conditionType)
		current := condition != nil && condition.ObservedGeneration == object.GetGeneration()
		return unless(current && condition.Status == metav1.ConditionTrue, "%T has %v", object, condition)
	})
}
