package cozystack

import (
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// OwnEtcdName returns the name that Cozystack gives to the own etcd of a Kubernetes application.
func OwnEtcdName(application string) string {
	return ReleaseName(application) + ownEtcdSuffix
}

// IsOwnEtcd reports whether an etcd is where Cozystack puts the own etcd of a Kubernetes application.
func IsOwnEtcd(application, etcd client.ObjectKey) bool {
	return etcd == client.ObjectKey{Namespace: application.Namespace, Name: OwnEtcdName(application.Name)}
}

// ApplicationOfEtcdName is the inverse of OwnEtcdName, and returns "" for any other name. A user can give another etcd
// such a name, so ask SpecOwnerOf wherever there is an EtcdCluster.
func ApplicationOfEtcdName(etcd string) string {
	rest, hasPrefix := ApplicationOfRelease(etcd)
	application, hasSuffix := strings.CutSuffix(rest, ownEtcdSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return application
}
