package cozystack

import "strings"

// OwnEtcdName returns the name that Cozystack gives to the own etcd of a Kubernetes application.
func OwnEtcdName(application string) string {
	return kubernetesReleasePrefix + application + ownEtcdSuffix
}

// ApplicationOfEtcdName is the inverse of OwnEtcdName, and returns "" for any other name. A user can give another etcd
// such a name, so ask SpecOwnerOf wherever there is an EtcdCluster.
func ApplicationOfEtcdName(etcd string) string {
	rest, hasPrefix := strings.CutPrefix(etcd, kubernetesReleasePrefix)
	application, hasSuffix := strings.CutSuffix(rest, ownEtcdSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return application
}
