package install

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// EtcdModule is the value of a Tenant that gives it an etcd, and also the name of that Etcd application.
const EtcdModule = "etcd"

// LostEtcd is what the source records of an etcd's installation.
type LostEtcd struct {
	Name     client.ObjectKey
	Document sealing.Secrets
	// ClusterSpec is the EtcdCluster's spec, as JSON.
	ClusterSpec string
}

// OfCozystack reports whether the lost etcd was a Cozystack application.
func (e LostEtcd) OfCozystack() bool {
	release := e.Document.HelmRelease
	return release != nil && release.Labels[cozystack.LabelApplicationKind] != ""
}

// IsEtcdModule reports whether the etcd was the one that a Tenant gets with "etcd: true".
func (e LostEtcd) IsEtcdModule() bool {
	if !e.OfCozystack() || e.Name.Name != EtcdModule {
		return false
	}
	return e.Document.HelmRelease.Labels[cozystack.LabelApplicationKind] == cozystack.KindEtcd
}

// HelmReleaseKey identifies the etcd's HelmRelease. With spec.releaseName, its name can differ from the etcd's.
func (e LostEtcd) HelmReleaseKey() client.ObjectKey {
	key := e.Name
	if e.Document.HelmRelease != nil {
		key.Name = e.Document.HelmRelease.Name
	}
	return key
}
