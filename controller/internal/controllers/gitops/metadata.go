package gitops

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	k8slabels "k8s.io/apimachinery/pkg/labels"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// These annotations and their values keep Argo CD from deleting an object that it no longer renders.
const (
	argoSyncOptions = "argocd.argoproj.io/sync-options"
	argoNoPrune     = "Prune=false"
	argoNoDelete    = "Delete=false"

	// charts/etcd also reads this option, as the sign that the controller has taken over the EtcdCluster.
	argoCompareOptions   = "argocd.argoproj.io/compare-options"
	argoIgnoreExtraneous = "IgnoreExtraneous"
)

// argoLabelPrefix is the prefix of Argo CD's own labels, which the EtcdCluster does not get.
const argoLabelPrefix = "argocd.argoproj.io/"

// helmOwnershipAnnotations tie an object to a Helm release. They are copied from the Etcd, so that the same release can
// adopt the EtcdCluster if it later renders the cluster itself.
var helmOwnershipAnnotations = []string{helm.AnnotationReleaseName, helm.AnnotationReleaseNamespace}

// mirroredAnnotations are set on the EtcdCluster if, and only if, the Etcd has the annotation or the matching setting.
var mirroredAnnotations = []string{
	gitopsv1alpha1.AnnotationDefragment,
	gitopsv1alpha1.AnnotationDefragmentFree,
	gitopsv1alpha1.AnnotationDefragmentFull,
	gitopsv1alpha1.AnnotationIsolateControlPlanes,
	opsv1alpha1.AnnotationAllowDowntime,
}

// setMetadata annotates a cluster as managed by the Etcd, protects it from pruning, and copies the Etcd's settings and
// overrides to its annotations. It also copies the Etcd's labels, because a restore finds the HelmRelease by the
// cluster's labels.
func (rc *reconcileContext) setMetadata(cluster *unstructured.Unstructured) {
	labels := k8slabels.Merge(cluster.GetLabels(), rc.etcd.Labels)
	for name := range labels {
		if strings.HasPrefix(name, argoLabelPrefix) {
			delete(labels, name)
		}
	}
	cluster.SetLabels(labels)

	annotations := map[string]string{}
	maps.Copy(annotations, cluster.GetAnnotations())

	// The wrapper annotation marks the cluster as managed by an Etcd. Its value is the Etcd's policy for changes, which
	// may be empty. When the Etcd is deleted, releaseCluster resets the cluster's policy to that value.
	policy := opsv1alpha1.ChangesPolicy(rc.etcd.Setting(opsv1alpha1.AnnotationChanges))
	annotations[gitopsv1alpha1.AnnotationWrapper] = policy
	annotations[opsv1alpha1.AnnotationChanges] = cmp.Or(policy, opsv1alpha1.ChangesAutomatic)

	annotations[helm.AnnotationResourcePolicy] = helm.PolicyKeep
	annotations[argoSyncOptions] = appendOption(annotations[argoSyncOptions], argoNoPrune)
	annotations[argoSyncOptions] = appendOption(annotations[argoSyncOptions], argoNoDelete)
	annotations[argoCompareOptions] = appendOption(annotations[argoCompareOptions], argoIgnoreExtraneous)

	for _, name := range helmOwnershipAnnotations {
		if value := rc.etcd.Annotations[name]; value != "" {
			annotations[name] = value
		}
	}
	for _, name := range mirroredAnnotations {
		delete(annotations, name)
		if value := rc.etcd.Setting(name); value != "" {
			annotations[name] = value
		}
	}
	rc.annotateOverrides(annotations)
	cluster.SetAnnotations(annotations)
}

// appendOption adds an option to a comma-separated list, unless it is already there.
func appendOption(options, option string) string {
	if options == "" {
		return option
	}
	if slices.Contains(strings.Split(options, ","), option) {
		return options
	}
	return options + "," + option
}

// metadataSynced reports whether the live EtcdCluster already has the labels and annotations of setMetadata.
func (rc *reconcileContext) metadataSynced() bool {
	synced := rc.live.DeepCopy()
	rc.setMetadata(synced)
	return maps.Equal(synced.GetLabels(), rc.live.GetLabels()) &&
		maps.Equal(synced.GetAnnotations(), rc.live.GetAnnotations())
}
