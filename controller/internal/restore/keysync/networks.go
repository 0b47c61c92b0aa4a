package keysync

import (
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// Networks are the network settings with which a snapshot's control planes ran, by prefix. A control plane is missing if
// its data do not show them, as when its ConfigMaps are encrypted.
type Networks = map[string]kamaji.Network

// NetworksOfRoots reads the Networks of a snapshot that replaces all keys.
func NetworksOfRoots(ctx context.Context, snapshot verifier.Keys, roots []string) Networks {
	s := &Syncer{allPrefixes: true}
	s.findControlPlanes(roots)
	keys := func(from, to []byte) iter.Seq2[keyspace.Entry, error] { return snapshot(ctx, from, to) }
	return networksOf(keys, s.controlPlanes)
}

// networksOf ignores errors, because the inspection reads the same keys, and reports them.
func networksOf(snapshot keyspace.RangeFunc, prefixes []string) Networks {
	networks := Networks{}
	for _, prefix := range prefixes {
		key := singleKeySpan([]byte(prefix + kamaji.KubeadmConfigPath))
		for entry, err := range snapshot(key.from, key.to) {
			if err != nil {
				break
			}
			value, _ := entry.Value()
			if network, found := kamaji.NetworkInKubeadmConfig(kube.ConfigMapData(value)); found {
				networks[prefix] = network
			}
		}
	}
	return networks
}
