package etcdoperator

import (
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/version"
)

// OldestSupported is the first release of the operator that this project works with.
var OldestSupported = version.MustParseSemantic("0.5.4")

// ImageTag returns the tag of the operator's image in its Deployment, or "".
func ImageTag(d *appsv1.Deployment) string { return operatorTag(d.Spec.Template.Spec.Containers) }
