package cozystack

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

func TestTheOwnerOfASpecFollowsFromTheClustersMetadata(t *testing.T) {
	byFlux := func(name, release string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Labels: map[string]string{fluxv2.LabelName: release}}
	}
	byOurChart := func(name, release string) metav1.ObjectMeta {
		cluster := byFlux(name, release)
		cluster.Labels["helm.sh/chart"], cluster.Labels["cozystack.io/service"] = "etcd-0.1.0", "etcd"
		return cluster
	}
	wrapped := byOurChart("etcd", "etcd")
	wrapped.Annotations = map[string]string{gitopsv1alpha1.AnnotationWrapper: "etcd"}
	byAnotherChart := byFlux("kubernetes-prod-etcd", "kubernetes-prod")
	byAnotherChart.Labels["helm.sh/chart"] = "platform-1.0.0"
	own := func(application string) observed.SpecOwner {
		return observed.SpecOwner{Kind: observed.OwnerKubernetesApplication, Application: application}
	}
	chart := observed.SpecOwner{Kind: observed.OwnerChart}

	for name, test := range map[string]struct {
		cluster metav1.ObjectMeta
		want    observed.SpecOwner
	}{
		"created manually":             {metav1.ObjectMeta{Name: "kubernetes-prod-etcd"}, observed.SpecOwner{}},
		"another chart":                {byAnotherChart, observed.SpecOwner{}},
		"another release":              {byFlux("prod-etcd", "prod"), observed.SpecOwner{}},
		"our chart":                    {byOurChart("etcd", "etcd"), chart},
		"our chart under a like name":  {byOurChart("kubernetes-prod-etcd", "kubernetes-prod"), chart},
		"GitOps mode":                  {wrapped, observed.SpecOwner{Kind: observed.OwnerGitOps}},
		"Etcd application":             {byFlux("etcd", "etcd"), observed.SpecOwner{Kind: observed.OwnerEtcdApplication}},
		"own etcd":                     {byFlux("kubernetes-prod-etcd", "kubernetes-prod"), own("prod")},
		"own etcd of application etcd": {byFlux("kubernetes-etcd-etcd", "kubernetes-etcd"), own("etcd")},
		"ComputePlane":                 {byFlux("computeplane-cluster-etcd", "computeplane-cluster"), own("")},
	} {
		if got := SpecOwnerOf(&test.cluster); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
