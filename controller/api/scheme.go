// Package api registers all kinds that the controller uses. Each group has a package below it: this project's own, and mirrors of those
// of Cozystack, the etcd operator, Flux and Kamaji. Packages readable and spelling define no kinds, but read what users write into them.
package api

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	cozystackv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/cozystack/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

// NewScheme returns a scheme with the built-in kinds, CustomResourceDefinition, this project's kinds and the mirrored
// kinds.
func NewScheme() *runtime.Scheme {
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		clientgoscheme.AddToScheme,
		apiextensionsv1.AddToScheme,
		backupsv1alpha1.AddToScheme,
		strategyv1alpha1.AddToScheme,
		opsv1alpha1.AddToScheme,
		gitopsv1alpha1.AddToScheme,
		mirrorv1alpha1.AddToScheme,
		autoscalingv1alpha1.AddToScheme,
		protectionv1alpha1.AddToScheme,
		etcdv1alpha2.AddToScheme,
		fluxv2.AddToScheme,
		kamajiv1alpha1.AddToScheme,
		cozystackv1alpha1.AddToScheme,
	} {
		utilruntime.Must(add(s))
	}
	return s
}
