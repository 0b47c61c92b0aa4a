package cozystack

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

const (
	// charts/etcd sets both labels on its EtcdCluster. Cozystack's charts set neither.
	labelChart   = "helm.sh/chart"
	labelService = "cozystack.io/service"

	// etcdRelease is the name of an Etcd application's release, and of its EtcdCluster.
	etcdRelease = "etcd"
	// A Kubernetes application's own etcd has the name of the application's release, with this suffix.
	ownEtcdSuffix = "-etcd"
)

// ComputePlaneRelease names the release and the control plane that a Tenant gets with "computeplane: true".
const ComputePlaneRelease = "computeplane-cluster"

// SpecOwnerOf returns who owns the spec of an EtcdCluster. It reads only the metadata, so the cluster may be typed,
// unstructured or partial. Cozystack installs each chart with Flux, whose label names the release.
func SpecOwnerOf(cluster metav1.Object) observed.SpecOwner {
	labels := cluster.GetLabels()
	release := labels[fluxv2.LabelName]
	_, wrapped := cluster.GetAnnotations()[gitopsv1alpha1.AnnotationWrapper]
	application, ofKubernetes := ApplicationOfRelease(release)
	namedAfterRelease := cluster.GetName() == release+ownEtcdSuffix

	switch {
	case wrapped:
		return observed.SpecOwner{Kind: observed.OwnerGitOps}
	case labels[labelChart] != "" && labels[labelService] == "etcd":
		return observed.SpecOwner{Kind: observed.OwnerChart}
	case labels[labelChart] != "":
		return observed.SpecOwner{}
	case release == etcdRelease && cluster.GetName() == etcdRelease:
		return observed.SpecOwner{Kind: observed.OwnerEtcdApplication}
	case namedAfterRelease && ofKubernetes:
		return observed.SpecOwner{Kind: observed.OwnerKubernetesApplication, Application: application}
	case namedAfterRelease && release == ComputePlaneRelease:
		return observed.SpecOwner{Kind: observed.OwnerKubernetesApplication}
	}
	return observed.SpecOwner{}
}
