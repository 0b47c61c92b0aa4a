// Package v1alpha1 contains the protection.cozy-etcd.io API. An EtcdProtection reports the health and the backups of
// one etcd, and a KubernetesProtection those of one Kubernetes application. An EtcdRestoreReport says what a restore
// changes.
// +kubebuilder:object:generate=true
// +kubebuilder:validation:Optional
// +groupName=protection.cozy-etcd.io
package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Group is the API group of every kind in this package.
const Group = "protection.cozy-etcd.io"

var (
	// GroupVersion identifies the kinds of this package.
	GroupVersion = schema.GroupVersion{Group: Group, Version: "v1alpha1"}
	// SchemeBuilder collects the registration of this package's kinds.
	SchemeBuilder = runtime.NewSchemeBuilder(addKnownTypes)
	// AddToScheme registers this package's kinds.
	AddToScheme = SchemeBuilder.AddToScheme
)

func addKnownTypes(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, &EtcdProtection{}, &EtcdProtectionList{}, &EtcdRestoreReport{}, &EtcdRestoreReportList{})
	s.AddKnownTypes(GroupVersion, &KubernetesProtection{}, &KubernetesProtectionList{})
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}
