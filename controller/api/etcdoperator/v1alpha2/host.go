package v1alpha2

import "k8s.io/apimachinery/pkg/util/validation"

// AnnotationHeadlessService names the headless Service of a member that etcd-migrate adopted from the previous generation of the operator.
// A member that replaces such a member does not have it.
const AnnotationHeadlessService = "etcd-operator.cozystack.io/headless-service-name"

// Host returns the DNS name of the member.
func (e *EtcdMember) Host() string {
	service := e.Annotations[AnnotationHeadlessService]
	if len(validation.IsDNS1123Label(service)) > 0 { // absent, or not a valid Service name
		service = e.Spec.ClusterName
	}
	return e.Name + "." + service + "." + e.Namespace + ".svc"
}
